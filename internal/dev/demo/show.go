package demo

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// show is a demo under way.
type show struct {
	cfg    Config
	keys   *keys
	screen *screen
	host   *host
	log    *slog.Logger
	fail   context.CancelCauseFunc
	report Report

	// Of the topic of the plain consumer.
	plainTrace *trace
	plainFeed  *feed
	plainRuns  []run // the handler calls for its last backlog
	// Of the range group's topic.
	rangeTrace *trace
	handler    *simulatedHandler
	feed       *feed

	mu      sync.Mutex // guards the fields that the screen shows
	phase   string
	shown   *trace
	since   tally    // the tally of shown when it was first shown
	names   []string // the names of the range group's workers
	gone    map[string]string
	members map[string]*member

	cleanups []func()
}

// Run runs the demo of key ranges. An error means that it could not run to its end; failed checks are in the report.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	var s *show
	log, err := perform(ctx, cfg, func() bool { return s.report.OK() }, func(ctx context.Context, opened *show) error {
		s = opened
		defer s.draw(ctx)()
		return s.phases(ctx)
	})
	if err != nil {
		return nil, err
	}
	s.report.Log = log
	s.screen.print(s.report.String())
	return &s.report, nil
}

// perform runs the phases of a demo beside a daemon. It keeps the daemon's log, and returns its path, unless they end well and ok holds.
func perform(ctx context.Context, cfg Config, ok func() bool, phases func(context.Context, *show) error) (log string, err error) {
	if err := cfg.check(); err != nil {
		return "", err
	}
	table, err := readKeys(planesTable)
	if err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp(cfg.Dir, "coordinatord-demo-")
	if err != nil {
		return "", fmt.Errorf("cannot create the demo's directory: %w", err)
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	limit := time.AfterFunc(cfg.Sizes.Limit, func() {
		fail(fmt.Errorf("the demo did not finish within %v; the machine may be too busy", cfg.Sizes.Limit))
	})
	defer limit.Stop()
	began := time.Now()
	s := &show{
		cfg: cfg, keys: table, screen: newScreen(cfg.Out, cfg.Terminal), fail: fail, gone: map[string]string{}, members: map[string]*member{},
		plainTrace: newTrace(began), rangeTrace: newTrace(began), report: Report{workers: cfg.Workers, session: cfg.Sizes.Session},
	}
	if err = s.open(ctx, dir); err == nil {
		top, part := s.keys.top()
		s.screen.say("a topic of one partition; its %d keys are tail numbers of planes, as often as they flew: the most frequent (%s) is %.2f %% of the records",
			len(s.keys.names), top, part*100)
		err = phases(ctx, s)
	}
	cause := context.Cause(ctx) // before everything is ended
	s.end()
	switch {
	case err == nil || cause == nil:
	case errors.Is(cause, context.Canceled):
		err = errors.New("the demo was interrupted")
	default:
		err = cause
	}
	if err != nil || !ok() {
		log = filepath.Join(dir, "log")
	} else if e := os.RemoveAll(dir); e != nil {
		err = fmt.Errorf("cannot remove the demo's directory: %w", e)
	}
	if err != nil {
		return "", fmt.Errorf("%w (the log is in %s)", err, log)
	}
	return log, nil
}

// end runs the cleanups in reverse order.
func (s *show) end() {
	for _, f := range slices.Backward(s.cleanups) {
		f()
	}
	s.cleanups = nil
}

func (s *show) cleanup(f func()) { s.cleanups = append(s.cleanups, f) }

func (s *show) open(ctx context.Context, dir string) error {
	file, err := os.OpenFile(filepath.Join(dir, "log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return fmt.Errorf("cannot write the log: %w", err)
	}
	s.cleanup(func() { _ = file.Close() })
	s.log = slog.New(slog.NewJSONHandler(file, nil))
	core := zapcore.NewCore(zapcore.NewJSONEncoder(zap.NewProductionEncoderConfig()), zapcore.Lock(zapcore.AddSync(file)), zapcore.InfoLevel)
	s.host, err = startHost(ctx, filepath.Join(dir, "data"), s.cfg.Sizes.Session, zap.New(core))
	if err != nil {
		return err
	}
	s.cleanup(s.host.stop)
	go func() {
		<-s.host.ended
		s.fail(errors.Join(errors.New("the daemon has ended"), s.host.err))
	}()
	return nil
}

func (s *show) phases(ctx context.Context) error {
	for _, phase := range []func(context.Context) error{s.plainAlone, s.together, s.faults} {
		if err := phase(ctx); err != nil {
			return err
		}
	}
	return nil
}

// enter begins a new phase on the screen.
func (s *show) enter(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	s.mu.Lock()
	s.phase = text
	s.mu.Unlock()
	s.screen.say("%s", text)
}

// watch puts a topic's trace on the screen.
func (s *show) watch(t *trace) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shown, s.since = t, t.tally()
}

// draw shows a frame now and then until it is stopped.
func (s *show) draw(ctx context.Context) (stop func()) {
	quit, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		tick := time.NewTicker(s.screen.every())
		defer tick.Stop()
		var before tally
		var of *trace
		for {
			select {
			case <-quit:
				return
			case <-tick.C:
			}
			shared, _ := s.host.describe(ctx) // after an error, the rest is still shown
			s.mu.Lock()
			f := &frame{phase: s.phase}
			if s.shown == s.rangeTrace {
				f.shared = shared
				f.workers = slices.Clone(s.names)
				f.gone = maps.Clone(s.gone)
			}
			if s.shown != of {
				of, before = s.shown, s.since
			}
			s.mu.Unlock()
			if of == nil {
				continue // nothing has begun
			}
			f.now, f.before = of.tally(), before
			before = f.now
			s.screen.show(f)
		}
	}()
	return func() {
		close(quit)
		<-ended
	}
}

// stepTimeout bounds each wait for an expected event.
const stepTimeout = 40 * time.Second

// await waits for a condition on the trace, which is evaluated with the trace's lock held.
func (s *show) await(ctx context.Context, t *trace, what string, condition func() bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, stepTimeout, fmt.Errorf("timed out after %v waiting until %s", stepTimeout, what))
	defer cancel()
	return t.await(ctx, condition)
}

// poll evaluates a condition periodically until it holds.
func (s *show) poll(ctx context.Context, what string, condition func(context.Context) bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, stepTimeout, fmt.Errorf("timed out after %v waiting until %s", stepTimeout, what))
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for !condition(ctx) {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick.C:
		}
	}
	return nil
}

// watchFor lets the demo run for d.
func watchFor(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-timer.C:
		return nil
	}
}
