package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch/scan"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// Dead letters are sent in batches of deadLetterBatch bytes. A larger record goes alone, and the topic's own limit decides.
	deadLetterBatch    = 256 << 10
	maxDeadLetterBytes = 64 << 20

	originHeader = "coordinatord.origin."
)

func (a *app) skipKey(ctx context.Context, c *keyClient) error {
	t, err := c.locate(ctx)
	if err != nil {
		return err
	}
	if err := c.checkDeadLetterTopic(ctx, t.topic); err != nil {
		return err
	}
	s := &skip{namedKey: t, offset: c.asked.offset, all: c.asked.all, withEarlier: c.asked.withEarlier, resumesAfter: c.asked.resumesAfter}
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
		result.Copied, err = c.copyDeadLetters(ctx, t.slot, c.logOf(k).records(ctx, s.first, s.last+1))
		if err != nil {
			return fmt.Errorf("nothing was skipped: cannot copy to %s%s: %w", c.asked.to, copyHint(err), err)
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
		case keyrange.Slot(r.Key, r.Offset) != s.slot:
			continue
		case r.Offset < s.offset && !s.all && !s.withEarlier:
			s.earlier++
			s.lastEarlier = r.Offset
			continue
		case !s.hasKey(r):
			return fmt.Errorf("the record at offset %d has the key %s, which shares the slot and would be dropped too", r.Offset, quotedKey(r.Key))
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

// hasKey takes each record without a key for a key of its own.
func (s *skip) hasKey(r *kgo.Record) bool {
	if s.key == nil {
		return r.Offset == s.offset
	}
	return r.Key != nil && bytes.Equal(r.Key, s.key)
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

func copyHint(err error) string {
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed), errors.Is(err, kerr.ClusterAuthorizationFailed):
		return ", which needs WRITE on it"
	case errors.Is(err, kerr.MessageTooLarge):
		return ", which needs a higher max.message.bytes"
	}
	return ""
}

// deadLetterCodecs are by the compression type of a record's batch. One that had none is compressed too, for the sake of its new headers.
var deadLetterCodecs = [8]kgo.CompressionCodec{
	kgo.SnappyCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
}

// copyDeadLetters writes the records of a slot to --to, in order, and returns once all replicas have them. A record keeps its codec,
// without which it may exceed the topic's limit.
func (c *keyClient) copyDeadLetters(ctx context.Context, slot uint32, records iter.Seq2[*kgo.Record, error]) (copied int, err error) {
	var batch []*kgo.Record
	var producers [len(deadLetterCodecs)]*kgo.Client
	defer func() {
		for _, p := range producers {
			if p != nil {
				p.Close()
			}
		}
	}()
	batchBytes, producer := 0, c.client
	for r, err := range records {
		if err != nil {
			return 0, err
		}
		if keyrange.Slot(r.Key, r.Offset) != slot {
			continue
		}
		letter, size := c.deadLetter(r)
		codec := r.Attrs.CompressionType()
		if producers[codec] == nil {
			producers[codec], err = c.flags.client(kgo.ProducerBatchMaxBytes(maxDeadLetterBytes), kgo.ProducerBatchCompression(deadLetterCodecs[codec]))
			if err != nil {
				return 0, err
			}
		}
		if batchBytes+size > deadLetterBatch || producer != producers[codec] {
			if err := producer.ProduceSync(ctx, batch...).FirstErr(); err != nil {
				return 0, err
			}
			batch, batchBytes = nil, 0
		}
		producer = producers[codec]
		batch = append(batch, letter)
		batchBytes += size
		copied++
	}
	return copied, producer.ProduceSync(ctx, batch...).FirstErr()
}

// deadLetter returns a copy that keeps no fetch response alive, and about its size. It gets a new timestamp, or retention could delete it
// at once.
func (c *keyClient) deadLetter(r *kgo.Record) (letter *kgo.Record, size int) {
	letter = &kgo.Record{Topic: c.asked.to, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
	origin := func(name string, value any) kgo.RecordHeader {
		return kgo.RecordHeader{Key: originHeader + name, Value: fmt.Append(nil, value)}
	}
	for _, h := range append(slices.Clip(r.Headers), origin("group", c.asked.group), origin("topic", r.Topic), origin("partition", r.Partition),
		origin("offset", r.Offset), origin("timestamp", r.Timestamp.UnixMilli())) {
		letter.Headers = append(letter.Headers, kgo.RecordHeader{Key: h.Key, Value: bytes.Clone(h.Value)})
		size += len(h.Key) + len(h.Value)
	}
	return letter, size + len(r.Key) + len(r.Value)
}
