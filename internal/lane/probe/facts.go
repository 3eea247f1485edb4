package probe

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Log names a real partition.
type Log struct {
	Topic     string
	ID        [16]byte
	Partition int32
}

// Part is a lane or a whole partition.
type Part struct {
	Log
	Range keyrange.Range
}

func (p Part) overlaps(o Part) bool { return p.Log == o.Log && !p.Range.Overlap(o.Range).Empty() }

// Facts are the leader's observations of a group at one moment.
type Facts struct {
	Now   time.Duration
	After time.Duration // how long a record may stay uncommitted; positive
	// Positions has the cut of each partition with a commit, without parked slots, in a fixed order.
	Positions []Position
	Members   []Member // the newest last
	// Held says that all daemons apply [Probe.Holds] to the holder.
	Held bool
	// Obstacle is the reason why no probe can run; "": one can.
	Obstacle string
	// Shared reports whether another group uses a lane, which a hold could stop. It may be nil.
	Shared func(Part) bool
}

// Position is the progress of a part, and the fetches of its owner since the grant.
type Position struct {
	Part
	Committed int64
	Owner     string // a member id; "": none

	Fetched bool
	// Served is the offset below which the owner has been sent the records.
	Served int64
	// Overtaken is as in [progress.Reader].
	Overtaken int64
	// Unseen says that responses may have passed unseen, as those for a whole partition do.
	Unseen bool
	// Idle is how long the owner has not asked for the record at Committed, if that is its next; else 0.
	Idle         time.Duration
	Disconnected bool // all its connections that fetched the part are closed
	Retries      bool // it has lately gone back to a lower offset
	Held         bool // a hold, as of a merge, may keep records from it
	ReadsAborted bool // it fetches read_uncommitted
}

// Member is a member of the group.
type Member struct {
	ID string
	// Fit says that it can hold the lanes of the probe.
	Fit bool
	// Away says that it is a static member that has left, and keeps its lanes for a replacement.
	Away bool
	// Rebalancing says that it has yet to receive its present assignment.
	Rebalancing bool
	// Timeout is the longest time for which it can keep a revoked lane.
	Timeout time.Duration
}

func (f *Facts) member(id string) *Member {
	if i := slices.IndexFunc(f.Members, func(m Member) bool { return m.ID == id }); i >= 0 {
		return &f.Members[i]
	}
	return nil
}

// Question asks for the bounds of a log, and for the first records of a part.
type Question struct {
	Part
	From    int64
	Most    int  // records; 0: only the bounds
	Aborted bool // aborted records count, and the log ends at the high watermark instead of the last stable offset
}

// Answer is the result of a [Question].
type Answer struct {
	Question
	Start, End int64 // of the log
	// Next is the offset up to which the part has no record, from From on.
	Next int64
	// Records are its first ones, without a gap. Others may follow even if they are fewer than Most.
	Records []lane.Record
	Took    time.Duration
}

// Event is a step that operators are told of.
type Event struct {
	Kind   EventKind
	Member string
	Text   string
	Record *Culprit // at which the group has stalled or a trial has failed; else nil
}

// EventKind says what has happened.
type EventKind uint8

// The kinds of [Event].
const (
	Begun EventKind = iota
	TrialFailed
	Ended
	Impossible // a position is stalled, and no probe can run
)
