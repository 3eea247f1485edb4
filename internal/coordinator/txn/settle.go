package txn

import (
	"context"
	"errors"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
)

// ErrResigned says that the node is no longer the leader.
var ErrResigned = errors.New("the node is no longer the leader")

var errStale = errors.New("the transaction's state may be stale: a broker does not respond, or its coordinator has lost the controller")

// Settle returns once the verdicts on all ended transactions of a transactional id are applied. The transactions are those of the
// last [Tracker.Decide]. With ended, Kafka has answered the producer's EndTxn, so none may be open. broker is the coordinator that
// the producer uses, or [AnyBroker].
//
// applied is false if no verdict was due; the caller then has no proof that it still leads. Settle gives up after three seconds, or later if Kafka is slow.
func (t *Tracker) Settle(id string, broker int32, ended bool) (applied bool, err error) {
	ctx, cancel := context.WithTimeout(t.ctx, t.cfg.Kafka.Patience(verifyTimeout))
	defer cancel()
	staged := t.trackedOf(id)
	for {
		left, err := t.poll(ctx, staged, id, broker)
		if len(staged) == 0 { // the request only refreshed the cached status and coordinator
			break
		}
		if err == nil && (left.stale > 0 || ended && left.open > 0) {
			err = errStale
		}
		if err == nil {
			break
		}
		if Denied(err) || broker == AllBrokers && !await.Sleep(ctx, retryPause) {
			t.failed("cannot get the outcome of a transaction; its producer will retry", err)
			return false, err
		}
		broker = AllBrokers
	}
	for _, s := range staged {
		t.mu.Lock()
		open := s.outcome == Open
		t.mu.Unlock()
		if open {
			continue
		}
		select {
		case <-s.gone:
		case <-ctx.Done():
			return false, ctx.Err()
		}
		if s.resigned {
			return false, ErrResigned
		}
		applied = true
	}
	// Transactions of one epoch differ only in their start, which Kafka gives in milliseconds.
	last, _ := t.lastObservation(id)
	if wait := time.Millisecond - t.cfg.Clock.Now().Sub(last.firstSeenAt); wait > 0 {
		await.Sleep(ctx, wait)
	}
	return applied, nil
}
