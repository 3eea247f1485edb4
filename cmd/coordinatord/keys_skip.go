package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch/scan"
	"github.com/coordinatord/coordinatord/internal/lane/deadletter"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

func (a *app) skipKey(ctx context.Context, c *keyClient) error {
	t, err := c.locate(ctx)
	if err != nil {
		return err
	}
	if err := c.checkDeadLetterTopic(ctx, t.topic); err != nil {
		return err
	}
	s := &skip{namedKey: t, order: c.state.Order, offset: c.asked.offset, all: c.asked.all, withEarlier: c.asked.withEarlier, resumesAfter: c.asked.resumesAfter}
	if c.state.ResumesAfter && !s.resumesAfter && !c.asked.resumeSet {
		s.resumesAfter = true
		fmt.Fprintln(a.stderr, "The consumers were seen to resume after their committed offsets, so --resumes-after applies.")
	}
	k, change, err := a.prepareSkip(ctx, c, s)
	if err != nil {
		return err
	}
	sequel := "Its later records are delivered."
	if isJoined(k) {
		sequel = "It stays parked with its joined topic."
	}
	result, text := c.only(k), fmt.Sprintf("Skipped %s of %s. %s", s.chosen(), t, sequel)
	result.Skipped = s.count
	if c.asked.to != "" {
		if err := c.change(ctx, change, true); err != nil { // a user who may not skip leaves no copies
			return err
		}
		copier := deadletter.Copier{Group: c.asked.group, Order: s.order, To: c.asked.to, NewClient: c.flags.client}
		result.Copied, err = copier.Copy(ctx, t.slot, c.logOf(k).records(ctx, s.first, s.last+1))
		if err != nil {
			return fmt.Errorf("nothing was skipped: cannot copy to %s%s: %w", c.asked.to, deadletter.Hint(err), err)
		}
		text = fmt.Sprintf("Copied %s to %s.\n%s", plural(result.Copied, "record"), c.asked.to, text)
	}
	if err := c.change(ctx, change, false); err != nil {
		return err
	}
	return a.printKeys(c, result, text)
}

// prepareSkip chooses the records to drop, and returns the park and the change once no other record waits before them.
func (a *app) prepareSkip(ctx context.Context, c *keyClient, s *skip) (k *laneconfig.ParkedKey, change laneconfig.KeyChange, err error) {
	if k, err = c.parked(s.namedKey); err != nil {
		return nil, change, err
	}
	if s.offset < 0 {
		s.offset = k.BadOffset
	}
	metadata, err := c.logOf(k).Metadata(ctx)
	if err != nil {
		return nil, change, c.logOf(k).explain(err)
	}
	change = laneconfig.KeyChange{Op: laneconfig.Skip, Topic: k.Topic, TopicID: metadata.TopicID, Partition: k.Partition, Slot: k.Slot}
	for {
		if k, err = a.awaitRevoked(ctx, c, s.namedKey); err != nil {
			return nil, change, err
		}
		err = s.choose(c.logOf(k).records(ctx, k.Committed+s.resumeGap(), math.MaxInt64))
		if err == nil && s.offset < 0 && !s.all {
			err = c.checkFirst(ctx, k, s.first)
		}
		if err != nil {
			return nil, change, fmt.Errorf("nothing was skipped: %w", err)
		}
		change.From, change.To = k.Committed, s.last+1-s.resumeGap()
		if s.earlier == 0 {
			return k, change, nil
		}
		if err := c.change(ctx, change, true); err != nil { // a user who may not skip causes no rebalance
			return nil, change, err
		}
		if err := a.deliverEarlier(ctx, c, s, change); err != nil {
			return nil, change, err
		}
	}
}

// logOf returns the partition of a parked key, as its consumers read it.
func (c *keyClient) logOf(k *laneconfig.ParkedKey) *keyLog {
	log := c.log(k.Topic, k.Partition)
	if !k.ReadUncommitted {
		log.isolation = scan.ReadCommitted
	}
	return log
}

