package event

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/balance"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// LaneLookups are the lookups that range groups need. Their results come as [LanesLookedUp].
type LaneLookups struct {
	Surveys  []Survey  // each is answered exactly once, within a few seconds
	Backlogs []Backlog // only after [ListBacklogs]; each is answered at most once, in the same term of leadership
	// Inspections come and are answered like Backlogs.
	Inspections []Inspection
	// BacklogsDue says that a group waits for the next [ListBacklogs].
	BacklogsDue bool
}

// Empty reports whether there is no lookup.
func (l *LaneLookups) Empty() bool {
	return len(l.Surveys)+len(l.Backlogs)+len(l.Inspections) == 0 && !l.BacklogsDue
}

// ListBacklogs returns the lookups of all groups that are due, as [LaneLookups.Backlogs]. The leader sends it once a second.
type ListBacklogs struct{}

func (ListBacklogs) event() {}

// LanesLookedUp returns lookups with their results filled in, in any order and number.
type LanesLookedUp LaneLookups

func (*LanesLookedUp) event() {}

// Survey waits until every reachable daemon has applied a lane table, and finds the clients that produce to its topic.
type Survey struct {
	Topic    string
	ID       image.TopicID
	Sequence uint64        // of the table; 0: there is none yet
	Clients  []lane.Client // may be empty
	// Narrow says that those of Clients that are not in the scope yet will be [lane.Narrow]. Producers that would not notice are not reported.
	Narrow bool
	// Poll marks a survey that is repeated while a group of the topic has lanes switched on, and waits for no table. It also finds DeadLetters.
	Poll            bool
	DeadLetterNames []string
	// TakesDeadLetters asks for StaleProducers, and makes those read Metadata that can be made to.
	TakesDeadLetters bool

	// Refreshes is a result, parallel to Clients. If it is nil, all of them refresh on demand.
	Refreshes []lane.Refresh
	Producers []lane.Client // result: those of Clients from which any daemon has passed on a Produce request for the topic lately
	// ShownLately is a result: those of Clients that any daemon has shown more than the real partitions in the last minutes.
	ShownLately []lane.Client
	// Activity is a result, parallel to Clients; it may be nil.
	Activity []lane.Activity
	// DeadLetters is a result: the existing topics of DeadLetterNames and of [lane.SpringDeadLetters], by name.
	DeadLetters []TopicSeen
	// DeadLettersUnknown is a result: Kafka has not told which exist.
	DeadLettersUnknown bool
	// StaleProducers is a result: those that may not know all numbers that the table shows them.
	StaleProducers []lane.StaleProducer
	// Spread is a result, if Sequence is not 0.
	Spread Spread
	// Unconfirmed is a result, if Sequence is not 0; nil: all daemons have the table.
	Unconfirmed *Unconfirmed
}

// Unconfirmed describes the daemons that have not confirmed the table of a [Survey].
type Unconfirmed struct {
	SilentFor time.Duration // the least time for which one of them has not been heard from
	TrustsFor time.Duration // how long after its last contact with a leader a daemon may still trust its tables
}

// Spread says which daemons are known to apply the table of a [Survey].
type Spread uint8

// The values of [Spread].
const (
	SpreadToAll       Spread = iota
	SpreadUnconfirmed        // a daemon that counts as alive has not confirmed it in time
	SpreadToLiving           // a daemon is gone; it may be cut off, and still serve fetches
)

// GroupPartition names the group and the real partition of a lookup.
type GroupPartition struct {
	Group     string
	Topic     string
	ID        image.TopicID
	Partition int32
}

