package txn

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

const (
	verifyTimeout = 3 * time.Second
	retryPause    = 100 * time.Millisecond
)

// Versions of TxnOffsetCommit.
const (
	versionAbortable = 4
	versionAddsGroup = 5
)

// Verified is a transaction that Kafka has reported as open.
type Verified struct {
	txn    image.Txn
	broker int32
}

// Verify confirms that the request's transaction is open and includes the group. Otherwise it returns the code for the client:
// COORDINATOR_NOT_AVAILABLE if Kafka does not respond within three seconds.
func (t *Tracker) Verify(req *kmsg.TxnOffsetCommitRequest) (Verified, image.Code) {
	id, level := req.TransactionalID, t.cfg.Version()
	switch {
	case level == 0, level == 1 && req.Version >= versionAddsGroup: // a follower has offered a higher version than the leader may store
		return Verified{}, image.CoordinatorNotAvailable
	case req.Group == "":
		return Verified{}, image.InvalidGroupID
	case !validID(id):
		return Verified{}, image.InvalidRequest
	}
	ctx, cancel := context.WithTimeout(t.ctx, t.cfg.Kafka.Patience(verifyTimeout))
	defer cancel()
	v := Verified{broker: noBroker, txn: image.Txn{
		TransactionalID: strings.Clone(id), ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch, EpochGrows: req.Version >= versionAddsGroup,
	}}
	for {
		refusal, err := t.verify(ctx, &v, req)
		switch {
		case refusal != nil:
			return Verified{}, image.Code(refusal.Code)
		case err == nil:
			t.noteVerified(id)
			return v, image.None
		case Denied(err) || !await.Sleep(ctx, retryPause):
			t.failed("cannot verify a transactional offset commit; the client will retry", err)
			return Verified{}, image.CoordinatorNotAvailable
		}
	}
}

// noteVerified makes a transactional id known to [Tracker.History], even if the group refuses the commit.
func (t *Tracker) noteVerified(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, known := t.starts.get(id); !known {
		t.starts.put(id, 0, t.cfg.Clock.Now())
	}
}

// validID is false for a transactional id that would make Kafka fail the whole batched request, with other clients' ids in it.
func validID(id string) bool { return id != "" && len(id) <= math.MaxInt16 && utf8.ValidString(id) }

// Admit returns the Txn under which to stage the offsets; index is the last applied log index. It returns false if the transaction has
// ended since it was verified, or may have: its offsets would override later commits. Admit does not wait for Kafka.
func (t *Tracker) Admit(v Verified, index uint64) (image.Txn, bool) {
	if t.seenEnded(v.txn) {
		return image.Txn{}, false
	}
	v.txn.Floor = image.NoFloor(index)
	t.mu.Lock()
	defer t.mu.Unlock()
	if last, _ := t.admitted.get(v.txn.TransactionalID); last.txn == v.txn && last.broker != v.broker {
		v.broker = noBroker
	}
	if s := t.staged[v.txn]; s != nil && s.verifier != v.broker {
		s.verifier = noBroker
	}
	t.admitted.put(v.txn.TransactionalID, v, t.cfg.Clock.Now())
	return v.txn, true
}

// seenEnded reports whether an earlier response of Kafka showed the end of a transaction.
func (t *Tracker) seenEnded(txn image.Txn) bool {
	last, seen := t.lastObservation(txn.TransactionalID)
	if !seen || txn.EpochGrows && last.ProducerEpoch == txn.ProducerEpoch {
		return false
	}
	outcome := last.Outcome(txn)
	return outcome == Committed || outcome == Aborted || outcome == Overwritten
}

// verify completes v.
func (t *Tracker) verify(ctx context.Context, v *Verified, req *kmsg.TxnOffsetCommitRequest) (refusal *kerr.Error, err error) {
	txn := &v.txn
	partitions, err := t.cfg.Kafka.Partitions(ctx)
	if err != nil {
		return nil, err
	}
	txn.Partition = PartitionOf(req.Group, partitions)
	// The cached coordinator may be deposed, so all brokers are queried before a refusal. The exception is the moment in which the markers
	// of the last transaction are written.
	last, seen := t.lastObservation(txn.TransactionalID)
	if seen {
		refusal, err = t.check(ctx, v, req, AnyBroker)
	}
	usual := refusal != nil && refusal.Code == kerr.ConcurrentTransactions.Code && t.cfg.Clock.Now().Sub(last.firstSeenAt) < tickEvery
	if !seen || refusal != nil && !usual || errors.Is(err, errStale) {
		refusal, err = t.check(ctx, v, req, AllBrokers)
	}
	return refusal, err
}

// check adds the group to a transaction of version 2, and finds the start time of the transaction.
func (t *Tracker) check(ctx context.Context, v *Verified, req *kmsg.TxnOffsetCommitRequest, broker int32) (refusal *kerr.Error, err error) {
	txn := &v.txn
	if txn.EpochGrows {
		if broker == AllBrokers {
			_, _ = t.describe(ctx, txn.TransactionalID, AllBrokers) // finds the coordinator; AddGroup reports any error
		}
		if refusal, err = t.addGroup(ctx, txn, req.Group); refusal != nil || err != nil {
			return refusal, err
		}
		broker = AnyBroker
	}
	if refusal, err = t.checkOpen(ctx, v, req.Version, broker); refusal == nil && err == nil && t.seenEnded(*txn) {
		return nil, errStale
	}
	return refusal, err
}

// checkOpen makes the checks of Kafka's own coordinator, in its order.
func (t *Tracker) checkOpen(ctx context.Context, v *Verified, version int16, broker int32) (refusal *kerr.Error, err error) {
	txn := &v.txn
	status, err := t.describe(ctx, txn.TransactionalID, broker)
	switch {
	case errors.Is(err, kerr.TransactionalIDNotFound):
		return kerr.InvalidProducerIDMapping, nil
	case err != nil:
		return nil, err
	case status.ProducerID != txn.ProducerID:
		return kerr.InvalidProducerIDMapping, nil
	case status.ProducerEpoch != txn.ProducerEpoch:
		return kerr.InvalidProducerEpoch, nil
	case status.ending():
		return kerr.ConcurrentTransactions, nil
	case status.State == StateOngoing && slices.Contains(status.Partitions, txn.Partition):
		txn.Start, v.broker = status.Start, status.Broker
		return nil, nil
	case version >= versionAbortable:
		return kerr.TransactionAbortable, nil
	}
	return kerr.InvalidTxnState, nil
}

// addGroup sends the AddOffsetsToTxn that a client of transaction.version 2 leaves out.
func (t *Tracker) addGroup(ctx context.Context, txn *image.Txn, group string) (refusal *kerr.Error, err error) {
	err = t.cfg.Kafka.AddGroup(ctx, *txn, strings.Clone(group))
	if errors.Is(err, kerr.ProducerFenced) {
		return kerr.InvalidProducerEpoch, nil
	}
	for _, code := range []*kerr.Error{
		kerr.InvalidProducerEpoch, kerr.InvalidProducerIDMapping, kerr.ConcurrentTransactions, kerr.InvalidTxnState, kerr.TransactionAbortable,
	} {
		if errors.Is(err, code) {
			return code, nil
		}
	}
	return nil, err
}
