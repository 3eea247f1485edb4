package ranges

import (
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// After a rewind, a map of offsets still has the higher ones of its former numbers. If such a number returns, its old offset would skip
// the replay. So it is dropped until the member sends another one.

// predatesRewind reports whether an entry is an old one of a map of offsets, which the group had reached. A new leader knows no previous
// offsets, and takes for old any in a map's first commit that a replay has yet to reach.
func (pc *plainCommit) predatesRewind(e *plainEntry) bool {
	_, hasFormer := pc.former[e.partKey]
	if pc.mb.sent == nil {
		return hasFormer && e.pi != nil && e.low < e.Offset && e.Offset <= e.pi.ReplayEnd
	}
	last := pc.mb.sent[e.laneKey]
	return last.passed && last.offset == e.Offset && (last.dropped || hasFormer)
}

// skipsReplay reports whether an entry has a returning number's offset from before a rewind. The replay may also end at that very offset.
// A fetch does not show that, since its records may wait in the client; but they do not for a whole max.poll.interval.ms.
func (pc *plainCommit) skipsReplay(e *plainEntry) bool {
	if !e.held || e.Offset <= e.low || len(pc.entries) == 1 || !pc.predatesRewind(e) {
		return false
	}
	reading := pc.g.Observed.Reading(e.pi, e.slots)
	return reading.Last < e.Offset || pc.g.Now-reading.GrantedAt < pc.mb.Rebalance
}

// noteRewind marks the offsets that an entry takes back, for this leader and for the next, if its topic has lanes.
func (pc *plainCommit) noteRewind(e *plainEntry) {
	g := pc.g
	if e.dropped || e.Offset >= e.low || g.Durable.LaneTable(e.topic) == nil {
		return
	}
	if _, advanced := g.advancedFrom(e.partKey, e.slots, e.Offset); advanced {
		return
	}
	for _, mb := range g.Members {
		for key, sent := range mb.sent { // the order is not seen
			if key.partKey == e.partKey && !key.slots.Overlap(e.slots).Empty() && e.Offset < sent.offset && sent.offset <= e.low {
				sent.passed = true
				mb.sent[key] = sent
			}
		}
	}
	if high, _ := e.pi.Frontier.High(e.slots); high.Offset > e.pi.ReplayEnd && g.Config.AllKnowPositions() {
		change := changeOf(image.ChangeReplay, e.partKey, keyrange.Whole(), 0, 0)
		change.Position = high
		g.logChanges = append(g.logChanges, change)
		pc.beginsReplay = true
	}
}
