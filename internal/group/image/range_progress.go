package image

import "github.com/coordinatord/coordinatord/keyrange"

// ActiveFrontier returns the frontier from which a group's members resume a partition, nil if they resume at its committed offset. A frontier
// that is left from an earlier range group is not active. Callers must not change it.
func (im *Group) ActiveFrontier(topic string, id TopicID, partition int32) *keyrange.Frontier {
	if !im.IsRange() {
		return nil
	}
	if p := im.Ranges.Partition(topic, id, partition); p != nil && !im.Uncommitted(p) {
		return &p.Frontier
	}
	return nil
}
