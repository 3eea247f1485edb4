package image

import (
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A reset names one offset for a partition, and says nothing of the records that wait there under a parked key. So it may lower a parked
// slot, but never raises one.

// ParkedBelow returns the lowest offset of a partition's parked slots, if committing an offset for the whole partition would pass it. A
// negative offset may pass any record, by the consumer's reset policy. The group may be nil.
func (st *State) ParkedBelow(im *Group, t *OffsetTopic, at *OffsetPartition) (lowest int64, passed bool) {
	if im == nil || im.Ranges == nil {
		return 0, false
	}
	p := im.Ranges.Partition(t.Name, st.PresentID(t.Name, t.ID), at.Partition)
	if !p.HasParks() {
		return 0, false
	}
	lowest = p.Frontier.At(p.Parks[0].Slot).Offset
	for _, k := range p.Parks[1:] {
		lowest = min(lowest, p.Frontier.At(k.Slot).Offset)
	}
	return lowest, at.Offset < 0 || at.Offset > lowest
}

// resetBesideParks applies the offsets of a reset that would pass parked slots, and returns the topic with the other ones.
func (st *State) resetBesideParks(im *Group, t *OffsetTopic, now int64) *OffsetTopic {
	rest := &OffsetTopic{Name: t.Name, ID: t.ID, Partitions: make([]OffsetPartition, 0, len(t.Partitions))}
	for _, at := range t.Partitions {
		switch _, passed := st.ParkedBelow(im, t, &at); {
		case !passed, plant.ResetPassesPark:
			rest.Partitions = append(rest.Partitions, at)
		case at.Offset >= 0: // the leader refuses a negative one, unless the park was still in flight
			p := im.Ranges.Partition(t.Name, st.PresentID(t.Name, t.ID), at.Partition)
			p.resetUnparked(at.Offset)
			st.storeLowWatermark(im, p, now, "")
		}
	}
	return rest
}

// resetUnparked moves all slots to an offset, except parked ones below it. The cut stays, so that a retry before the next start does not
// set the other keys back.
func (p *PartitionImage) resetUnparked(offset int64) {
	to := keyrange.NewFrontier(keyrange.Position{Offset: offset, LeaderEpoch: keyrange.NoLeaderEpoch})
	for _, k := range p.Parks {
		if at := p.Frontier.At(k.Slot); at.Offset < offset {
			to.Reset(k.Range(), at)
		}
	}
	p.Frontier, p.Commits = to, nil
}
