package image

import "github.com/coordinatord/coordinatord/keyrange"

// WorkerImage is a worker as the image holds it. Number is unique in the group for ever: ownership names workers by it.
type WorkerImage struct {
	Number keyrange.Worker
	ID     string // "" for the one worker of a plain member
	Weight uint32 // its capacity relative to other workers
}

// RangeMember is a member of a range group.
type RangeMember struct {
	Member      MemberImage // Assignment is empty: the partitions store the ownership
	Plain       bool        // a consumer without key ranges
	Cooperative bool        // a plain member that keeps its partitions while it joins
	Topics      []string
	Generation  int32          // its generation
	Applied     keyrange.Lease // the group's epoch at its last SyncGroup response, including that response's grants
	Reset       keyrange.Reset // the start of a partition without a committed offset, as auto.offset.reset
	ResetAge    int64          // milliseconds
	Workers     []WorkerImage
	Replaces    string // the id of the static member that it replaces; its workers of the same id keep their numbers and ranges
}

// ChangeKind is the type of a [RangeChange].
type ChangeKind uint8

// The kinds of RangeChange. A change that names a worker and a lease affects only the slots held by that worker under that lease.
const (
	ChangeOpen   ChangeKind = iota + 1 // the partition gets a frontier at Position, if it has none
	ChangeGrant                        // the free parts of the range go to Worker under a new lease; for a plain member it becomes a lane
	ChangeDrain                        // Worker must release the range, after processing up to Until
	ChangeReturn                       // the drain is cancelled: a release under Lease is no longer accepted
	ChangeRelet                        // Worker's leases in the range, all of it held by it, become one new lease; it is not draining any more
	ChangeFree                         // the range is taken from Worker, at the committed frontier
	ChangeCarve                        // the range keeps its owner and gets a lease of its own
	ChangeLower                        // the frontier goes down to at most Position: truncation
	ChangeRaise                        // the frontier goes up to at least Position: records below the log start are gone
	ChangeClose                        // the partition is forgotten: frontier, ownership and offset

	ChangeOpenUncommitted // as ChangeOpen, but a partition without a committed offset stays without one
	ChangeAdvance         // a lane without records from Until up to Position goes up to Position, unless it is below Until
	ChangeMerge           // the partition is no longer split, unless a plain member holds a lane of it
	ChangeVerify          // Position becomes [LaneImage.Verified]
	ChangeSplitEmpty      // a free partition without a commit, whose log was empty at Position, gets the lane Range and stays without a commit
)

// ChangeCommitStart commits the offset at which [ChangeSplitEmpty] has split a partition, if it is still without a commit.
const ChangeCommitStart ChangeKind = 20

// ChangeMergeRange is [ChangeMerge] for the lanes between parked slots: Range becomes one lane.
const ChangeMergeRange ChangeKind = 21

// ChangeTransactional sets [LaneImage.Transactional] of a split partition.
const ChangeTransactional ChangeKind = 26

// ChangeReplay adds the offsets of Range from Until to Position to [PartitionImage.Rewound].
const ChangeReplay ChangeKind = 29

// known reports whether this release has a kind of change.
func (k ChangeKind) known() bool {
	return ChangeOpen <= k && k <= ChangeSplitEmpty || k == ChangeCommitStart || k == ChangeMergeRange || k == ChangeTransactional ||
		k == ChangeReplay
}

// RangeChange is one change of a partition. Changes of a record take effect in their order.
type RangeChange struct {
	Kind      ChangeKind
	Topic     string
	ID        TopicID
	Partition int32
	Range     keyrange.Range
	Worker    keyrange.Worker
	Lease     keyrange.Lease // the lease to match; 0: any lease of Worker
	Until     int64          // with ChangeDrain: the offset up to which Worker continues; -1: it stops at once
	Position  keyrange.Position
}

