package image

import (
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A reset names one offset for a partition, and says nothing of the records that wait there under a parked key. So it may lower a parked
// slot, but never raises one. Those records still wait after a retry, so a replay of the other keys does not raise that slot either.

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

// retriedBelow returns the slots that are still the lanes of former parks, and that a replay from an offset would pass. It returns none
// for an offset beyond all keys, or for a group that reads whole partitions, whose only way past a bad record is a reset.
func (st *State) retriedBelow(im *Group, t *OffsetTopic, at *OffsetPartition) (slots []Park) {
	h, s := st.Home(im.Name), st.LaneSwitch(im.Name)
	if im.Ranges == nil || s.ForcedOff() || h != nil && h.Phase.AtKafka() {
		return nil
	}
	p := im.Ranges.Partition(t.Name, st.PresentID(t.Name, t.ID), at.Partition)
	if p == nil {
		return nil
	}
	high, _ := p.Frontier.High(keyrange.Whole())
	for r := range p.Cut() {
		if r.Lo == r.Hi && !p.IsParked(r) && p.Frontier.At(r.Lo).Offset < at.Offset && at.Offset <= high.Offset {
			slots = append(slots, Park{Slot: r.Lo})
		}
	}
	return slots
}

// resetBesideParks applies the offsets of a reset that would pass parked slots, and returns the topic with the other ones.
func (st *State) resetBesideParks(im *Group, t *OffsetTopic, now int64) *OffsetTopic {
	rest := &OffsetTopic{Name: t.Name, ID: t.ID, Partitions: make([]OffsetPartition, 0, len(t.Partitions))}
	for _, at := range t.Partitions {
		retried := st.retriedBelow(im, t, &at)
		switch _, passed := st.ParkedBelow(im, t, &at); {
		case !passed && retried == nil, plant.ResetPassesPark:
			rest.Partitions = append(rest.Partitions, at)
		case at.Offset >= 0: // the leader refuses a negative one, unless the park was still in flight
			p := im.Ranges.Partition(t.Name, st.PresentID(t.Name, t.ID), at.Partition)
			p.resetExcept(at.Offset, append(retried, p.Parks...))
			st.storeLowWatermark(im, p, now, "")
		}
	}
	return rest
}

// resetExcept moves all slots to an offset, except the spared ones below it. The cut stays, so that a retry before the next start does not
// set the other keys back.
func (p *PartitionImage) resetExcept(offset int64, spared []Park) {
	to := keyrange.NewFrontier(keyrange.Position{Offset: offset, LeaderEpoch: keyrange.NoLeaderEpoch})
	for _, k := range spared {
		if at := p.Frontier.At(k.Slot); at.Offset < offset {
			to.Reset(k.Range(), at)
		}
	}
	p.Frontier, p.Commits = to, nil
}
