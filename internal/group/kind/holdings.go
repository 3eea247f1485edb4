package kind

import "github.com/coordinatord/coordinatord/internal/group/event"

// Holdings returns the partitions that the group may assign. Until a new leader has heard what the guard member of a group holds, these
// are the partitions that the group has begun: an earlier leader has cleared them.
func (g *Group) Holdings() event.Holdings {
	if h, reported := g.Leader.Holdings[g.Name]; reported {
		return h
	}
	if !g.HasGuard() {
		return event.Holdings{Open: true}
	}
	h := event.Holdings{Topics: make(map[string]event.Held)}
	for topic, partitions := range g.Image.Begun() { // the order is not seen
		h.Topics[topic] = event.Held{Partitions: partitions}
	}
	return h
}

// HasGuard reports whether the record of the group's home says that a guard member stands for it at Kafka.
func (g *Group) HasGuard() bool {
	home := g.Leader.Durable.Home(g.Name)
	return home != nil && home.Phase.HasGuard()
}