// RangeUpdate changes a range group, or converts a group to one. It is atomic, and applies only if its sequence follows the image's. All
// ranges that it grants get one lease: the index of its log entry.
type RangeUpdate struct {
	Group        string
	Sequence     uint64 // one more than the image's; otherwise the record is stale
	Time         int64  // Unix milliseconds
	Generation   int32  // the highest generation given to a member so far
	ProtocolType string // used if this record creates the group
	// Begin turns a classic group, or one that does not exist, into a range group: Members then holds all members.
	Begin bool
	// End turns a range group into a classic one. If members remain it is Stable in Generation, with Protocol, Leader and Assignments;
	// otherwise it is Empty. Frontiers with several steps are kept.
	End         bool
	Protocol    string
	Leader      string
	Assignments []Assignment

	Removed []string      // member ids, removed before Members are stored; their ranges become free
	Members []RangeMember // new members, or replacements for those with the same id
	Applied []string      // members whose Applied becomes this record's lease clock, after Changes
	Changes []RangeChange
}

// RangePartition is one partition of a RangeCommit.
type RangePartition struct {
	Partition int32
	Form      CommitForm
	Entries   []keyrange.CommitRange // fine
	Worker    string                 // coarse
	Applied   keyrange.Lease         // coarse and plain: ranges with newer leases are left alone; 0 in the plain form: not given
	Position  keyrange.Position      // plain and coarse
	Metadata  string                 // plain
	End       int64                  // the known log end offset; EndUnknown refuses offsets above the frontier
	// Verbatim has a plain member's Position and Metadata stored as Kafka stores them. In the fine form they are those of its one lane. In
	// the plain form the member need not hold the partition, and the offset is not checked.
	Verbatim bool
}

// RangeTopic is one topic of a RangeCommit.
type RangeTopic struct {
	Name       string
	ID         TopicID
	Partitions []RangePartition
	// Compact, if not nil, replaces Partitions. It is never set in a TxnStage, or in a decoded record.
	Compact []CompactRange
}

// RangeCommit is a commit of a member of a range group. The generation in its Precondition is the member's own.
type RangeCommit struct {
	Group        string
	Precondition Precondition `json:"Guard"`
	CommitTime   int64        // Unix milliseconds
	MaxSteps     int          // steps of a frontier beyond which neighbours are merged, at least 1
	Topics       []RangeTopic
}

// DrainImage is a range that its owner must release.
type DrainImage struct {
	Range     keyrange.Range
	Worker    keyrange.Worker
	Lease     keyrange.Lease
	Since     int64 // Unix milliseconds
	Until     int64 // -1: none
	Returning bool
}

// PartitionImage is the durable state of one partition of a range group: its frontier, ownership and drains.
type PartitionImage struct {
	Topic     string
	ID        TopicID
	Partition int32
	Frontier  keyrange.Frontier  // the committed position of each slot
	Owners    keyrange.Ownership // the worker and lease of each slot
	Drains    []DrainImage       // ascending, not overlapping
	LowSince  int64              // Unix milliseconds when the low watermark last moved
	PlainAt   int64              // the last commit of the plain member that holds it; -1: none yet
	Lanes     *LaneImage         // nil: the partition is not split
	Commits   []LaneCommit       // of lanes with metadata or a negative offset; not overlapping
	Parks     []Park             `json:",omitempty"` // ascending by slot; nil: none
	Rewound   []Rewound          `json:",omitempty"` // oldest first; replaced, never changed
}

// RangeImage is the stored form of [Ranges]. A classic group that was a range group keeps the partitions that have several steps, lanes or parks,
// with Active false.
type RangeImage struct {
	Active     bool
	Generation int32
	Clock      keyrange.Lease    // the newest lease that was given
	NextWorker keyrange.Worker   // the lowest number that no worker ever had
	Members    []RangeMember     // in the order of joining; parallel to GroupMeta.Members, without the fields stored there
	Partitions []*PartitionImage // by topic, id and partition
}

func (*RangeUpdate) record() {}
func (*RangeCommit) record() {}

// RangeProtocol is the protocol by which a range member is known.
const RangeProtocol = "keyrange"

// CommitForm is the form of one partition of a commit.
type CommitForm uint8

// The forms of a commit.
const (
	CommitPlain  CommitForm = iota // an offset of the whole partition: Kafka's own form
	CommitFine                     // ranges with leases
	CommitCoarse                   // a worker and an offset
)

// EndUnknown stands for a log end offset that could not be looked up.
const EndUnknown = int64(-1)

// RefusedRange is a range of a commit that was refused.
type RefusedRange struct {
	Index int // index in PartitionRanges.Entries; 0 in the coarse form
	Code  Code
}
