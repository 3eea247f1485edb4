package homes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// A return waits for the group's open transactions. Suppose that the static member pod-0 is killed in one, and that its successor starts
// at Kafka. The successor would abort the transaction when it initializes the same transactional id, but it may do that only once it has
// partitions, which takes the return. So the daemon aborts the transaction.
//
// The proof is that Kafka would have fenced the member: it has staged these offsets under its instance id, and that id has joined again.
// Any other transaction is left to its producer, its timeout or the operator. So is one that was staged under an earlier leader.

// maxProducers bounds the notes of one group, which clients name.
const maxProducers = 4096

// producer is the note of the last TxnOffsetCommit of a transactional id.
type producer struct {
	instance string
	id       int64
	epoch    int16
	denied   bool // Kafka's ACLs do not let the daemon abort its transaction
}

func (d *Driver) noteProducer(req *kmsg.TxnOffsetCommitRequest) {
	if req.InstanceID == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.runners[req.Group]
	if r == nil {
		return
	}
	if r.producers == nil || len(r.producers) >= maxProducers {
		r.producers = make(map[string]producer)
	}
	r.producers[strings.Clone(req.TransactionalID)] = producer{instance: strings.Clone(*req.InstanceID), id: req.ProducerID, epoch: req.ProducerEpoch}
}

// abortSuperseded aborts the open transactions of some static members. Its error tells an operator which transaction the return waits for.
func (r *runner) abortSuperseded(ctx context.Context, instances []string) (waits error) {
	var open []image.Txn
	r.loop.ReadImage(func(st *image.State) {
		if im := st.Group(r.group); im != nil {
			for _, staged := range im.Staged {
				if !slices.Contains(open, staged.Txn) {
					open = append(open, staged.Txn)
				}
			}
		}
	})
	for _, txn := range open {
		if err := r.abortIfSuperseded(ctx, txn, instances); err != nil && waits == nil {
			waits = fmt.Errorf("%w, with kafka-transactions.sh forceTerminateTransaction --transactionalId %s", err, txn.TransactionalID)
		}
	}
	return waits
}

var (
	errMayRun      = errors.New("end it if its producer has stopped")
	errMayNotAbort = errors.New("its member has a successor at Kafka, but the daemon's user lacks WRITE on its transactional id; end it")
)

func (r *runner) abortIfSuperseded(ctx context.Context, txn image.Txn, instances []string) error {
	r.mu.Lock()
	p, noted := r.producers[txn.TransactionalID]
	r.mu.Unlock()
	switch {
	case !noted || !p.isSuperseded(txn, instances):
		return errMayRun
	case p.denied: // each denial is a line in a broker's log
		return errMayNotAbort
	}
	aborted, err := abortTransaction(ctx, r.cfg.Directory.Client(), txn)
	switch {
	case errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
		p.denied = true
		r.mu.Lock()
		defer r.mu.Unlock()
		r.producers[txn.TransactionalID] = p
		return errMayNotAbort
	case err != nil:
		return fmt.Errorf("the daemon cannot abort it (%w); end it", err)
	case aborted:
		r.cfg.Logger.Info("the transaction of a static member is aborted, since its successor waits at Kafka",
			zap.String("group", r.group), zap.String("instance", p.instance), zap.String("transactional_id", txn.TransactionalID))
	}
	return nil
}

func (p producer) isSuperseded(txn image.Txn, instances []string) bool {
	return p.id == txn.ProducerID && p.epoch == txn.ProducerEpoch && slices.Contains(instances, p.instance)
}

// abortTransaction fences the producer of a transaction that is still open, as a successor would. It leaves a later producer alone: Kafka
// itself compares only the producer id before it aborts, and the successor may have initialized the transactional id already.
func abortTransaction(ctx context.Context, client kmsg.Requestor, txn image.Txn) (aborted bool, err error) {
	described, err := (&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{txn.TransactionalID}}).RequestWith(ctx, client)
	if err != nil || len(described.TransactionStates) == 0 {
		return false, err
	}
	s := described.TransactionStates[0]
	if s.ErrorCode != 0 || s.State != "Ongoing" || s.ProducerID != txn.ProducerID || s.ProducerEpoch != txn.ProducerEpoch {
		return false, kerr.ErrorForCode(s.ErrorCode)
	}
	fence := &kmsg.InitProducerIDRequest{
		TransactionalID: &txn.TransactionalID, TransactionTimeoutMillis: s.TimeoutMillis, ProducerID: txn.ProducerID, ProducerEpoch: txn.ProducerEpoch,
	}
	fenced, err := fence.RequestWith(ctx, client)
	if err != nil {
		return false, err
	}
	if fenced.ErrorCode == 0 || fenced.ErrorCode == kerr.ConcurrentTransactions.Code { // the latter while Kafka writes the markers
		return true, nil
	}
	return false, kerr.ErrorForCode(fenced.ErrorCode)
}
