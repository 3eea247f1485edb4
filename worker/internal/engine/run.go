package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

// Info describes the record that a handler is called for, and the attempt.
type Info struct {
	Topic     string
	Partition int32
	Offset    int64
	Slot      uint32
	Worker    string
	Lease     uint64 // the fencing token: a later owner of the slot has a higher one. 0: a plain member
	Attempt   int    // 1: the first
}

// Run is one run of a handler, for logs and tracing.
type Run struct {
	Info
	Context context.Context // the handler's
	Record  *kgo.Record
	Start   time.Time
	End     time.Time // zero when it begins
	Err     error     // when it ends
}

// PermanentError marks a non-retriable error.
type PermanentError struct{ Err error }

// Error returns the text of the wrapped error.
func (e *PermanentError) Error() string { return e.Err.Error() }

// Unwrap returns the wrapped error.
func (e *PermanentError) Unwrap() error { return e.Err }

// PanicError is the error of a handler that panicked.
type PanicError struct {
	Value any
	Stack []byte
}

// Error returns the value of the panic and the stack.
func (e *PanicError) Error() string {
	return fmt.Sprintf("the handler panicked: %v\n%s", e.Value, e.Stack)
}

// Unwrap returns the value of the panic if it was an error.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}

// call is a handler invocation in progress.
type call struct {
	e         *Engine
	t         *scheduler.Task
	ctx       context.Context
	end       context.CancelFunc
	startedAt time.Time

	mu        sync.Mutex
	deferred  bool
	completed bool
	// Once the call is completed, these belong to the goroutine that finishes it.
	output  []*kgo.Record
	refused error // why Produce failed
}

type callKey struct{}

// InfoFrom returns the Info of a handler's context.
func InfoFrom(ctx context.Context) (Info, bool) {
	c, ok := ctx.Value(callKey{}).(*call)
	if !ok {
		return Info{}, false
	}
	return c.info(), true
}

// Defer makes the returned function, instead of the handler's return, complete the record. It returns nil if ctx is not a handler's
// context.
func Defer(ctx context.Context) func(error) {
	c, ok := ctx.Value(callKey{}).(*call)
	if !ok {
		return nil
	}
	c.mu.Lock()
	c.deferred = true
	c.mu.Unlock()
	return func(err error) {
		if c.complete() {
			go c.finish(err)
		}
	}
}

func (c *call) info() Info {
	i := Info{
		Topic: c.t.Part.Topic, Partition: c.t.Part.Partition, Offset: c.t.Record.Offset, Slot: c.t.Slot, Worker: c.t.Worker.ID,
		Lease: uint64(c.t.Lease), Attempt: c.t.Attempt,
	}
	if c.e.cfg.Serial {
		i.Slot, i.Lease = 0, 0
	}
	return i
}

// complete marks the call as completed, and reports whether the caller is the first to do so.
func (c *call) complete() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	was := c.completed
	c.completed = true
	return !was
}

// startReady starts every record that may start. The caller holds e.mu.
func (e *Engine) startReady() {
	if e.paused || e.closed || !e.alive() {
		return
	}
	for _, w := range e.sched.Workers() {
		for t := e.sched.Next(w, e.now()); t != nil; t = e.sched.Next(w, e.now()) {
			c := e.newCall(t)
			go c.run()
		}
	}
}

func (e *Engine) newCall(t *scheduler.Task) *call {
	c := &call{e: e, t: t}
	ctx, end := context.WithCancel(e.ctx)
	c.ctx, c.end = context.WithValue(ctx, callKey{}, c), end
	t.Cancel = end
	e.handlers.Add(1)
	return c
}

// run runs records of one worker until there is none for this goroutine.
func (c *call) run() {
	for c != nil {
		c.startedAt = time.Now()
		if c.e.cfg.Trace != nil {
			c.e.cfg.Trace(Run{Info: c.info(), Context: c.ctx, Record: c.t.Record, Start: c.startedAt})
		}
		err := c.handle()
		c.mu.Lock()
		deferred := c.deferred
		c.mu.Unlock()
		if deferred && err == nil {
			return
		}
		if !c.complete() {
			return
		}
		c = c.finishAndNext(err)
	}
}

