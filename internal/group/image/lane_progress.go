package image

import (
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// LanesReached returns the offset of the lane that is furthest ahead in a partition, in the group for which a client fetches one of them
// below the log start; false if there is no such group. Fetch names no group. So if the client may be in several, the result is the
// highest of those whose offset of that lane is below the log start too, or else of all. Its cost grows with the number of groups.
func (st *State) LanesReached(client Client, topic string, id TopicID, partition int32, lane keyrange.Range, logStart int64) (int64, bool) {
	// Behind a proxy, the connections of one client may come from several hosts. A member may still fetch a lane that has been cut anew,
	// and the image may have the client id of a static member's predecessor.
	none := namesakes{-1, -1}
	sameHost, anyHost, doubtful := none, none, none
	for _, im := range st.order {
		if !im.IsRange() {
			continue
		}
		p := im.Ranges.Partition(topic, id, partition)
		if p == nil {
			continue
		}
		frontier := p.UnparkedFrontier()
		high, _ := frontier.High(keyrange.Whole())
		// The offset is not compared with that of the fetch, since the daemon advances it up to the lane's next record.
		low, _ := frontier.Low(lane)
		behind := low.Offset < logStart
		hasLane := p.LaneAt(lane.Lo) == lane
		for i := range im.Members {
			switch m := &im.Members[i]; {
			case hasLane && m.Client == client:
				sameHost.add(high.Offset, behind)
			case hasLane && m.Client.ID == client.ID:
				anyHost.add(high.Offset, behind)
			case m.Client.ID == client.ID, hasLane && m.InstanceID != nil:
				doubtful.add(high.Offset, behind)
			}
		}
	}
	for _, reached := range [...]int64{sameHost.behind, sameHost.all, anyHost.behind, anyHost.all, doubtful.behind, doubtful.all} {
		if reached >= 0 {
			return reached, true
		}
	}
	return -1, false
}

// namesakes has the highest offset of some groups, and of those among them whose fetched lane is below the log start; -1: there is none.
type namesakes struct{ all, behind int64 }

func (n *namesakes) add(offset int64, behind bool) {
	n.all = max(n.all, offset)
	if behind {
		n.behind = max(n.behind, offset)
	}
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
