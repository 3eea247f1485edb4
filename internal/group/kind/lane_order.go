package kind

import (
	"slices"
	"strconv"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file changes the rule by which a group's records get their slots. Say that an operator gives a split group --order-by none.
//
//  1. The switch now asks for another rule than [image.Group.Order]. The step is [OrderLevels], in which [LaneState.Mode] is Off: the lanes
//     are levelled and merged, as after lanes disable.
//  2. Once no member needs a lane, the step is [OrderAdopts]. No partition is split meanwhile, and [LaneState.AdoptOrder] stores the rule.
//  3. The step is [OrderHolds] again. New lanes get numbers of their own, since a number carries its rule.
//
// The invariants are:
//
//   - The lanes, parks and progress of a group are all meant by one rule.
//   - A parked key postpones the change, and so does the search for one.
//   - Workers compute slots themselves, so they get ranges only under the zero rule.
//   - No record that splits a partition by the former rule follows the record of the new one in the log.

// OrderStep says how far a group has come in a change of its rule.
type OrderStep uint8

// The steps.
const (
	OrderHolds  OrderStep = iota // the group has the rule that it is to have
	OrderLevels                  // it has lanes of the former rule
	OrderAdopts                  // the record of the new rule is due, or in flight
)

// OrderStep returns the present step of a group.
func (s *LaneState) OrderStep(group string) OrderStep {
	im := s.leader.Durable.Group(group)
	switch {
	case s.adopting[group]:
		return OrderAdopts
	case im == nil || s.wantedOrder(im) == im.Order:
		return OrderHolds
	case im.CanLevelLanes():
		return OrderLevels
	}
	return OrderAdopts
}

// Order returns the rule by which an operator's key is to be found: that of the group's lanes, or of its next ones if it has none.
func (s *LaneState) Order(group string) order.Rule {
	switch im := s.leader.Durable.Group(group); {
	case !s.ConfiguredMode(group).Enabled() && im.SplitPartitions() == nil && !im.HasParks():
		return order.Rule{}
	case im == nil:
		return s.Options(group).Order()
	case im.CanLevelLanes():
		return im.Order
	default:
		return s.wantedOrder(im)
	}
}

// wantedOrder returns the rule that the switch or the workers ask for, or the present one if a change would do harm.
func (s *LaneState) wantedOrder(im *image.Group) order.Rule {
	mode, options := s.ConfiguredMode(im.Name), s.Options(im.Name)
	wanted := im.Order
	switch {
	case !mode.Enabled() && im.Order == order.Rule{}, !s.StoresV2(im.Name):
	case im.HasWorkers():
		wanted = order.Rule{}
	case mode.Enabled():
		wanted = options.Order()
	}
	if wanted == im.Order {
		return wanted
	}
	split := im.SplitPartitions() != nil
	switch {
	case s.WhyOrderStays(im, wanted) != "":
	case split && s.Probes[im.Name] != nil && s.Probes[im.Name].Running():
		// A bad record keeps the lanes from becoming level.
	case split && im.Order == order.Rule{} && options.OrderBy == "" && s.leader.Durable.LaneMode(im.Name) == lane.Default:
		// The setting has given it lanes before the upgrade, or beside workers, and no switch remembers their rule.
	case !split && len(im.Members) == 0 && im.Spread() > 0:
		// Workers have left it, and may come back to go on from their own offsets.
	default:
		return wanted
	}
	return im.Order
}

// WhyOrderStays returns why a group cannot go over to a rule now; "" if it can, or has that rule.
func (s *LaneState) WhyOrderStays(im *image.Group, to order.Rule) string {
	switch why := s.whyLanesStay(im, to); {
	case why != "" || im.Order == to:
		return why
	case im.HasWorkers():
		return s.whyNoWorkerOrder(im)
	case len(im.Members) > 0 && len(im.UnreadLanes()) > 0:
		return "no member reads " + im.UnreadLanes()[0].Topic + ", whose lanes are not level; start one, or delete the group's offsets of that topic"
	}
	return ""
}

// whyLanesStay returns why the lanes or parks of a group, which may be nil, must keep their rule; "" if they need not.
func (s *LaneState) whyLanesStay(im *image.Group, to order.Rule) string {
	if im == nil || im.Order == to {
		return ""
	}
	split := im.SplitPartitions() != nil
	switch {
	case im.HasParks() && (split || !im.Order.OnlySpreads(to)):
		return "the group has parked keys; retry or skip them first"
	case split && s.ConfiguredMode(im.Name) == lane.NoMerge:
		return "its lanes would have to be merged, which --no-merge forbids; if the application allows it, run lanes disable first"
	}
	return ""
}

// whyNoWorkerOrder returns why a group, which may be nil, cannot go over to the rule of workers; "" if it can. Consumers that are replaced by
// workers do not come back, so lanes that nobody levels may repeat records, unless those would be in committed output twice.
func (s *LaneState) whyNoWorkerOrder(im *image.Group) string {
	if why := s.whyLanesStay(im, order.Rule{}); why != "" || im == nil || im.Order == (order.Rule{}) {
		return why
	}
	transactional := slices.ContainsFunc(im.UnreadLanes(), func(p *image.PartitionImage) bool { return p.Lanes.Transactional })
	if transactional && !s.leader.Durable.LaneSwitch(im.Name).ForcedOff() {
		return "no consumer is there to level lanes that were committed in transactions; start one, or accept repeats with lanes disable --force"
	}
	return ""
}

// AdoptOrder proposes the new rule of a group, if that is due and possible. A range group must have planned in the step [OrderAdopts].
func (s *LaneState) AdoptOrder(group string) {
	if s.adopting[group] || s.OrderStep(group) != OrderAdopts {
		return
	}
	im := s.leader.Durable.Group(group)
	rule := s.wantedOrder(im)
	if !im.MayReorder(rule) {
		return
	}
	group, repeats, generation := im.Name, repeatsOfOrder(im, rule), im.Generation
	s.adopting[group] = true
	failed := func(image.Code) { delete(s.adopting, group) }
	s.leader.Propose(&image.LaneOrder{Group: group, Rule: rule}, &Waiter{Failed: failed, Abandoned: failed, Committed: func(o image.Outcome) {
		delete(s.adopting, group)
		if !o.Stale {
			s.noticeOrder(event.Notice{Group: group, Generation: generation, Value: rule.String()}, repeats)
		}
		s.Tables.Wake(group)
	}})
}

// repeatsOfOrder bounds the processed records that come again because progress cannot stay with its slots. Consumers begin a whole partition
// at its lowest offset anyway.
func repeatsOfOrder(im *image.Group, to order.Rule) (repeats int64) {
	for i := 0; im.Ranges != nil && i < len(im.Ranges.Partitions); i++ {
		if p := im.Ranges.Partitions[i]; p.Lanes != nil || im.HasWorkers() {
			high, _ := p.Frontier.High(keyrange.Whole())
			repeats += high.Offset - im.OrderFloor(p, to).Offset
		}
	}
	return repeats
}

func (s *LaneState) noticeOrder(n event.Notice, repeats int64) {
	n.Kind, n.Reason = event.LanesReordered, n.Value
	s.leader.Notice(n)
	if p := s.Probes[n.Group]; p != nil {
		p.Cancel("the order of the group's lanes has changed")
	}
	if repeats > 0 {
		s.Repeated[n.Group] += repeats
		s.leader.Notice(event.Notice{
			Kind: event.LanesRepeat, Group: n.Group, Generation: n.Generation, Count: int(min(repeats, 1<<31-1)),
			Reason: "the order has changed to " + strconv.Quote(n.Value) + ", and no consumer was left to level the lanes; " +
				"processed records within this many offsets come again",
		})
	}
}

// AwaitsOrder reports whether a member is left out of the target: it has workers, and the group's slots are not yet theirs.
func (g *Group) AwaitsOrder(plain bool) bool { return !plain && g.Image.Order != order.Rule{} }

// WhyNoWorkers returns why a member with workers cannot join the group; "" if it can.
func (g *Group) WhyNoWorkers() string {
	s := g.LaneState
	if rule := s.Options(g.Name).Order(); rule.By != order.Key && s.ConfiguredMode(g.Name).Enabled() {
		return "workers order by key, and the group has --order-by " + rule.OrderBy()
	}
	if why := s.whyNoWorkerOrder(g.Image); why != "" {
		return "workers spread the records without a key, which the group's lanes do not, and " + why
	}
	return ""
}
