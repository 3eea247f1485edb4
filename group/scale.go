package group

import "github.com/coordinatord/coordinatord/internal/streams/scale"

// ScaleStatus describes the group of a Kafka Streams application, on the leader.
func (m *Machine) ScaleStatus(group string) (g scale.Group) {
	im := m.image.Group(group)
	if im == nil {
		return g
	}
	g.Members = len(im.Members)
	switch {
	case g.Members > 0:
		g.Undrained = "the group has members"
	case im.Staged != nil:
		g.Undrained = "a transaction of the group is open"
	}
	return g
}

// CheckScale returns why the groups forbid an application's next record, before the cut. The error wraps [scale.ErrRefused].
func (m *Machine) CheckScale(next *scale.App) error {
	if im := m.image.Group(next.Name); im.IsRange() || im.IsConsumer() {
		return scale.Refusef("the group is not that of a Kafka Streams application")
	}
	return nil
}