func (c *call) handle() (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = &PanicError{Value: v, Stack: debug.Stack()}
		}
	}()
	return c.e.cfg.Handler(c.ctx, c.t.Record)
}

// finish ends a run that was deferred.
func (c *call) finish(err error) {
	if next := c.finishAndNext(err); next != nil {
		next.run()
	}
}

// finishAndNext ends a run and starts the worker's next one, which it returns.
func (c *call) finishAndNext(err error) *call {
	e, t := c.e, c.t
	err = c.outcome(err)
	if e.cfg.Trace != nil {
		e.cfg.Trace(Run{Info: c.info(), Context: c.ctx, Record: t.Record, Start: c.startedAt, End: time.Now(), Err: err})
	}
	if p := (*PermanentError)(nil); errors.As(err, &p) {
		if c.deadLetter(p.Err) {
			err = nil
		}
	}
	defer e.handlers.Done()
	e.mu.Lock()
	defer e.mu.Unlock()
	draining := t.Draining()
	if err == nil {
		t.Output = c.output
		e.sched.Done(t, e.now())
	} else {
		again := e.sched.Failed(t, e.now())
		e.report(c, err, again)
		if again && !e.closed {
			e.retry(t)
		}
	}
	c.end()
	if draining || e.closed || t.Lost() || e.sched.BatchFull() {
		signal(e.Settled)
	}
	if e.waits && e.sched.HasCapacity(t.Worker) {
		e.wakeAll()
	}
	if e.paused || e.closed || !e.alive() {
		return nil
	}
	if next := e.sched.Next(t.Worker, e.now()); next != nil {
		return e.newCall(next)
	}
	return nil
}

// deadLetter writes the record to the dead-letter topic, if there is one, and reports whether the record may be committed.
func (c *call) deadLetter(cause error) bool {
	e := c.e
	at := c.attrs(cause)
	if e.cfg.DeadLetter == nil {
		e.cfg.Log.LogAttrs(c.ctx, slog.LevelError, "skipping a record whose handler returned a permanent error", at...)
		return true
	}
	for attempt := 1; ; attempt++ {
		err := e.cfg.DeadLetter(c.ctx, c.t.Record, c.info(), cause)
		if err == nil {
			e.cfg.Log.LogAttrs(c.ctx, slog.LevelWarn, "a record went to the dead-letter topic", at...)
			return true
		}
		if c.ctx.Err() != nil {
			return false
		}
		e.cfg.Log.LogAttrs(c.ctx, slog.LevelError, "cannot write to the dead-letter topic; retrying",
			append(at, slog.String("refusal", err.Error()))...)
		timer := time.NewTimer(e.cfg.Backoff(attempt))
		select {
		case <-c.ctx.Done():
			timer.Stop()
			return false
		case <-timer.C:
		}
	}
}

// retry restarts the record of a task after its backoff. The caller holds e.mu.
func (e *Engine) retry(t *scheduler.Task) {
	e.timers[t] = time.AfterFunc(e.cfg.Backoff(t.Attempt), func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		delete(e.timers, t)
		if !e.closed {
			e.sched.Wake(t)
			e.startReady()
		}
	})
}

func (e *Engine) report(c *call, err error, again bool) {
	level, msg := slog.LevelWarn, "a handler failed; retrying its record"
	switch {
	case c.ctx.Err() != nil:
		level, msg = slog.LevelDebug, "a handler failed after its range was lost"
	case !again:
		msg = "a handler failed; the next owner of the range will retry"
	}
	e.cfg.Log.LogAttrs(c.ctx, level, msg, c.attrs(err)...)
}

func (c *call) attrs(err error) []slog.Attr {
	i := c.info()
	return []slog.Attr{
		slog.String("topic", i.Topic), slog.Int("partition", int(i.Partition)), slog.Int64("offset", i.Offset),
		slog.String("worker", i.Worker), slog.Int("attempt", i.Attempt), slog.Any("error", err),
	}
}
