package txn

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// The watch polls Kafka for the transactions that end without a gate: those that time out, and those whose producer or gateway has died.
const (
	watchEvery  = time.Second
	pollTimeout = 5 * time.Second
	maxPolling  = 1024
	// staleTimeout is how long all brokers may report a stale status before the outcome is considered lost. An expired transactional id and a
	// broker's clock that has stepped back look like a deposed coordinator.
	staleTimeout = 30 * time.Second
)

// watch polls for the transactions that are due. The lock is held.
func (t *Tracker) watch(now time.Time) {
	for txn, s := range t.staged {
		if _, known := s.verdict(); known || s.polling || now.Before(s.pollAt) || t.polling == maxPolling || t.ctx.Err() != nil {
			continue
		}
		s.polling, s.pollAt = true, now.Add(watchEvery)
		t.polling++
		t.running.Go(func() {
			if err := t.inspect(txn, s); err != nil {
				t.failed("cannot get a transaction's state or markers from Kafka; its staged offsets wait", err)
			}
			t.mu.Lock()
			defer t.mu.Unlock()
			t.polling--
			s.polling = false
			t.cfg.Wake()
		})
	}
}

// inspect requests the outcome of a transaction. If it is open, its partition is read from now on, so that its marker triggers the next poll.
func (t *Tracker) inspect(txn image.Txn, s *tracked) error {
	ctx, cancel := context.WithTimeout(t.ctx, pollTimeout)
	defer cancel()
	if _, err := t.poll(ctx, t.trackedOf(txn.TransactionalID), txn.TransactionalID, AllBrokers); err != nil {
		return err
	}
	t.mu.Lock()
	listen := s.outcome == Open && t.readers[txn.Partition] == nil
	t.mu.Unlock()
	if !listen {
		return nil
	}
	if _, err := t.cfg.Kafka.Partitions(ctx); err != nil { // the topic may have been deleted
		return err
	}
	end, err := t.cfg.Kafka.End(ctx, txn.Partition)
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.staged[txn] == s {
		t.follow(txn.Partition, end)
	}
	return nil
}

// trackedOf returns the staged transactions of a transactional id.
func (t *Tracker) trackedOf(id string) map[image.Txn]*tracked {
	t.mu.Lock()
	defer t.mu.Unlock()
	of := make(map[image.Txn]*tracked)
	for txn, s := range t.staged {
		if txn.TransactionalID == id {
			of[txn] = s
		}
	}
	return of
}

// poll sends DescribeTransactions, and records the outcomes of the transactions that were staged before the call. It returns how many of
// them are open, and for how many the response may be stale.
func (t *Tracker) poll(ctx context.Context, staged map[image.Txn]*tracked, id string, broker int32) (left undecided, err error) {
	status, err := t.describe(ctx, id, broker)
	if err != nil && !errors.Is(err, kerr.TransactionalIDNotFound) {
		return left, err
	}
	now, found := t.cfg.Clock.Now(), err == nil
	t.mu.Lock()
	defer t.mu.Unlock()
	for txn, s := range staged {
		outcome := Stale
		if found {
			outcome = status.Outcome(txn)
		}
		// With version 1, a deposed coordinator may have reported the previous transaction's start time for these offsets. That broker
		// never sees this transaction commit, and the real coordinator reports the later start time. Another deposed coordinator does
		// neither, so its commit is not trusted.
		unconfirmed := outcome == Committed && !txn.EpochGrows && !status.Complete && status.Broker != s.verifier
		if unconfirmed {
			outcome = Open
		}
		switch s.learn(outcome, now); {
		case t.staged[txn] != s:
		case s.outcome == Open && unconfirmed:
			left.stale++
		case s.outcome == Open:
			left.open++
		case s.outcome == Stale:
			left.stale++
		}
	}
	t.cfg.Wake()
	return left, nil
}

// undecided counts staged transactions whose outcome is not known.
type undecided struct{ open, stale int }

// learn records an outcome. Responses may arrive out of order.
func (s *tracked) learn(outcome Outcome, now time.Time) {
	switch {
	case s.outcome == Committed || s.outcome == Aborted:
	case s.outcome == Overwritten && (outcome == Open || outcome == Stale):
	case outcome == Stale && s.outcome != Stale:
		s.outcome, s.staleSince = Stale, now
	case outcome == Stale && now.Sub(s.staleSince) >= staleTimeout:
		s.outcome = Overwritten
	default:
		s.outcome = outcome
	}
}

// observation is the latest status that the leader has seen of a transactional id.
type observation struct {
	Status
	firstSeenAt time.Time // when a status with this start was first seen
}

// describe is [Kafka.Describe], and caches the latest status.
func (t *Tracker) describe(ctx context.Context, id string, broker int32) (Status, error) {
	before, _ := t.lastObservation(id)
	status, err := t.cfg.Kafka.Describe(ctx, id, broker)
	if err != nil {
		return status, err
	}
	now := t.cfg.Clock.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	switch last, seen := t.observations.get(id); {
	case !seen || status.After(&last.Status) && status.Start != last.Start:
		t.observations.put(id, observation{status, now}, now)
	case status.After(&last.Status):
		t.observations.put(id, observation{status, last.firstSeenAt}, now)
	case status.Sole && status.Start < last.Start && status.ProducerEpoch == last.ProducerEpoch && last.firstSeenAt.Equal(before.firstSeenAt):
		t.observations.put(id, observation{status, now}, now) // the coordinator's clock has stepped back
	}
	return status, nil
}

func (t *Tracker) lastObservation(id string) (observation, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.observations.get(id)
}