// Backlog finds the bounds of a log, the first unprocessed record of each of some key ranges, and any truncation. It reads the partition
// with the daemon's own login. All results describe one and the same log.
type Backlog struct {
	GroupPartition
	Ranges    []RangeBacklog // may be empty
	Order     order.Rule     // of Ranges and Profile; the result is void once the group has another
	AskedAt   time.Duration  // on the machine's clock
	CheckRead bool           // the lookup fails if the daemon's user may not read the partition

	// EndOnly says that the lookup serves only to measure the work: it has no evidence.
	EndOnly bool
	// WantsIsolation has Limit follow the members' isolation level also without Ranges.
	WantsIsolation bool
	// WantsProfile asks how the records from ProfileFrom on are spread over the slots. Profile is the result; nil: not known yet.
	WantsProfile bool
	ProfileFrom  int64
	Profile      *balance.Profile
	// WantsPlacement asks how the topic's producers choose partitions. Placement is the result.
	WantsPlacement bool
	Placement      lane.Placement

	// ForProbe marks a lookup of the group's probe, which has no evidence. It leaves out aborted records unless WithAborted is set.
	ForProbe, WithAborted bool
	ForOrder              bool // with ForProbe: it serves a change of the group's order, and has an Order of its own
	ForRetry              bool // with ForProbe: it serves the retries of parked keys
	// List is how many of the pending records of each range are wanted. Records is the result, by Ranges; a list may end early.
	List    int
	Records [][]lane.Record

	// Evidence has positions that the log is known to have had at the time EvidenceAt, in Unix milliseconds.
	Evidence   []Evidence
	EvidenceAt int64
	// Claim is a plain member's commit, or nil. It is judged like evidence, but its leader epoch may be stale.
	Claim *Evidence
	// Split says that the partition has lanes, last verified under the leader epoch Verified. If the log has a later epoch, the result
	// adds to Evidence the offsets up to which the daemons have served lanes under former ones.
	Split    bool
	Verified int32

	Code  image.Code        // result: None, TopicAuthorizationFailed, or a transient error; the other results count only with None
	Start int64             // result: the log start offset
	End   keyrange.Position // result: the high watermark, and the epoch of the leader
	Limit int64             // result: the last stable offset if the members read committed records only, else the high watermark
}

// Judged yields the positions that need a verdict.
func (b *Backlog) Judged(yield func(*Evidence) bool) {
	for i := range b.Evidence {
		if !yield(&b.Evidence[i]) {
			return
		}
	}
	if b.Claim != nil {
		yield(b.Claim)
	}
}

// Evidence is an offset that a log has reached under a leader epoch.
type Evidence struct {
	keyrange.Position

	Truncated bool  // result: the log has since lost records below the offset
	At        int64 // result, if Truncated: the log is unchanged below this offset
}

// RangeBacklog is one range of a [Backlog].
type RangeBacklog struct {
	Range keyrange.Range
	From  int64 // the range's committed offset
	// CommittedAt is its owner's last commit, on the machine's clock; 0: none since the owner's last assignment.
	CommittedAt time.Duration
	// Reading is the machine's knowledge of its owner's fetches, at the time of the question.
	Reading Reading

	// Next is a result: the range has no record from From up to Next.Offset, which is at least From. Its leader epoch is that of the
	// batch before it, or -1.
	Next keyrange.Position
	// Pending is a result: the range has a record at Next.Offset. If it is false, the search has reached [Backlog.Limit] or deleted
	// offsets, or goes on in a later lookup. Aborted records count unless the members read committed records only.
	Pending bool
	// ManyKeys is a result: the first pending records, as far as they were sampled, have more than one slot.
	ManyKeys bool
	// Lost is a result: a record of the range from From up to the log start offset is known to be deleted.
	Lost bool
	// Refused is a result: why the batch at Next.Offset cannot be divided by key; "" if that was not found.
	Refused string
	// Age is a result: how long ago the log was first seen to reach beyond Next.Offset; 0 if it does not.
	Age time.Duration

	// WantsAgeAfter asks for the result AgeAfter, which is Age for a search that leaves out the offset From.
	WantsAgeAfter bool
	AgeAfter      time.Duration
}

