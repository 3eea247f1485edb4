package image

import (
	"math"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Txn identifies a Kafka transaction that was verified as open.
type Txn struct {
	TransactionalID string
	ProducerID      int64
	ProducerEpoch   int16
	EpochGrows      bool  // transaction.version 2: the marker has a higher epoch
	Partition       int32 // the group's partition of __consumer_offsets
	Floor           int64 // see NoFloor; in records of older releases it may be the end offset of that partition while the transaction was open
	Start           int64 // Kafka's start time in Unix milliseconds, which distinguishes transactions of one epoch; 0 with EpochGrows and a floor
}

// NoFloor returns the Floor under which offsets are staged. It is negative and grows with index, the last log index that the leader
// has applied when it stages them. So a verdict never names offsets that were staged after Kafka was asked for it.
func NoFloor(index uint64) int64 { return math.MinInt64 + int64(index&math.MaxInt64) }

// HasFloor reports whether Floor is an offset, as older releases wrote it.
func (t Txn) HasFloor() bool { return t.Floor >= 0 }

// succeeds reports whether t is a later transaction of the same producer. Within an epoch, start and floor have to agree on that.
func (t Txn) succeeds(other Txn) bool {
	return t.ProducerID == other.ProducerID && (t.ProducerEpoch > other.ProducerEpoch ||
		t.ProducerEpoch == other.ProducerEpoch && t.Start > other.Start && t.Floor >= other.Floor)
}

// TxnStage stores offsets that count only if their transaction commits. It is accepted or refused as a whole. A Simple precondition passes in any
// classic group, with members too. Range members use the fine form, without Release and Reset; all others the plain form.
type TxnStage struct {
	Txn    Txn
	Commit RangeCommit
}

// Verdict is how a transaction ended.
type Verdict uint8

// The verdicts. Only TxnCommitted makes staged offsets count.
const (
	TxnAborted Verdict = iota
	TxnCommitted
	TxnUnknown // Kafka no longer has the outcome; dropping the offsets may repeat records, but loses none
)

// String returns the word that logs and metrics use.
func (v Verdict) String() string {
	return [...]string{"aborted", "committed", "unknown"}[min(v, TxnUnknown)]
}

// Decision is the verdict on all offsets staged under exactly this Txn.
type Decision struct {
	Txn     Txn
	Verdict Verdict
}

// TxnEnd decides staged offsets in all groups. Neither the order of decisions nor their repetition changes the result.
type TxnEnd struct{ Decisions []Decision }

// Staged holds pending transactional offsets: the offsets of one TxnStage in a group.
type Staged struct {
	Txn        Txn
	Time       int64 // Unix milliseconds; the commit time of the offsets
	Partitions []StagedPartition
}

// StagedPartition is the offset of a whole partition or, if Ranges is not empty, the positions of some of its key ranges. The
// offset is then the lowest of these.
type StagedPartition struct {
	Topic string
	ID    TopicID
	OffsetPartition
	Ranges []StagedRange
	// Overtaken is set if a commit that was received later has already taken effect. That one wins, as in Kafka.
	Overtaken bool
	// Rewinds says that Ranges has one lane, which was staged below its committed offset.
	Rewinds bool
}

// StagedRange is the position of a key range. It has no lease: the lease was checked when the range was staged.
type StagedRange struct {
	Range    keyrange.Range
	Position keyrange.Position
}

func (*TxnStage) record() {}
func (*TxnEnd) record()   {}
