package image

import "github.com/coordinatord/coordinatord/keyrange"

// EachRevoking visits the topics of the ranges that members of a range group have yet to give up. member is an index in Members.
func (im *Group) EachRevoking(visit func(member int, topic string)) {
	for i := 0; im.IsRange() && i < len(im.Ranges.Partitions); i++ {
		p := im.Ranges.Partitions[i]
		for _, d := range p.Drains {
			if holder, held := im.Ranges.Holders[d.Worker]; held {
				visit(int(holder.Member), p.Topic)
			}
		}
	}
}

// CommittedAs returns a group's committed offset of the partition or lane with a number; -1 if it has none.
func (st *State) CommittedAs(group, topic string, number int32) int64 {
	im, id := st.Group(group), st.PresentID(topic, TopicID{})
	if im == nil {
		return -1
	}
	partition, slots := number, keyrange.Whole()
	if l, ok := st.LaneTable(topic).Lane(number); ok {
		partition, slots = l.Partition, l.Range
	}
	at, ok := im.Committed(topic, id, partition)
	if !ok {
		return -1
	}
	if frontier := im.ActiveFrontier(topic, id, partition); frontier != nil {
		at, _ = frontier.Low(slots)
	}
	return at.Offset
}
