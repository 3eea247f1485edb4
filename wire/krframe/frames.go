package krframe

import "github.com/coordinatord/coordinatord/keyrange"

// HeldRange is a range that a member holds.
type HeldRange struct {
	Range keyrange.Range
	Lease keyrange.Lease
}

// HeldPartition is what a member holds of a partition.
type HeldPartition struct {
	Partition int32
	Ranges    []HeldRange // ascending, not overlapping
}

// HeldTopic is what a member holds of a topic.
type HeldTopic struct {
	Topic      string
	Partitions []HeldPartition
}

// Subscription is what a range member says when it joins.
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
	Held        []HeldTopic // each lease that is still held, those that are draining among them
}

// AssignedRange is a range that a member holds from now on.
type AssignedRange struct {
	Range    keyrange.Range
	Worker   uint16 // index of Assignment.Workers
	Lease    keyrange.Lease
	Draining bool  // start no more records of it, finish, commit with RELEASE
	Until    int64 // with Draining: go on up to this offset before the release; -1: stop at once
	// Steps are where to begin: for a lease that is new to the member its start offsets, otherwise what is committed. The
	// first begins at Range.Lo.
	Steps []keyrange.Step
}

// AssignedPartition is what a member holds of a partition.
type AssignedPartition struct {
	Partition int32
	Ranges    []AssignedRange // ascending, not overlapping
}

// AssignedTopic is what a member holds of a topic.
type AssignedTopic struct {
	Topic      string
	Partitions []AssignedPartition
}

// Assignment is all that a member holds, as of the epoch.
//
//	epoch u64 | isolation u8 | max_steps u16
//	workers u16 × id string
//	topics u16 × (topic string, partitions u16 × (partition i32, ranges u16 × range))
//	range: lo u32, hi u32, worker u16, lease u64, flags u8 (1 DRAINING, 2 UNTIL), [until i64 with UNTIL],
//	       steps u16 × (lo u32, offset i64, leader_epoch i32)
type Assignment struct {
	Epoch         uint64 // on the scale of leases: no lease in it is newer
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
	Coarse *CoarseCommit
	Loads  []keyrange.SlotLoad // at most MaxSlotLoads
}

// CoarseCommit says that a worker has processed all that it holds up to an offset, under the leases that it has applied.
type CoarseCommit struct {
	Worker   string
	Applied  uint64 // the epoch of the last Assignment that the member has applied
	Position keyrange.Position
}

// RefusedRange is a range of a commit that was not taken.
type RefusedRange struct {
	Index uint16 // of Commit.Ranges; 0 in the coarse form
	Code  int16  // a Kafka error code
}

// CommitResult names the ranges of a commit that were refused; the others were taken.
//
//	refused u16 × (index u16, code i16)
type CommitResult struct {
	Refused []RefusedRange
}

// ProgressRequest asks for Progress frames. It has no fields.
type ProgressRequest struct{}

// OwnedRange is who holds a range.
type OwnedRange struct {
	Range    keyrange.Range
	Worker   uint16 // index of Progress.Workers
	Lease    keyrange.Lease
	Draining bool
}

// WorkerProgress is a worker and the offset up to which all that it holds of the partition is processed.
type WorkerProgress struct {
	ID       string
	MemberID string
	Offset   int64
}

// Progress is how far a partition is processed, and by whom. What no range covers is free.
//
//	steps u16 × (lo u32, offset i64, leader_epoch i32)
//	workers u16 × (id string, member_id string, offset i64)
//	ranges u16 × (lo u32, hi u32, worker u16, lease u64, flags u8 (1 DRAINING))
type Progress struct {
	Steps   []keyrange.Step // the first begins at slot 0
	Workers []WorkerProgress
	Ranges  []OwnedRange
}
