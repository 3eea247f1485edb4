package sim

import (
	"fmt"
	"io"
	"slices"
)

// Event is a kind of thing that may happen in a run and is counted.
type Event uint8

// What is counted.
const (
	Join Event = iota
	PlainJoin
	Leave
	PlainLeave
	Crash
	PlainCrash
	Pause
	Expiry
	StaticReplace
	Move
	Release
	PartialRelease
	VoluntaryRelease
	ReturnToOwner
	DoubleRetarget
	Steal
	OmissionRelease
	DelayedJoin
	ZombieCommit
	AlignDone
	AlignTimedOut
	Rewind
	ToShared
	ToClassic
	CapMerge
	HotCarve
	LeaderChange
	LostProposal
	DoubtfulCommit
	ReplicaRestart
	Truncation
	LogStartPassed
	Growth
	Recreation
	CoarseCommit
	RefusedRange
	ClaimedWorker
	ConnectionReset
	SelfFenced
	HungKey
	StartPinned
	RecordDone
	Duplicate
	ExplainedOverlap
	GroupCommit

	// The kinds of worlds with transactions.
	TxnCommitted
	TxnAborted
	TxnTimedOut
	MarkerSkipped
	MarkerRepeated
	BrokerDeposed
	GatewayDied
	StagedOvertaken
	RecordPublished

	// What the oracle keeps for itself, from here on: what it took for explained, and how often it could look for what
	// does not move. Less of it is better, or it comes but once in an episode.
	ExplainedStart
	ShadowedRecord
	AdminReset
	CalmReached
	ExplainedRepeat

	// The kinds of worlds with lanes.
	PartitionSplit
	PartitionMerged
	FellBack
	LaneHalved
	LaneGranted
	LaneAdvanced
	LanesHeld
	OrderChanged
	LanesTruncated
	Renumbering
	FormerNumberCommitted
	AnonymousTxn
	WholeForProducer
	BegunByPolicy
	BlankFetched
	DaemonCut
	BrokerElection
	SlowRecord
	LateMemberRelieved
	GroupBalanced
	KeyParked
	KeyRetried
	RecordSkipped
	ParkDelivered
	RecordBlamed
	RecordRetried
	RetriesExhausted
	OffsetDeleted
	OffsetExpired
	OffsetExported
	OffsetImported
	GroupPaused
	SoughtPastUndelivered
	BadRecordPassed
	RowWritten
	FetchFenced
	SkipFound
	MarkLost
	Challenged
	ChallengeCommitted
	ChallengeFailed
	DaemonKilled
	DaemonStopped
	events
)

// kinds is how many of them are kinds of events, races and exits, which have to happen.
const kinds = int(ExplainedStart)

// Least is how often each kind has to happen in so many steps: once in a thousand.
func Least(steps uint64) uint64 { return steps / 1000 }

var eventNames = [events]string{
	"join of a range member", "join of a plain member", "leave of a range member", "leave of a plain member", "crash of a range member",
	"crash of a plain member", "pause", "session expiry", "static member replaced", "range moved", "release", "release of a part", "voluntary release",
	"return to owner", "double retarget", "steal", "release by omission", "delayed join frame", "zombie commit", "align hand-over done",
	"align hand-over timed out", "rewind", "conversion to shared", "conversion to classic", "merge at the cap", "hot slot carved",
	"leader change", "lost proposal", "failed but committed", "replica restarted", "truncation", "log start passed the frontier", "partition growth",
	"topic recreation", "coarse commit", "refused range", "worker claimed by another", "connection reset", "self-fenced", "hung key", "start pinned",
	"record done", "duplicate", "explained overlap", "record applied",
	"transaction committed", "transaction aborted", "transaction timed out", "marker skipped", "marker repeated",
	"broker deposed", "gateway died in EndTxn", "staged offset overtaken", "record published in a transaction",
	"explained start", "record in a truncation's shadow", "offsets reset", "calm reached", "explained repeat",
	"partition split", "partition merged", "lanes taken back", "lane halved", "lane granted", "quiet lane advanced", "lanes held for a merge",
	"order changed", "split partition truncated", "lanes renumbered", "former number committed", "transaction without a member",
	"whole partition for a producer", "begun by auto.offset.reset", "lane blank at its daemon", "daemon cut off", "new leader epoch",
	"slow record", "late member relieved", "group balanced and steady", "key parked", "key retried", "parked record skipped",
	"parked key delivered in part", "record blamed", "record retried by the policy", "record blamed by its retries",
	"offset deleted", "offset expired", "offset exported", "offset imported", "group paused",
	"seek past an undelivered record", "seek past a bad record", "row written by a sink", "fetch refused by the fence", "episode with a skip found",
	"lane granted again", "member challenged", "chosen offset committed", "episode with a challenge failed", "daemon killed", "daemon stopped",
}

func (e Event) String() string { return eventNames[e] }

// Stats counts what happened.
type Stats struct {
	Steps uint64
	Count [events]uint64
}

func (s *Stats) add(e Event) { s.Count[e]++ }

func (s *Stats) merge(o *Stats) {
	s.Steps += o.Steps
	for i, n := range o.Count {
		s.Count[i] += n
	}
}

// Write prints the table.
func (s *Stats) Write(w io.Writer) {
rows:
	for i, n := range s.Count {
		switch i {
		case 0:
			fmt.Fprintf(w, "%-36s %12s\n", "event, race or exit", "count")
		case int(PartitionSplit):
			if slices.Max(s.Count[i:]) == 0 {
				break rows
			}
			fmt.Fprintf(w, "\n%-36s %12s\n", "lanes", "count")
		case kinds:
			fmt.Fprintf(w, "\n%-36s %12s\n", "the oracle's own bookkeeping", "count")
		}
		fmt.Fprintf(w, "%-36s %12d\n", Event(i), n)
	}
	fmt.Fprintf(w, "\n%-36s %12d\n", "steps", s.Steps)
}

// Rare returns the kinds that happened fewer than n times.
func (s *Stats) Rare(n uint64) []Event { return s.rare(0, Event(kinds), n) }

// RareOfLanes returns the kinds of worlds with lanes that happened less than once for each 500,000 of so many steps.
func (s *Stats) RareOfLanes(steps uint64) []Event {
	return s.rare(PartitionSplit, events, steps/500_000)
}

func (s *Stats) rare(from, to Event, n uint64) []Event {
	var rare []Event
	for e := from; e < to; e++ {
		if s.Count[e] < n {
			rare = append(rare, e)
		}
	}
	return rare
}