// Reading describes how a plain member has fetched a lane or a whole partition since it was granted. Requests count, whatever their
// responses. Times are on the machine's clock. The zero value says that nothing is known.
type Reading struct {
	// GrantedAt is the time of the grant, or that from which this leader has followed it. Each rejoin of an eager member is a new grant.
	GrantedAt time.Duration
	// Idle is how long the member had certainly not fetched it at the last look, counted from the grant at most. It is 0 in any doubt.
	Idle time.Duration
	// Fetched says that it has, or that another reader has that cannot be told from it. It stays set until the next grant.
	Fetched bool
	// Last is the latest fetch offset, if Fetched.
	Last int64
	// First is the first fetch offset, if FirstKnown.
	First      int64
	FirstKnown bool
	// Lowest is an offset below which it has not begun, if LowestKnown. It may be that of another reader.
	Lowest      int64
	LowestKnown bool
	// Served is the offset after the last records of a lane that it has been sent; 0: none. Responses for whole partitions are seen only
	// under a rate limit.
	Served int64
	// Overtaken is an offset below which it had fetched before it fetched another record that it has committed.
	Overtaken int64
	// Overhead is the time that it takes for a response of any size, as the pace of its connection has measured it; 0: none is known.
	Overhead time.Duration
	// If Fetched, these say that all its connections are closed, that one has lately gone back, and that all fetch read_uncommitted.
	Closed, Rewound, Uncommitted bool
	// DaemonGone says that a daemon was gone at the last look. The member may be waiting for its response.
	DaemonGone bool
}

// SetLanes stores the lane mode of a group, which need not exist. The response is a [SetLanesResult].
type SetLanes struct {
	Req     ReqID
	Group   string
	Mode    lane.Mode
	Options *lane.Options // nil: none
	Keep    lane.Fields   // these stay as they are stored
	// EndParks switches lanes off by force: parks end, and the lanes merge at their lowest offset, which may repeat records.
	EndParks bool
}

// SetLanesResult answers [SetLanes].
type SetLanesResult struct {
	Code    image.Code // InvalidConfig: the group cannot have lanes
	Message string
}

// ListLanes lists the groups that have a lane mode of their own, lanes by the setting, or a split partition. The response is a
// [ListLanesResult].
type ListLanes struct{ Req ReqID }

// ListLanesResult answers [ListLanes], sorted by name.
type ListLanesResult struct {
	Code   image.Code
	Groups []LaneDescription
}

func (SetLanes) event()         {}
func (ListLanes) event()        {}
func (SetLanesResult) result()  {}
func (ListLanesResult) result() {}

// LaneDescription is the state of a group's lanes as an operator sees it.
type LaneDescription struct {
	Options          lane.Options
	Order            order.Rule // see kind.LaneState.Order
	NoMergeByDefault bool       // Mode is NoMerge because of the group's name

	// Useful is how many consumers the group can keep busy, and UsefulWhy the reason; 0: not known.
	Useful    int
	UsefulWhy string
	Rate      *lane.RateUse  // nil: the group has no rate limit, or no measurement yet
	Parts     *balance.Parts // of the present backlog; nil: not measured

	Group     string
	Mode      lane.Mode // On, NoMerge or Off
	BySetting bool      // the group has no mode of its own
	Members   int
	Split     int // partitions that are split
	Lanes     int // lanes of these partitions
	// Repeated bounds the records that come again because this leader had to merge lanes at their lowest offset. It counts offsets, since
	// the group's mode was last set.
	Repeated int64
	// Spread bounds the records that a merge at the lowest offset would repeat now.
	Spread int64
	// Levelling says that lanes are off, and stay until they are level. WaitsFor is then the note of a lane that is not; it may be "".
	Levelling bool
	WaitsFor  string
	// Limits are the notes that are logged as [LanesWithheld] without being findings.
	Limits []string

	Notes    []string       // why partitions are not split, not further, or not merged, each with its fix
	Findings []lane.Finding // the text of each is among Notes
	Probe    *lane.Probe    // nil: none is running
}

// DescribedLane has the fields that a lane adds to a [DescribedRange].
type DescribedLane struct {
	Number int32         // the partition number that its member sees; 0: the range is no lane
	Delay  time.Duration // the age of its oldest unprocessed record at its member's last commit
}
