package kind

import (
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file changes the rule by which a group's records get their slots. Say that an operator gives a split group --order-by none.
//
//  1. The switch now asks for another rule than [image.Group.Order]. The step is [OrderLevels], in which [LaneState.Mode] is Off: the lanes
//     are levelled and merged, as after lanes disable. If that would stop the faster lanes for long, it is postponed (lanes/merge_order.go).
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
	case s.adoptions[group] != nil && s.adoptions[group].inFlight:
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
	case s.PostponedBy(im.Name) != nil && im.CanLevelLanes():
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
	if why := s.whyLanesStay(im, to); why != "" || im == nil || im.Order == to || im.HasWorkers() {
		return why
	}
	for _, p := range im.UnevenPartitions() {
		if p.SkippedIn(keyrange.Whole()) != nil {
			return "records of a key in " + p.Topic + " were skipped, and would come back; start a consumer, and let it catch up first"
		}
	}
	if len(im.Members) == 0 {
		return ""
	}
	if topic := im.UnreadTopic(); topic != "" {
		return "no member reads " + topic + ", whose keys are at different offsets; start one, or delete the group's offsets of that topic"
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

// postponement delays a change of order until the lanes of a partition are at most so many offsets apart.
type postponement struct {
	topic     string
	id        image.TopicID
	partition int32
	near      int64
}

// PostponeOrder lets a group go on under its present rule, until the lanes of one of its partitions are near each other.
func (s *LaneState) PostponeOrder(group string, p *image.PartitionImage, near int64) {
	s.postponed[group] = postponement{p.Topic, p.ID, p.Partition, near}
}

// PostponedBy returns the partition for which a group's change of order waits, or nil.
func (s *LaneState) PostponedBy(group string) *image.PartitionImage {
	k, ok := s.postponed[group]
	if im := s.leader.Durable.Group(group); ok && im != nil && im.Ranges != nil {
		return im.Ranges.Partition(k.topic, k.id, k.partition)
	}
	return nil
}

// ResumeOrders ends the postponements whose lanes have come near, or are gone.
func (s *LaneState) ResumeOrders() {
	for _, group := range slices.Sorted(maps.Keys(s.postponed)) {
		if p := s.PostponedBy(group); p == nil || p.Lanes == nil || p.Spread() <= s.postponed[group].near {
			delete(s.postponed, group)
			s.Tables.Wake(group)
		}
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
	if why := s.whyLanesStay(g.Image, order.Rule{}); why != "" {
		return "workers spread the records without a key, which the group's lanes do not, and " + why
	}
	return ""
}
