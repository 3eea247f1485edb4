package image

import (
	"encoding/binary"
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
	Keyed []KeyedSpan `json:",omitempty"`
}

// KeyedSpan says that each record of a partition from one offset up to another, exclusive, has the key or header of the group's rule.
type KeyedSpan struct {
	Topic     string
	ID        TopicID
	Partition int32
	From, To  int64
}

func (*LaneOrder) record() {}

// OrderInForce returns [Group.Order] of a group that may be nil.
func (im *Group) OrderInForce() order.Rule {
	if im == nil {
		return order.Rule{}
	}
	return im.Order
}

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

// UnevenPartitions returns the partitions whose slots are not all at one offset.
func (im *Group) UnevenPartitions() []*PartitionImage {
	if im.Ranges == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(im.Ranges.Partitions), func(p *PartitionImage) bool { return p.Spread() == 0 })
}

// UnreadTopic returns a topic whose lanes, or workers' ranges, are not level, and have no consumer that could level them; "" if there is none.
func (im *Group) UnreadTopic() string {
	for _, p := range im.UnevenPartitions() {
		if (p.Lanes != nil || im.Order == order.Rule{}) && !im.consumerReads(p) {
			return p.Topic
		}
	}
	return ""
}

func (im *Group) consumerReads(p *PartitionImage) bool {
	return im.ReadsWhole(p.Topic) || p.Owners.Len() > 0 ||
		slices.ContainsFunc(im.Ranges.Members, func(m RangeMember) bool { return m.Plain && slices.Contains(m.Topics, p.Topic) })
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

// OrderFloor returns the highest position that any slot of a partition may keep after a record. If only the records without a key change
// their slots, no slot has to go below the first of them that is not processed.
func (im *Group) OrderFloor(p *PartitionImage, r *LaneOrder) keyrange.Position {
	low := p.Frontier.LowWatermark()
	floor := low
	if im.Order.OnlySpreads(r.Rule) {
		floor = p.Frontier.At(im.Order.Slot(nil, 0))
	}
	i := slices.IndexFunc(r.Keyed, func(k KeyedSpan) bool { return k.Topic == p.Topic && k.ID == p.ID && k.Partition == p.Partition })
	if i >= 0 && im.Order.SameValues(r.Rule) && r.Keyed[i].From <= low.Offset && floor.Offset < r.Keyed[i].To {
		return keyrange.Position{Offset: r.Keyed[i].To, LeaderEpoch: keyrange.NoLeaderEpoch}
	}
	return floor
}

func (st *State) applyLaneOrder(r *LaneOrder) Outcome {
	im := st.groups[r.Group]
	if im == nil || !im.MayReorder(r.Rule) {
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	}
	if s := im.Ranges; s != nil && r.Rule != im.Order {
		for _, p := range s.Partitions {
			p.Lanes, p.Commits = nil, nil
			if floor := im.OrderFloor(p, r); floor.Offset < p.Frontier.LowWatermark().Offset+p.Spread() {
				p.Frontier.Lower(keyrange.Whole(), floor)
			}
		}
		if !s.active {
			s.deactivate()
		}
	}
	im.Order = r.Rule.Clone()
	st.markDirty(im)
	return Outcome{}
}

func appendLaneOrder(dst []byte, r *LaneOrder) []byte {
	dst = binary.AppendUvarint(appendOrder(codec.AppendString(dst, r.Group), r.Rule), uint64(len(r.Keyed)))
	for _, k := range r.Keyed {
		dst = codec.AppendVarint(append(codec.AppendString(dst, k.Topic), k.ID[:]...), int64(k.Partition))
		dst = codec.AppendVarint(codec.AppendVarint(dst, k.From), k.To)
	}
	return dst
}

const minKeyedSpanBytes = 20 // topic, id, three numbers

func readLaneOrder(r *reader) *LaneOrder {
	o := &LaneOrder{Group: r.Name(), Rule: r.order()}
	for range r.Count(minKeyedSpanBytes) {
		o.Keyed = append(o.Keyed, KeyedSpan{Topic: r.Name(), ID: r.ID(), Partition: r.Int32(), From: r.Varint(), To: r.Varint()})
	}
	return o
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
