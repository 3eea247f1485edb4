package image

import (
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// LanesReached returns the offset of the lane that is furthest ahead in a partition, in the group for which a client reads one of them;
// false if there is no such group. Fetch names no group. So if the client may be in several, the result is the highest of theirs. Its
// cost grows with the number of groups.
func (st *State) LanesReached(client Client, topic string, id TopicID, partition int32, lane keyrange.Range) (offset int64, ok bool) {
	// Behind a proxy, the connections of one client may come from several hosts. A member may still fetch a lane that has been cut anew,
	// and the image may have the client id of a static member's predecessor.
	sameHost, anyHost, doubtful := int64(-1), int64(-1), int64(-1)
	for _, im := range st.order {
		if !im.IsRange() {
			continue
		}
		p := im.Ranges.Partition(topic, id, partition)
		if p == nil {
			continue
		}
		high, _ := p.UnparkedFrontier().High(keyrange.Whole())
		hasLane := p.LaneAt(lane.Lo) == lane
		for i := range im.Members {
			switch m := &im.Members[i]; {
			case hasLane && m.Client == client:
				sameHost = max(sameHost, high.Offset)
			case hasLane && m.Client.ID == client.ID:
				anyHost = max(anyHost, high.Offset)
			case m.Client.ID == client.ID, hasLane && m.InstanceID != nil:
				doubtful = max(doubtful, high.Offset)
			}
		}
	}
	for _, reached := range [...]int64{sameHost, anyHost, doubtful} {
		if reached >= 0 {
			return reached, true
		}
	}
	return -1, false
}

// LaneOffsets returns the lowest committed offset of some slots, in each group that has split their partition and has a member with a client
// id. slots must not be empty. Its cost grows with the number of groups.
func (st *State) LaneOffsets(clientID, topic string, id TopicID, partition int32, slots keyrange.Range) map[string]int64 {
	offsets := make(map[string]int64)
	for _, im := range st.order {
		if !im.IsRange() {
			continue
		}
		p := im.Ranges.Partition(topic, id, partition)
		if p != nil && p.Lanes != nil && slices.ContainsFunc(im.Members, func(m MemberImage) bool { return m.Client.ID == clientID }) {
			low, _ := p.Frontier.Low(slots)
			offsets[im.Name] = low.Offset
		}
	}
	return offsets
}

// VerifiedEnd returns [LaneImage.Verified] of a partition; false unless members of the group read it as lanes.
func (st *State) VerifiedEnd(group, topic string, id TopicID, partition int32) (keyrange.Position, bool) {
	if im := st.groups[group]; im != nil && im.IsRange() && len(im.Members) > 0 {
		if p := im.Ranges.Partition(topic, id, partition); p != nil && p.Lanes != nil {
			return p.Lanes.Verified, true
		}
	}
	return keyrange.Position{}, false
}
