package lanes

import "slices"

// A new member should get its lane with its first assignment, since an empty one costs it a heartbeat interval. But it is shown the lanes
// only after it has joined, and librdkafka reads Metadata just once, between JoinGroup and SyncGroup. So the response to the first JoinGroup
// waits until the lane can be granted, as on Kafka it waits for the other members. A library that is not known to read Metadata after that
// response, such as sarama, is answered at once, and has to rejoin.

// Prospect is the chance of a member without a lane to get one soon.
type Prospect uint8

// The prospects, from the worst.
const (
	NoLane Prospect = iota
	// PossibleLane means that a lookup, a survey or a first commit is outstanding, on which the target depends.
	PossibleLane
	// PlannedLane means that the target has a lane for the member.
	PlannedLane
)

// ProspectOf returns what an arriving member would gain by waiting. pl may be nil.
func (pl *Planner) ProspectOf(mb *Member) (best Prospect) {
	if pl == nil || !pl.serves() || mb.noLanes != "" {
		return NoLane
	}
	for _, ts := range pl.topicSets {
		if !slices.Contains(ts.members, mb) {
			continue
		}
		lookedUp := len(ts.laneTopics) > 0 || len(pl.notes)+len(pl.waits)+len(pl.watchdog.findings) > 0
		switch {
		case ts.undecided || ts.unsure || ts.wantsLanes && !lookedUp:
			best = max(best, PossibleLane)
		case !slices.ContainsFunc(ts.laneTopics, func(topic string) bool { return pl.asksAfterJoin(mb, topic) }):
		case slices.ContainsFunc(ts.copartitions, func(cp *copartitioned) bool { return cp.hasLaneFor(mb) }), mb.ExpectsLane:
			return PlannedLane
		case ts.prepares || slices.Contains(ts.deferred, mb):
			best = max(best, PossibleLane)
		}
	}
	return best
}

func (cp *copartitioned) hasLaneFor(mb *Member) bool {
	for _, p := range cp.pieces {
		if p.Owner == mb.Workers[0].Number {
			return len(cp.pieces) > 1
		}
	}
	return false
}

func (pl *Planner) asksAfterJoin(mb *Member, topic string) bool {
	return pl.lanes.Tables.Of(topic).AsksAfterJoin(pl.lanes.Client(mb.Client))
}

// NoteJoinResponse records the numbers that a classic member will know after a response to its JoinGroup that is sent now or later.
// pl may be nil.
func (pl *Planner) NoteJoinResponse(mb *Member) {
	pl.noteMetadata(mb, func(topic string) bool { return pl.asksAfterJoin(mb, topic) })
}
