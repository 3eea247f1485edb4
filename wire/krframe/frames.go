package krframe

import "github.com/coordinatord/coordinatord/keyrange"

// HeldRange is a range that a member holds.
type HeldRange struct {
	Range keyrange.Range
	Lease keyrange.Lease
}

// HeldPartition lists a member's ranges in one partition.
type HeldPartition struct {
	Partition int32
	Ranges    []HeldRange // ascending, not overlapping
}

// HeldTopic lists a member's ranges in one topic.
type HeldTopic struct {
	Topic      string
	Partitions []HeldPartition
}

// Subscription is the user data of a range member's JoinGroup request.
//
//	applied u64 | reset u8 | reset_millis i64
//	workers u16 × (id string, weight u32)
//	held u16 × (topic string, partitions u16 × (partition i32, ranges u16 × (lo u32, hi u32, lease u64)))
//
// A string is its length (u16) and its bytes.
type Subscription struct {
	Applied     uint64 // the epoch of the last Assignment that the member has applied; 0: none
	Reset       keyrange.Reset
	ResetMillis int64 // 0 unless Reset is ResetDuration
	Workers     []keyrange.DeclaredWorker
	Held        []HeldTopic // each lease that is still held, including draining ones
}

// AssignedRange is a range that a member holds from now on.
type AssignedRange struct {
	Range    keyrange.Range
	Worker   uint16 // index of Assignment.Workers
	Lease    keyrange.Lease
	Draining bool  // the range is revoked: start no more records, finish, commit with RELEASE
	Until    int64 // with Draining: process up to this offset before the release; -1: stop at once
	// Steps are the start offsets for a lease that is new to the member, and otherwise the committed positions. The first begins at
	// Range.Lo.
	Steps []keyrange.Step
}

// AssignedPartition lists a member's ranges in one partition.
type AssignedPartition struct {
	Partition int32
	Ranges    []AssignedRange // ascending, not overlapping
}

// AssignedTopic lists a member's ranges in one topic.
type AssignedTopic struct {
	Topic      string
	Partitions []AssignedPartition
}

// Assignment lists all ranges of a member, as of the epoch.
//
//	epoch u64 | isolation u8 | max_steps u16
//	workers u16 × id string
//	topics u16 × (topic string, partitions u16 × (partition i32, ranges u16 × range))
//	range: lo u32, hi u32, worker u16, lease u64, flags u8 (1 DRAINING, 2 UNTIL), [until i64 with UNTIL],
//	       steps u16 × (lo u32, offset i64, leader_epoch i32)
type Assignment struct {
	Epoch         uint64 // comparable with leases: no lease in the assignment is newer
	ReadCommitted bool   // isolation 1: the group reads committed records only
	MaxSteps      uint16 // the member's share of the steps of each partition that it commits, at least 1
	Workers       []string
	Topics        []AssignedTopic
}

// Commit is the progress of one partition, in the fine form or in the coarse form.
//
//	form u8 = 1 | ranges u16 × (lo u32, hi u32, lease u64, flags u8 (1 RELEASE, 2 RESET), offset i64, leader_epoch i32)
//	form u8 = 2 | worker string, applied u64, offset i64, leader_epoch i32
//	tagged field 1: loads u8 × (slot u32, per_mille u16)
type Commit struct {
	Ranges []keyrange.CommitRange // the fine form if Coarse is nil: ascending, not overlapping
	Coarse *CoarseCommit          // the coarse form; nil: the fine form
	Loads  []keyrange.SlotLoad    // at most MaxSlotLoads
}

// CoarseCommit says that a worker has processed all its ranges up to an offset, under the leases that it has applied.
type CoarseCommit struct {
	Worker   string
	Applied  uint64 // the epoch of the last Assignment that the member has applied
	Position keyrange.Position
}

// RefusedRange is a range of a commit that the coordinator rejected.
type RefusedRange struct {
	Index uint16 // index in Commit.Ranges; 0 in the coarse form
	Code  int16  // a Kafka error code
}

// CommitResult names the rejected ranges of a commit; the others were accepted.
//
//	refused u16 × (index u16, code i16)
type CommitResult struct {
	Refused []RefusedRange
}

// ProgressRequest asks for Progress frames. It has no fields.
type ProgressRequest struct{}

// OwnedRange is a range and its owner.
type OwnedRange struct {
	Range    keyrange.Range
	Worker   uint16 // index of Progress.Workers
	Lease    keyrange.Lease
	Draining bool
}

// WorkerProgress is a worker and the offset up to which all its ranges in the partition are processed.
type WorkerProgress struct {
	ID       string
	MemberID string
	Offset   int64
}

// Progress is the frontier and the ownership of a partition. Slots that no range covers are free.
//
//	steps u16 × (lo u32, offset i64, leader_epoch i32)
//	workers u16 × (id string, member_id string, offset i64)
//	ranges u16 × (lo u32, hi u32, worker u16, lease u64, flags u8 (1 DRAINING))
type Progress struct {
	Steps   []keyrange.Step // the first begins at slot 0
	Workers []WorkerProgress
	Ranges  []OwnedRange
}
