package txn

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/group/image"
)

// The watch asks about the transactions that no gate settles: those that time out, and those whose producer or gateway has died.
const (
	watchAfter = time.Second
	watchEvery = 5 * time.Second
	maxAsking  = 1024
	// stalePatience is how long all brokers may give stale answers before the outcome counts as lost. An expired transactional id
	// and a broker's clock that has stepped back look like a deposed coordinator.
	stalePatience = 30 * time.Second
)

// watch asks about the transactions that are due. The lock is held.
func (t *Tracker) watch(now time.Time) {
	for txn, s := range t.staged {
		if s.asking || !s.needsAnswer(txn) || now.Before(s.askAt) || t.asking == maxAsking || t.ctx.Err() != nil {
			continue
		}
		s.asking, s.askAt = true, now.Add(watchEvery)
		t.asking++
		t.running.Go(func() {
			if err := t.inspect(txn, s); err != nil {
				t.failed("a transaction's state or its markers cannot be had from Kafka; its staged offsets wait", err)
			}
			t.mu.Lock()
			defer t.mu.Unlock()
			t.asking--
			s.asking = false
			t.cfg.Wake()
		})
	}
}

// inspect asks for the outcome of a transaction. While it is open, its markers are read from now on, since they prompt the next
// question. If the outcome is overwritten, the end of the log bounds the search for the marker.
func (t *Tracker) inspect(txn image.Txn, s *tracked) error {
	ctx, cancel := context.WithTimeout(t.ctx, watchEvery)
	defer cancel()
	if _, err := t.ask(ctx, t.trackedOf(txn.TransactionalID), txn.TransactionalID, AllBrokers); err != nil {
		return err
	}
	t.mu.Lock()
	listen := !txn.HasFloor() && s.outcome == Open && t.readers[txn.Partition] == nil
	bound := s.outcome == Overwritten && s.needsAnswer(txn)
	t.mu.Unlock()
	if !listen && !bound {
		return nil
	}
	if _, err := t.cfg.Kafka.Partitions(ctx); err != nil { // the topic may have been deleted
		return err
	}
	end, err := t.cfg.Kafka.End(ctx, txn.Partition) // after Describe, so above the marker of a transaction that is overwritten
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if bound {
		s.end = end
	} else if t.staged[txn] == s {
		t.follow(txn.Partition, end, t.cfg.Clock.Now())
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

// ask puts DescribeTransactions, and notes what the answer shows of transactions that were staged before the call. It returns how
// many of them are open and how many the answer may be too old for.
func (t *Tracker) ask(ctx context.Context, staged map[image.Txn]*tracked, id string, broker int32) (left unsettled, err error) {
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
		// With version 1 a deposed coordinator may have named the offsets after the transaction before. It never sees that one commit,
		// and the real coordinator knows the later one. Another deposed coordinator does neither.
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

// unsettled counts staged transactions whose end is not known.
type unsettled struct{ open, stale int }

// learn notes an answer. Answers may overtake one another.
func (s *tracked) learn(outcome Outcome, now time.Time) {
	switch {
	case s.outcome == Committed || s.outcome == Aborted:
	case s.outcome == Overwritten && (outcome == Open || outcome == Stale):
	case outcome == Stale && s.outcome != Stale:
		s.outcome, s.staleSince = Stale, now
	case outcome == Stale && now.Sub(s.staleSince) >= stalePatience:
		s.outcome = Overwritten
	default:
		s.outcome = outcome
	}
}

// sighting is the latest status that the leader has seen of a transactional id.
type sighting struct {
	Status
	first time.Time // when a status with this start was first seen
}

// describe is [Kafka.Describe], and remembers the latest status.
func (t *Tracker) describe(ctx context.Context, id string, broker int32) (Status, error) {
	before, _ := t.lastSighting(id)
	status, err := t.cfg.Kafka.Describe(ctx, id, broker)
	if err != nil {
		return status, err
	}
	now := t.cfg.Clock.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	switch last, seen := t.sightings.get(id); {
	case !seen || status.After(&last.Status) && status.Start != last.Start:
		t.sightings.put(id, sighting{status, now}, now)
	case status.After(&last.Status):
		t.sightings.put(id, sighting{status, last.first}, now)
	case status.Sole && status.Start < last.Start && status.ProducerEpoch == last.ProducerEpoch && last.first.Equal(before.first):
		t.sightings.put(id, sighting{status, now}, now) // the coordinator's clock has stepped back
	}
	return status, nil
}

func (t *Tracker) lastSighting(id string) (sighting, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sightings.get(id)
}
