package mover

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logwrite"
)

// A copier copies topics to other topics, keeping the order of each key, and reads the copies back. It serves a move to a new id, a backup
// and both halves of an undo. After an error it must not be used again.
type copier struct {
	client *kgo.Client
	writer *logwrite.Writer
	// transactional says that each step is a transaction, so that a later command can fence this one.
	transactional, inTransaction bool
	// progress is told how many offsets a page had, and stops the copy with an error. It may be nil.
	progress func(offsets int64) error
}

// newCopier returns a copier that the caller closes. transactionalID may be empty.
func newCopier(client *kgo.Client, transactionalID string, stepBytes int64) (*copier, error) {
	w, err := logwrite.New(client, transactionalID, stepBytes)
	return &copier{client: client, writer: w, transactional: transactionalID != ""}, err
}

func (c *copier) close() { c.writer.Producer.Close() }

// copy appends the extents of t to t.Copy. It moves their starts as it goes, so a later call continues where this one has ended.
func (c *copier) copy(ctx context.Context, t *Topic) error {
	if t.written == nil {
		t.written = make([]int64, t.Partitions)
	}
	t.transactional = c.transactional
	for p := range t.before() {
		e := &t.extents[p]
		read := func(rest logread.Extent) error {
			return t.eachPage(ctx, c.client, p, rest, func(records []*kgo.Record, next int64) error {
				offsets := next - e.Start
				e.Start = next
				return c.write(ctx, t, records, offsets)
			})
		}
		var err error
		if t.purged {
			err = logread.OverRetained(ctx, c.client, t.Name, p, *e, func(rest logread.Extent) error {
				return read(logread.Extent{Start: max(rest.Start, e.Start), End: rest.End})
			})
		} else {
			err = read(*e)
		}
		if err != nil {
			return fmt.Errorf("cannot copy the topic %s: %w", t.Name, err)
		}
	}
	if err := c.endStep(ctx); err != nil {
		return fmt.Errorf("cannot copy the topic %s: %w", t.Name, err)
	}
	return nil
}

func (c *copier) write(ctx context.Context, t *Topic, records []*kgo.Record, offsets int64) error {
	if c.progress != nil {
		if err := c.progress(offsets); err != nil {
			return err
		}
	}
	if c.transactional && !c.inTransaction {
		c.inTransaction = true
		if err := c.writer.Producer.BeginTransaction(); err != nil {
			return err
		}
	}
	if err := t.writeCopies(ctx, c.writer, records); err != nil || !c.writer.Due() {
		return err
	}
	return c.endStep(ctx)
}

func (c *copier) endStep(ctx context.Context) error {
	if err := c.writer.Verify(ctx); err != nil || !c.inTransaction {
		return err
	}
	c.inTransaction = false
	ctx, cancel := context.WithTimeout(ctx, logwrite.TransactionTimeout) // franz-go repeats EndTxn for as long as Kafka is away
	defer cancel()
	return c.writer.Producer.EndTransaction(ctx, kgo.TryCommit)
}
