package txn

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/group/image"
)

// Kafka may complete a transaction without a marker in a partition that has no leader at that moment. Its coordinator knows the
// outcome only until the producer's next transaction, so the watch asks early.
const (
	watchAfter = 5 * time.Second
	watchEvery = 5 * time.Second
	maxAsking  = 1024
)

// outcome is the transaction coordinator's word on a transaction that is over. It counts if no marker lies below end.
type outcome struct {
	verdict image.Verdict
	end     int64
}

// watch asks about the transactions that have waited long for their marker. The lock is held.
func (t *Tracker) watch(now time.Time) {
	for txn, s := range t.staged {
		if s.asking || s.outcome != nil || now.Before(s.askAt) || t.asking == maxAsking {
			continue
		}
		s.asking = true
		t.asking++
		t.running.Go(func() {
			found, err := t.askOutcome(txn)
			if err != nil {
				t.failed("Kafka does not say whether a transaction has ended; its staged offsets wait", err)
			}
			t.mu.Lock()
			defer t.mu.Unlock()
			t.asking--
			s.outcome, s.asking, s.askAt = found, false, now.Add(watchEvery)
			if found != nil {
				t.cfg.Wake()
			}
		})
	}
}

// askOutcome returns nil while the transaction is open.
func (t *Tracker) askOutcome(txn image.Txn) (*outcome, error) {
	ctx, cancel := context.WithTimeout(t.ctx, watchEvery)
	defer cancel()
	verdict, over := image.TxnUnknown, true
	switch status, err := t.cfg.Kafka.Describe(ctx, txn.TransactionalID); {
	case err == nil:
		verdict, over = status.verdictOn(txn)
	case !errors.Is(err, kerr.TransactionalIDNotFound):
		return nil, err
	}
	if !over {
		return nil, nil
	}
	if _, err := t.cfg.Kafka.Partitions(ctx); err != nil { // the topic may have been deleted
		return nil, err
	}
	end, err := t.cfg.Kafka.End(ctx, txn.Partition) // after Describe, so above any marker of the transaction
	if err != nil {
		return nil, err
	}
	return &outcome{verdict, end}, nil
}

// verdictOn says what a status shows of a transaction that was once open.
func (s *Status) verdictOn(txn image.Txn) (verdict image.Verdict, over bool) {
	same := s.Start == txn.Start
	if txn.EpochGrows {
		epoch := int(txn.ProducerEpoch)
		if s.State != stateOngoing {
			epoch++
		}
		same = int(s.ProducerEpoch) == epoch
	}
	switch {
	case s.ending(): // whichever transaction it is, its markers are still being written
		return image.TxnUnknown, false
	case !same || s.ProducerID != txn.ProducerID:
		return image.TxnUnknown, true
	case s.State == stateCompleteCommit:
		return image.TxnCommitted, true
	case s.State == stateCompleteAbort:
		return image.TxnAborted, true
	}
	return image.TxnUnknown, s.State != stateOngoing
}
