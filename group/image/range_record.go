package image

import "github.com/coordinatord/coordinatord/keyrange"

// WorkerImage is a worker as the image holds it. Number is unique in the group for ever: ownership names workers by it.
type WorkerImage struct {
	Number keyrange.Worker
	ID     string // "" for the one worker of a plain member
	Weight uint32
}

// RangeMember is a member of a range group.
type RangeMember struct {
	Member      MemberImage // Assignment is empty: what it holds is in the partitions
	Plain       bool
	Cooperative bool // a plain member that keeps what it holds while it joins
	Topics      []string
	Generation  int32          // its generation
	Applied     keyrange.Lease // the group's epoch when its last sync was answered, with what was granted then
	Reset       keyrange.Reset
	ResetAge    int64 // milliseconds
	Workers     []WorkerImage
	Replaces    string // the id of the static member in whose place it comes; its workers of the same id keep their numbers and ranges
}

// ChangeKind says what happens to a range.
type ChangeKind uint8

// The kinds of RangeChange. Each that names a worker and a lease takes effect only where the range is held so.
const (
	ChangeOpen   ChangeKind = iota + 1 // the partition gets a frontier at Position, if it has none
	ChangeGrant                        // what is free of the range goes to Worker under a new lease
	ChangeDrain                        // Worker is told to give it back; Until
	ChangeReturn                       // Worker keeps what is draining of it: no RELEASE of Lease is taken any more
	ChangeRelet                        // Worker's leases in the range, all of it held by it, become one new lease; it is not draining any more
	ChangeFree                         // the range is taken from Worker, at the committed frontier
	ChangeCarve                        // the range keeps its owner and gets a lease of its own
	ChangeLower                        // the frontier goes down to at most Position: truncation
	ChangeRaise                        // the frontier goes up to at least Position: records below the log start are gone
	ChangeClose                        // the partition is forgotten: frontier, ownership and offset
)

// RangeChange is one change of a partition. Changes of a record take effect in their order.
type RangeChange struct {
	Kind      ChangeKind
	Topic     string
	ID        TopicID
	Partition int32
	Range     keyrange.Range
	Worker    keyrange.Worker
	Lease     keyrange.Lease // the lease that is meant; 0: whichever Worker has
	Until     int64          // of ChangeDrain: the offset up to which Worker goes on; -1: it stops at once
	Position  keyrange.Position
}

// RangeUpdate changes a range group, or converts a group to one. It takes effect as a whole, after the image's sequence was
// found to be one less than its own. All leases that it gives are one and the same: the index of its entry in the log.
type RangeUpdate struct {
	Group        string
	Sequence     uint64 // one more than the image's; otherwise the record is stale
	Time         int64
	Generation   int32  // the highest generation given to a member so far
	ProtocolType string // of a group that is created with it
	// Begin turns a classic group, or one that does not exist, into a range group: Members then holds all members.
	Begin bool
	// End turns a range group into a classic one that is Stable in Generation with the members that are left, under
	// Protocol and Leader, and with Assignments, which stand for what they held; or into an Empty one if none are left.
	// The frontiers stay where they say more than the offset.
	End         bool
	Protocol    string
	Leader      string
	Assignments []Assignment

	Removed []string      // members that go, before Members come: what they hold becomes free
	Members []RangeMember // new, or in place of what is there of the same id
	Applied []string      // members whose Applied becomes this record's lease clock, after Changes
	Changes []RangeChange
}

// RangePartition is one partition of a RangeCommit.
type RangePartition struct {
	Partition int32
	Form      CommitForm
	Entries   []keyrange.CommitRange // fine
	Worker    string                 // coarse
	Applied   keyrange.Lease         // coarse and plain: newer leases are not meant; 0 in the plain form: it does not say
	Position  keyrange.Position      // plain and coarse
	Metadata  string                 // plain
	End       int64                  // the end of the log as it was known; EndUnknown refuses what is above the frontier
}

// RangeTopic is one topic of a RangeCommit.
type RangeTopic struct {
	Name       string
	ID         TopicID
	Partitions []RangePartition
	// Compact, if not nil, stands for Partitions. Only a RangeCommit that is a record of its own may have it, and a decoded one has not.
	Compact []CompactRange
}

// RangeCommit is a commit of a member of a range group. Its Guard's generation is the member's own.
type RangeCommit struct {
	Group      string
	Guard      Guard
	CommitTime int64
	MaxSteps   int // steps of a frontier beyond which neighbours are merged, at least 1
	Topics     []RangeTopic
}

// DrainImage is a range whose owner was told to give it back.
type DrainImage struct {
	Range     keyrange.Range
	Worker    keyrange.Worker
	Lease     keyrange.Lease
	Since     int64 // Unix milliseconds
	Until     int64 // -1: none
	Returning bool
}

// PartitionImage is the durable state of one partition of a range group: its frontier, who holds it, and what is draining.
type PartitionImage struct {
	Topic     string
	ID        TopicID
	Partition int32
	Frontier  keyrange.Frontier
	Owners    keyrange.Ownership
	Drains    []DrainImage // ascending, not overlapping
	LowSince  int64        // Unix milliseconds when the low watermark last moved
	PlainAt   int64        // the last commit of the plain member that holds it; -1: none yet
}

// RangeImage is what the image of a group holds beyond that of a classic one. A classic group that was a range group keeps
// the partitions whose frontier says more than an offset, with Active false.
type RangeImage struct {
	Active     bool
	Generation int32
	Clock      keyrange.Lease // the newest lease that was given
	NextWorker keyrange.Worker
	Members    []RangeMember     // in the order of joining; parallel to GroupMeta.Members, without what that says
	Partitions []*PartitionImage // by topic, id and partition
}

func (*RangeUpdate) record() {}
func (*RangeCommit) record() {}

// RangeProtocol is the protocol by which a range member is known.
const RangeProtocol = "keyrange"

// CommitForm says how a partition of a commit is meant.
type CommitForm uint8

// The forms of a commit.
const (
	CommitPlain  CommitForm = iota // an offset of the whole partition: Kafka's own form
	CommitFine                     // ranges with leases
	CommitCoarse                   // a worker and an offset
)

// EndUnknown stands for the end of a log of which Kafka could not be asked.
const EndUnknown = int64(-1)

// RefusedRange is a range of a commit that was not taken.
type RefusedRange struct {
	Index int // of PartitionRanges.Entries; 0 in the coarse form
	Code  Code
}
