package group

import (
	"fmt"

	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

// whyNotOrdered returns why a group cannot have the order that a new switch asks for; "" if it can. See kind/lane_order.go.
func (m *Machine) whyNotOrdered(name string, current, next lane.Switch) string {
	im, rule := m.image.Group(name), next.Order()
	changes := rule != current.Order()
	switch {
	case im == nil || !m.lanesOnIn(name, next.Mode):
	case im.HasWorkers() && rule.By != order.Key:
		return "the group has workers, which order by key"
	case im.HasWorkers() || !changes || rule == im.Order:
	case im.SplitPartitions() != nil && next.Mode == lane.NoMerge:
		return "the order cannot change while lanes with --no-merge are split; if the application allows it, run lanes disable first"
	case m.lanes.WhyOrderStays(im, rule) != "":
		return "the order cannot change: " + m.lanes.WhyOrderStays(im, rule)
	}
	return ""
}

// orderNote says why the lanes of a group do not follow the order that its options ask for; "" if they do.
func (m *Machine) orderNote(name string) string {
	im, asked := m.image.Group(name), m.lanes.Options(name).Order()
	switch {
	case im == nil:
		return ""
	case im.HasWorkers() && im.Order != order.Rule{}:
		return "the workers get no records until consumers have levelled the lanes, since workers spread the records without a key; " +
			"lanes disable --force ends the wait, and repeats records"
	case !m.lanes.ConfiguredMode(name).Enabled():
		return ""
	case m.lanes.OrderStep(name) == kind.OrderLevels:
		return "the order changes once the present lanes are level and merged, so that no record repeats"
	case im.HasWorkers() || m.lanes.Order(name) == asked:
		return ""
	}
	if why := m.lanes.WhyOrderStays(im, asked); why != "" {
		return "the lanes keep their former order, " + im.Order.String() + ": " + why
	}
	if p := m.lanes.PostponedBy(name); p != nil {
		return fmt.Sprintf("the lanes keep their former order, %s, until the slowest lane of %s-%d has nearly caught up, since all other keys "+
			"would have to wait for it; to change it now, run lanes disable, which makes them wait or with --force repeats up to %d records, "+
			"and then lanes enable", im.Order, p.Topic, p.Partition, im.LaneSpread())
	}
	if m.groupNamed(name).RunningProbe() != nil {
		return "the order changes after the search for a stuck key"
	}
	return "the group keeps the order of workers and of v0.5.0, which spreads the records without a key, while its partitions are not level"
}

// withInheritedOrder returns a group's switch with the order of lanes that it has had by the setting since v0.5.0, so that its first switch
// does not change that order unasked.
func (m *Machine) withInheritedOrder(name string, s lane.Switch) lane.Switch {
	im := m.image.Group(name)
	if s.Mode == lane.Default && s.OrderBy == "" && m.LanesOn(name) && im.SplitPartitions() != nil && im.Order == (order.Rule{}) && !im.HasWorkers() {
		s.OrderBy, s.KeylessSpread = im.Order.OrderBy(), true
	}
	return s
}
