package txn

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/group/image"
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
	if len(staged) == 0 {
		await.Within(t.refresh(id, broker), headStart)
	} else if err := t.pollOutcomes(ctx, staged, id, broker, ended); err != nil {
		t.failed("cannot get the outcome of a transaction; its producer will retry", err)
		return false, err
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

// pollOutcomes polls until no outcome is stale, and with ended until none is open.
func (t *Tracker) pollOutcomes(ctx context.Context, staged map[image.Txn]*tracked, id string, broker int32, ended bool) error {
	for {
		left, err := t.poll(ctx, staged, id, broker)
		if err == nil && (left.stale > 0 || ended && left.open > 0) {
			err = errStale
		}
		if err == nil || Denied(err) || broker == AllBrokers && !await.Sleep(ctx, retryPause) {
			return err
		}
		broker = AllBrokers
	}
}

// refresh updates the cached status and coordinator of a transactional id in the background, and closes the channel when it ends.
func (t *Tracker) refresh(id string, broker int32) <-chan struct{} {
	done := make(chan struct{})
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		close(done)
		return done
	}
	id = strings.Clone(id) // it may alias a request that is released before
	t.running.Go(func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(t.ctx, t.cfg.Kafka.Patience(verifyTimeout))
		defer cancel()
		_, _ = t.describe(ctx, id, broker) // no verdict depends on it
	})
	return done
}
