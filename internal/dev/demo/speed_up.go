package demo

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// plainAlone measures a plain consumer on a backlog, with nothing beside it.
func (s *show) plainAlone(ctx context.Context) error {
	t := s.plainTrace
	s.watch(t)
	f, err := newFeed(s.host.bootstrap, plainTopic, t, s.keys, s.cfg.Seed)
	if err != nil {
		return err
	}
	s.plainFeed = f
	s.cleanup(f.close)
	s.enter("a plain consumer works alone on a backlog of %d records, %v each", s.cfg.Sizes.Plain, s.cfg.Handler)
	finish, err := s.plainBacklog(ctx, s.cfg.Sizes.Plain)
	if err != nil {
		return err
	}
	s.report.alone, err = finish(ctx)
	if err != nil {
		return err
	}
	s.screen.say("the plain consumer: %.1f records/s", s.report.alone.perSecond())
	return nil
}

// plainBacklog produces n more records and starts a plain consumer. finish waits until they are processed and the consumer has left,
// and returns its speed.
func (s *show) plainBacklog(ctx context.Context, n int) (finish func(context.Context) (speed, error), err error) {
	t := s.plainTrace
	if err := s.plainFeed.backlog(ctx, n); err != nil {
		return nil, err
	}
	_, before, _ := t.snapshot()
	p, err := startPlain(ctx, plainWorker, s.host.bootstrap, plainGroup, plainTopic, s.cfg.Sizes.Session, newSimulatedHandler(t, s.cfg.Handler), s.fail)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) (speed, error) {
		err := s.await(ctx, t, "the plain consumer has processed its backlog", func() bool { return t.handled == len(t.records) })
		if err != nil {
			return speed{}, err
		}
		if err := p.leave(); err != nil {
			return speed{}, err
		}
		records, runs, mishaps := t.snapshot()
		s.report.plainVerdict = verdictOf(records, runs, mishaps)
		s.plainRuns = runs[len(before):]
		return speedOf(s.plainRuns, []string{plainWorker}), nil
	}, nil
}

// together measures the workers on a backlog. At the same time the plain consumer gets as many records as each worker, so that other
// load on the machine slows all of them alike.
func (s *show) together(ctx context.Context) error {
	t := s.rangeTrace
	s.watch(t)
	s.handler = newSimulatedHandler(t, s.cfg.Handler)
	f, err := newFeed(s.host.bootstrap, topic, t, s.keys, s.cfg.Seed)
	if err != nil {
		return err
	}
	s.feed = f
	s.cleanup(f.close)
	s.cleanup(s.stopMembers)
	s.enter("%d workers join, each a member of its own with one record at a time", s.cfg.Workers)
	for i := range s.cfg.Workers {
		if err := s.start(fmt.Sprintf("w%d", i)); err != nil {
			return err
		}
	}
	if err := s.awaitStable(ctx, s.workers()); err != nil {
		return err
	}
	each := s.cfg.Sizes.Backlog
	n := s.cfg.Workers * each
	s.enter("%d workers share a backlog of %d records; beside them the plain consumer has one of %d", s.cfg.Workers, n, each)
	finish, err := s.plainBacklog(ctx, each)
	if err != nil {
		return err
	}
	if err := f.backlog(ctx, n); err != nil {
		return err
	}
	if err := s.await(ctx, t, "the workers have processed their backlog", func() bool { return t.handled == n }); err != nil {
		return err
	}
	beside, err := finish(ctx)
	if err != nil {
		return err
	}
	_, runs, _ := t.snapshot()
	s.report.ranged = speedOf(runs, s.workers())
	s.report.beside = beside.within(s.plainRuns, s.report.ranged)
	s.screen.say("%d workers: %.1f records/s while all have work; the plain consumer beside them %.1f: %.2f times as fast", s.cfg.Workers,
		s.report.ranged.perSecond(), s.report.beside.perSecond(), s.report.speedUp())
	return nil
}

// start lets one more worker join.
func (s *show) start(name string) error {
	m, err := startMember(name, s.host.bootstrap, s.cfg.Sizes.Session, s.handler, s.log, s.fail)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.members[name] = m
	s.names = append(s.names, name)
	return nil
}

// stopMembers ends all that are left.
func (s *show) stopMembers() {
	for _, m := range s.members {
		m.cancel()
	}
	for _, m := range s.members {
		<-m.ended
	}
}

// workers returns the names of the running workers.
func (s *show) workers() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []string
	for _, name := range s.names {
		if s.members[name] != nil && s.gone[name] == "" {
			out = append(out, name)
		}
	}
	return out
}

// stableFor is how long the ranges must stay unchanged to count as stable.
const stableFor = 5 * heartbeat

// awaitStable waits until each of the workers owns a range and no range moves.
func (s *show) awaitStable(ctx context.Context, workers []string) error {
	var last []httpapi.Range
	var since time.Time
	return s.poll(ctx, "each worker has its part of the keys", func(ctx context.Context) bool {
		shared, err := s.host.describe(ctx)
		if err != nil || shared == nil || len(shared.Partitions) != 1 {
			since = time.Time{}
			return false
		}
		ranges := shared.Partitions[0].Ranges
		has := map[string]bool{}
		for _, r := range ranges {
			has[r.Worker] = true
			if r.State != "owned" {
				since = time.Time{}
				return false
			}
		}
		for _, name := range workers {
			if !has[name] {
				since = time.Time{}
				return false
			}
		}
		same := slices.EqualFunc(ranges, last, func(a, b httpapi.Range) bool { return a.Lo == b.Lo && a.Hi == b.Hi && a.Lease == b.Lease })
		last = ranges
		if !same || since.IsZero() {
			since = time.Now()
			return false
		}
		return time.Since(since) >= stableFor
	})
}