// awaitRevoked returns the park of a key once no member can commit its records.
func (a *app) awaitRevoked(ctx context.Context, c *keyClient, t *namedKey) (*laneconfig.ParkedKey, error) {
	for first := true; ; first = false {
		k, err := c.parked(t)
		if err != nil || !k.Revoking {
			return k, err
		}
		if first {
			fmt.Fprintln(a.stderr, "Waiting for the key's consumer to give it up.")
		}
		if await.Sleep(ctx, keysPoll) {
			err = c.refresh(ctx)
		}
		if ctx.Err() != nil {
			return nil, fmt.Errorf("nothing was skipped: a consumer still has %s after --timeout %s; restart it if it hangs", t, c.flags.timeout)
		}
		if err != nil {
			return nil, err
		}
	}
}

// skip chooses the records to drop. A slot has one offset, so they can be dropped only once they are its first waiting ones.
type skip struct {
	*namedKey
	order            order.Rule
	offset           int64 // of the named record; -1: the first that waits
	all, withEarlier bool
	resumesAfter     bool
	choice
}

// choice is the result of [skip.choose].
type choice struct {
	count       int
	first, last int64
	earlier     int // the records that have to be delivered first
	lastEarlier int64
}

// resumeGap returns the distance from a committed offset to the one at which the application resumes.
func (s *skip) resumeGap() int64 {
	if s.resumesAfter {
		return 1
	}
	return 0
}

// choose reads the partition from the slot's offset on. It fails if a record would be dropped that the operator has not named.
func (s *skip) choose(records iter.Seq2[*kgo.Record, error]) error {
	s.choice = choice{}
	for r, err := range records {
		switch {
		case err != nil:
			return err
		case slotOf(s.order, r) != s.slot:
			continue
		case r.Offset < s.offset && !s.all && !s.withEarlier:
			s.earlier++
			s.lastEarlier = r.Offset
			continue
		case !s.hasKey(r):
			return fmt.Errorf("the record at offset %d has the key %s, which shares the slot and would be dropped too", r.Offset, quotedKey(orderedBy(s.order, r)))
		case s.count == 0:
			s.first = r.Offset
		}
		s.count++
		s.last = r.Offset
		if !s.all && r.Offset >= s.offset {
			break
		}
	}
	switch {
	case s.earlier > 0 && s.last != s.offset:
		return fmt.Errorf("the record at offset %d does not wait: it is deleted or not committed; keys retry delivers the others", s.offset)
	case s.count == 0:
		return errors.New("no record of the key waits; keys retry ends the park")
	case s.all || s.offset < 0:
	case s.last != s.offset:
		return fmt.Errorf("the record at offset %d does not wait: it is processed, skipped, deleted or not committed; the key's first waiting record is at offset %d", s.offset, s.first)
	}
	return nil
}

// hasKey takes each record that the rule spreads for a key of its own.
func (s *skip) hasKey(r *kgo.Record) bool {
	if s.order.Spreads(s.key) {
		return r.Offset == s.offset
	}
	key := orderedBy(s.order, r)
	return (key == nil) == (s.key == nil) && bytes.Equal(key, s.key)
}

func (s *skip) chosen() string {
	if s.count == 1 {
		return fmt.Sprintf("the record at offset %d", s.first)
	}
	return fmt.Sprintf("%d records, at the offsets %d to %d,", s.count, s.first, s.last)
}

func (c *keyClient) checkDeadLetterTopic(ctx context.Context, source string) error {
	switch c.asked.to {
	case "":
		return nil
	case source:
		return usagef("--to: the group would get the record again, out of order; name another topic")
	}
	if _, err := c.log(c.asked.to, 0).Metadata(ctx); err != nil {
		return fmt.Errorf("nothing was skipped: the dead-letter topic %s must exist, and the user needs WRITE on it: %w", printable(c.asked.to), err)
	}
	return nil
}
