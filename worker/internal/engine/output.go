package engine

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

var (
	errNoHandler     = errors.New("worker: Produce needs the context of a handler")
	errAttemptEnded  = errors.New("worker: Produce was called after the attempt had ended; see Defer")
	errNoTransaction = errors.New("worker: Produce needs Config.ExactlyOnce")
)

// Produce adds records to the output of the attempt whose context ctx is. A record that is refused fails the attempt, so that a
// handler which ignores the error loses no output.
func Produce(ctx context.Context, records []*kgo.Record) error {
	c, ok := ctx.Value(callKey{}).(*call)
	if !ok {
		return errNoHandler
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.completed:
		return errAttemptEnded
	case c.e.cfg.Accept == nil:
		c.refused = errNoTransaction
	}
	for i := 0; i < len(records) && c.refused == nil; i++ {
		var r *kgo.Record
		r, c.refused = c.e.cfg.Accept(records[i])
		if c.refused == nil {
			c.output = append(c.output, r)
		}
	}
	return c.refused
}

// ProduceDeadLetter makes a record the only output of a failed attempt. It is for Config.DeadLetter, with the context given there.
func ProduceDeadLetter(ctx context.Context, letter *kgo.Record) error {
	c := ctx.Value(callKey{}).(*call)
	r, err := c.e.cfg.Accept(letter)
	if err == nil {
		c.output = []*kgo.Record{r}
	}
	return err
}

// outcome returns the error of a completed attempt, and drops the output of a failed one.
func (c *call) outcome(err error) error {
	if err == nil {
		err = c.refused
	}
	if err != nil {
		c.output = nil
	}
	return err
}

// Batch returns the content of the next transaction; see [scheduler.Scheduler.Batch].
func (e *Engine) Batch(o scheduler.CommitOptions) scheduler.Batch {
	e.mu.Lock()
	defer e.mu.Unlock()
	batch := e.sched.Batch(e.now(), o)
	e.wake(false) // A throttled range may be read again.
	e.startReady()
	return batch
}

// BatchFull tells whether handlers wait for the next [Engine.Batch].
func (e *Engine) BatchFull() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.sched.BatchFull()
}
