package txn

import (
	"cmp"
	"math"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// Status is a transaction coordinator's DescribeTransactions response for a transactional id. A deposed coordinator reports a past state,
// so a status can prove that a transaction has ended, but never that it has not.
type Status struct {
	State         string
	ProducerID    int64
	ProducerEpoch int16
	Start         int64   // Unix milliseconds; -1 in the state Empty
	Partitions    []int32 // the transaction's partitions of OffsetsTopic; complete only in the state Ongoing

	Broker   int32 // that responded
	Complete bool  // all brokers responded, so the real coordinator is among them
	Sole     bool  // and all others responded with NOT_COORDINATOR
}

// The states of a transaction, by Kafka's names.
const (
	StateEmpty          = "Empty"
	StateOngoing        = "Ongoing"
	StatePrepareFence   = "PrepareEpochFence"
	StatePrepareCommit  = "PrepareCommit"
	StatePrepareAbort   = "PrepareAbort"
	StateCompleteCommit = "CompleteCommit"
	StateCompleteAbort  = "CompleteAbort"
)

func (s *Status) open() bool { return s.State == StateOngoing || s.State == StatePrepareFence }

func (s *Status) committed() bool {
	return s.State == StatePrepareCommit || s.State == StateCompleteCommit
}

func (s *Status) aborted() bool { return s.State == StatePrepareAbort || s.State == StateCompleteAbort }

func (s *Status) ending() bool {
	return s.State == StatePrepareCommit || s.State == StatePrepareAbort || s.State == StatePrepareFence
}

// After reports whether s is a later state of the transactional id than other.
func (s *Status) After(other *Status) bool {
	if s.ProducerID != other.ProducerID { // producer ids have no order
		return s.Start > other.Start || s.Start == other.Start && s.ProducerEpoch < other.ProducerEpoch
	}
	if (s.State == StateEmpty || other.State == StateEmpty) && s.ProducerEpoch == other.ProducerEpoch {
		return s.State != StateEmpty
	}
	return cmp.Or(cmp.Compare(s.ProducerEpoch, other.ProducerEpoch), cmp.Compare(s.Start, other.Start), cmp.Compare(s.step(), other.step())) > 0
}

// step orders the states of one transaction.
func (s *Status) step() int {
	switch {
	case s.State == StateOngoing:
		return 0
	case s.ending():
		return 1
	}
	return 2
}

// Outcome is the state of a once open transaction, as a [Status] shows it.
type Outcome uint8

// The outcomes. Kafka has replicated its decision from the Prepare states on, so Committed and Aborted are final.
const (
	Open Outcome = iota
	Committed
	Aborted
	Overwritten // the status is that of a later transaction or producer
	Stale       // the status is not provably later; usually it comes from a deposed coordinator
)

// lastEpoch is the last epoch of a producer id. The transaction's end gives the producer a new id with epoch 0.
const lastEpoch = math.MaxInt16 - 1

// Outcome compares the status with a transaction of the same transactional id.
func (s *Status) Outcome(t image.Txn) Outcome {
	sameID, raised := s.ProducerID == t.ProducerID, int(s.ProducerEpoch)-int(t.ProducerEpoch)
	var same bool
	switch {
	case t.Start == 0: // an older release has staged it with a floor, at transaction.version 2
		same = sameID && (raised == 0 && s.open() || raised == 1 && !s.open())
	case sameID:
		same = (s.Start == t.Start || plant.StartIgnored) && (raised == 0 || raised == 1)
	default:
		same = s.Start == t.Start && t.ProducerEpoch >= lastEpoch && s.ProducerEpoch == 0
	}
	switch {
	case same && s.open():
		return Open
	case same && s.committed():
		return Committed
	case same && s.aborted():
		return Aborted
	case sameID && raised > 0, (!sameID || raised == 0) && t.Start != 0 && s.Start > t.Start:
		return Overwritten
	}
	return Stale
}
