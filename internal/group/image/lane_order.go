package image

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// LaneOrder changes [Group.Order]. It is stale unless [Group.MayReorder] holds.
//
// A slot stands for other records afterwards, so progress cannot stay with its slot: each partition becomes whole, and no slot stays
// above [Group.OrderFloor]. The leader levels the lanes first, so that this usually changes no offset.
type LaneOrder struct {
	Group string
	Rule  order.Rule
}

func (*LaneOrder) record() {}

// HasWorkers reports whether a group, which may be nil, has a member that is no plain consumer.
func (im *Group) HasWorkers() bool {
	return im.IsRange() && slices.ContainsFunc(im.Ranges.Members, func(m RangeMember) bool { return !m.Plain })
}

// CanLevelLanes reports whether the group's members, or its next ones, can still bring its lanes to one offset.
func (im *Group) CanLevelLanes() bool {
	if !im.IsRange() {
		return len(im.Members) == 0 && im.LaneSpread() > 0
	}
	return slices.ContainsFunc(im.Ranges.Partitions, func(p *PartitionImage) bool { return p.Lanes != nil && im.consumerReads(p) })
}

// UnreadLanes returns the partitions whose lanes are not level, and have no member that could level them.
func (im *Group) UnreadLanes() []*PartitionImage {
	return slices.DeleteFunc(im.SplitPartitions(), func(p *PartitionImage) bool { return p.Spread() == 0 || im.consumerReads(p) })
}

func (im *Group) consumerReads(p *PartitionImage) bool {
	return p.Owners.Len() > 0 || slices.ContainsFunc(im.Ranges.Members, func(m RangeMember) bool { return m.Plain && slices.Contains(m.Topics, p.Topic) })
}

// MayReorder reports whether nothing depends on the present meaning of the group's slots: no worker, owner of a lane, open transaction or
// parked key.
func (im *Group) MayReorder(to order.Rule) bool {
	if to != (order.Rule{}) && im.HasWorkers() || im.HasParks() && !im.Order.OnlySpreads(to) {
		return false
	}
	for _, s := range im.Staged {
		for _, p := range s.Partitions {
			if slices.ContainsFunc(p.Ranges, func(r StagedRange) bool { return r.Range != keyrange.Whole() }) {
				return false
			}
		}
	}
	return !slices.ContainsFunc(im.SplitPartitions(), func(p *PartitionImage) bool { return p.Owners.Len() > 0 })
}

// OrderFloor returns the highest position that any slot of a partition may keep under another rule. If only the records without a key
// change their slots, it is that of their former slot.
func (im *Group) OrderFloor(p *PartitionImage, to order.Rule) keyrange.Position {
	if im.Order.OnlySpreads(to) {
		return p.Frontier.At(im.Order.Slot(nil, 0))
	}
	return p.Frontier.LowWatermark()
}

func (st *State) applyLaneOrder(r *LaneOrder) Outcome {
	im := st.groups[r.Group]
	if im == nil || !im.MayReorder(r.Rule) {
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	}
	if s := im.Ranges; s != nil && r.Rule != im.Order {
		for _, p := range s.Partitions {
			p.Lanes, p.Commits = nil, nil
			p.Frontier.Lower(keyrange.Whole(), im.OrderFloor(p, r.Rule))
		}
		if !s.active {
			s.deactivate()
		}
	}
	im.Order = r.Rule.Clone()
	st.markDirty(im)
	return Outcome{}
}

var orderSection = section{
	tag:     9,
	present: func(g *GroupImage) bool { return g.Order != order.Rule{} },
	append:  func(dst []byte, g *GroupImage) []byte { return appendOrder(dst, g.Order) },
	read:    func(r *reader, g *GroupImage) { g.Order = r.order() },
}

func appendOrder(dst []byte, rule order.Rule) []byte { return codec.AppendString(dst, rule.String()) }

func (r *reader) order() (rule order.Rule) {
	if rule.UnmarshalText(r.Raw()) != nil {
		r.Fail(codec.ErrRange)
	}
	return rule
}
