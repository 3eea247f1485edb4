// Package engine runs the handlers of a range member: it starts the records that the scheduler selects, retries failed ones, cancels
// the handlers of lost ranges, and calls the application's callbacks. It knows neither brokers nor the coordinator, so the test kit
// drives handlers with it as the real member does.
package engine

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

// WorkerConfig is a worker and how many records it runs at once.
type WorkerConfig struct {
	ID          string
	Concurrency int
}

// Config configures an Engine. Handler, Workers, Limits, Backoff and Log are required.
type Config struct {
	Handler func(context.Context, *kgo.Record) error
	Workers []WorkerConfig
	Limits  scheduler.Limits
	// Backoff returns how long to wait before attempt+1.
	Backoff func(attempt int) time.Duration
	// DeadLetter receives a record whose handler returned a permanent error. It is retried until it succeeds. Nil: the record is
	// skipped.
	DeadLetter func(context.Context, *kgo.Record, Info, error) error
	Log        *slog.Logger
	// Trace is called when a handler begins and when it ends.
	Trace      func(Run)
	OnAssigned func([]Range)
	// OnDraining holds the ranges back until it returns; its context ends when one of them is lost.
	OnDraining func(context.Context, []Range)
	OnLost     func([]Range)
	// Accept returns the copy of a produced record that is buffered, or why it is refused. Nil: handlers cannot produce.
	Accept func(*kgo.Record) (*kgo.Record, error)
	// Serial marks a plain member: leases and slots are not shown.
	Serial bool
}

// Engine runs handlers.
type Engine struct {
	cfg       Config
	startedAt time.Time
	ctx       context.Context // the parent context of all handlers
	cancel    context.CancelFunc

	// Settled is signalled when a range may be releasable or a batch is full.
	Settled chan struct{}
	// Dropped is signalled when ranges were dropped without the coordinator's knowledge, so that the member must rejoin.
	Dropped chan struct{}

	mu       sync.Mutex
	sched    *scheduler.Scheduler
	paused   bool
	closed   bool
	until    time.Time // no record starts after this time; zero: no bound
	waits    bool
	watchers []watcher
	timers   map[*scheduler.Task]*time.Timer
	drains   []*drainCall
	calls    []func()
	calling  bool
	handlers sync.WaitGroup
}

// New returns an engine that holds nothing.
func New(cfg Config) *Engine {
	ctx, cancel := context.WithCancel(context.Background())
	e := &Engine{
		cfg: cfg, startedAt: time.Now(), ctx: ctx, cancel: cancel, sched: scheduler.New(cfg.Limits), timers: map[*scheduler.Task]*time.Timer{},
		Settled: make(chan struct{}, 1), Dropped: make(chan struct{}, 1),
	}
	for _, w := range cfg.Workers {
		e.sched.AddWorker(w.ID, w.Concurrency)
	}
	return e
}

func (e *Engine) now() time.Duration { return time.Since(e.startedAt) }

// signal puts a token into the channel if there is none.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Pause stops new records from starting until [Engine.Resume]. Ranges are kept, and running handlers continue.
func (e *Engine) Pause() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.paused = true
}

// Resume ends a pause.
func (e *Engine) Resume() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.paused = false
	e.startReady()
}

// AliveUntil lets records start only until t, after which the member's session may have expired.
func (e *Engine) AliveUntil(t time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.until = t
	e.startReady()
}

// alive reports whether the member's leases are certainly still valid. It checks the wall clock too, because the monotonic clock stops
// while a machine is suspended.
func (e *Engine) alive() bool {
	if e.until.IsZero() {
		return true
	}
	now := time.Now()
	return now.Before(e.until) && now.Round(0).Before(e.until.Round(0))
}

// Running returns the number of handlers that have not returned.
func (e *Engine) Running() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.sched.Running()
}

// Close stops starting records, cancels all handlers and waits for them until ctx ends. It returns the number still running.
func (e *Engine) Close(ctx context.Context) int {
	e.mu.Lock()
	e.closed = true
	for t, timer := range e.timers {
		timer.Stop()
		delete(e.timers, t)
	}
	for _, d := range e.drains {
		d.cancel()
	}
	e.mu.Unlock()
	e.cancel()
	done := make(chan struct{})
	go func() {
		e.handlers.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
	return e.Running()
}
