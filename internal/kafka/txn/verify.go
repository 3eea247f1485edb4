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

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka"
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

// Verify confirms that the request's transaction is open and includes the group, and finds the floor of its marker. Otherwise it
// returns the code for the client: COORDINATOR_NOT_AVAILABLE if Kafka gives no answer within three seconds.
func (t *Tracker) Verify(req *kmsg.TxnOffsetCommitRequest) (image.Txn, image.Code) {
	id, level := req.TransactionalID, t.cfg.Version()
	switch {
	case level == 0, level == 1 && req.Version >= versionAddsGroup: // a follower has offered more than the leader may store
		return image.Txn{}, image.CoordinatorNotAvailable
	case req.Group == "":
		return image.Txn{}, image.InvalidGroupID
	case id == "" || len(id) > math.MaxInt16 || !utf8.ValidString(id): // Kafka would fail the questions of other clients with it
		return image.Txn{}, image.InvalidRequest
	}
	ctx, cancel := context.WithTimeout(t.ctx, verifyTimeout)
	defer cancel()
	txn := image.Txn{
		TransactionalID: strings.Clone(id), ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch, EpochGrows: req.Version >= versionAddsGroup,
	}
	for {
		refusal, err := t.verify(ctx, &txn, req)
		switch {
		case refusal != nil:
			return image.Txn{}, image.Code(refusal.Code)
		case err == nil:
			return txn, image.None
		case Denied(err) || !kafka.Sleep(ctx, retryPause):
			t.failed("a transactional offset commit was refused; the client tries again", err)
			return image.Txn{}, image.CoordinatorNotAvailable
		}
	}
}

// Outdated reports whether a verified transaction has ended since, or may have. Its offsets must not be staged then: they would
// overtake those of the producer's next transaction. Outdated does not wait for Kafka.
func (t *Tracker) Outdated(txn image.Txn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.readers[txn.Partition]
	if r == nil || r.from > txn.Floor {
		return true
	}
	markers := r.markers[txn.ProducerID]
	return len(image.Decide([]image.Txn{txn}, func(image.Txn) []image.Marker { return markers[below(markers, txn.Floor):] })) > 0
}

// verify completes txn. The floor is taken first: after the check it could lie above the marker.
func (t *Tracker) verify(ctx context.Context, txn *image.Txn, req *kmsg.TxnOffsetCommitRequest) (refusal *kerr.Error, err error) {
	partitions, err := t.cfg.Kafka.Partitions(ctx)
	if err != nil {
		return nil, err
	}
	txn.Partition = PartitionOf(req.Group, partitions)
	read := t.position(txn.Partition) // a deposed leader of the partition may report an older end
	end, err := t.cfg.Kafka.End(ctx, txn.Partition)
	if err != nil {
		return nil, err
	}
	txn.Floor = max(end, read)
	if txn.EpochGrows {
		refusal, err = t.addGroup(ctx, txn, req.Group)
	} else {
		refusal, err = t.checkOpen(ctx, txn, req.Version)
	}
	if refusal != nil || err != nil {
		return refusal, err
	}
	return nil, t.awaitReader(ctx, txn)
}

// checkOpen makes the checks of Kafka's own coordinator, in its order.
func (t *Tracker) checkOpen(ctx context.Context, txn *image.Txn, version int16) (refusal *kerr.Error, err error) {
	status, err := t.cfg.Kafka.Describe(ctx, txn.TransactionalID)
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
	case status.State == stateOngoing && slices.Contains(status.Partitions, txn.Partition):
		txn.Start = status.Start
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
