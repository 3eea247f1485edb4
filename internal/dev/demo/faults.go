package demo

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/worker"
)

// faults injects each fault under a steady feed, and then checks the whole trace.
func (s *show) faults(ctx context.Context) error {
	s.watch(s.rangeTrace)
	// On a busy machine there may have been no time at which all workers had records.
	each := max(s.report.ranged.perSecond(), s.report.ranged.overallPerSecond()) / float64(s.cfg.Workers)
	perSecond := load * each * float64(s.cfg.Workers-1)
	stop := s.feed.steady(perSecond, 5*time.Second)
	s.cleanup(func() { _ = stop(context.Background()) })
	s.enter("a steady feed of %.0f records/s", perSecond)
	for _, fault := range []func(context.Context) error{s.hanging, s.adding, s.killing, s.plainBeside} {
		if err := fault(ctx); err != nil {
			return err
		}
	}
	if err := stop(ctx); err != nil {
		return err
	}
	s.enter("the feed has ended; the remaining records are processed, and the workers leave")
	t := s.rangeTrace
	if err := s.await(ctx, t, "all is processed", func() bool { return t.handled == len(t.records) }); err != nil {
		return err
	}
	ended := func(ctx context.Context) bool {
		shared, err := s.host.describe(ctx)
		return err == nil && shared != nil && len(shared.Partitions) == 1 && shared.Partitions[0].LowWatermark == int64(t.tally().written)
	}
	if err := s.poll(ctx, "all is committed", ended); err != nil {
		return err
	}
	for _, name := range s.workers() {
		s.members[name].cancel()
	}
	for _, name := range s.workers() {
		if err := s.members[name].leave(); err != nil {
			return fmt.Errorf("the worker %s did not leave cleanly: %w", name, err)
		}
	}
	var err error
	s.report.committed, err = s.host.committed(ctx)
	if err != nil {
		return err
	}
	s.report.verdict = verdictOf(t.snapshot())
	return nil
}

// others picks the keys that do not hang.
func others(hanging string) func(string) bool { return func(key string) bool { return key != hanging } }

// hanging makes the most frequent key hang, and measures the delay of the other keys.
func (s *show) hanging(ctx context.Context) error {
	t := s.rangeTrace
	key, _ := s.keys.top()
	from := t.now()
	if err := watchFor(ctx, s.cfg.Sizes.Calm); err != nil {
		return err
	}
	records, runs, _ := t.snapshot()
	before := delaysOf(records, runs, from, t.now()-time.Second, others(key))
	s.report.calm = before.worst()

	release := s.handler.hang(key)
	defer release()
	first, sent := len(runs), t.now()
	s.feed.send(key)
	var at time.Duration
	hangs := func() bool {
		for _, r := range t.runs[first:] {
			if r.key == key && r.end.seq == 0 {
				at = r.begin.at
				return true
			}
		}
		return false
	}
	if err := s.await(ctx, t, "the key hangs", hangs); err != nil {
		return err
	}
	s.enter("the handler of one key (%s) hangs for %v", key, s.cfg.Sizes.Hang)
	if err := watchFor(ctx, s.cfg.Sizes.Hang); err != nil {
		return err
	}
	release()
	until := t.now()
	s.enter("the key %s goes on", key)
	if err := s.await(ctx, t, "the records that waited for the key are processed", func() bool { return t.processedUpTo(until, key) }); err != nil {
		return err
	}
	if err := watchFor(ctx, s.cfg.Sizes.Moved/2); err != nil {
		return err
	}
	records, runs, _ = t.snapshot()
	// Those that were sent just before had to wait too.
	s.report.hung = delaysOf(records, runs, at-time.Second, t.now()-time.Second, others(key)).worst()
	s.report.hangingKey = delaysOf(records, runs, sent, until, func(k string) bool { return k == key }).worst()
	s.screen.say("the worst delay of all other keys: %s without the hanging key, %s with it; of the key itself %s",
		millis(s.report.calm), millis(s.report.hung), millis(s.report.hangingKey))
	return nil
}

// adding lets one more worker join.
func (s *show) adding(ctx context.Context) error {
	t := s.rangeTrace
	name := fmt.Sprintf("w%d", s.cfg.Workers)
	s.enter("a worker is added: %s", name)
	from := t.now()
	if err := s.start(name); err != nil {
		return err
	}
	if err := s.await(ctx, t, "the new worker processes a record", func() bool { return t.finished[name] > 0 }); err != nil {
		return err
	}
	s.report.added = t.now() - from
	s.screen.say("%s processes its first record %s after it was started", name, millis(s.report.added))
	return watchFor(ctx, s.cfg.Sizes.Moved)
}

// killing kills a worker. The group notices when its session expires.
func (s *show) killing(ctx context.Context) error {
	t := s.rangeTrace
	victim := s.members[s.workers()[1]]
	name := victim.name
	// A slow commit must not make a duplicate look unexplained, so the kill waits until the earlier records are committed.
	committedBy, written := t.now(), int64(t.tally().written)
	// The worker may be handing all its ranges to the new worker.
	if err := s.poll(ctx, name+" owns a range, and the earlier records are committed", func(ctx context.Context) bool {
		shared, err := s.host.describe(ctx)
		return err == nil && shared != nil && shared.Partitions[0].LowWatermark >= written && slices.ContainsFunc(shared.Partitions[0].Ranges, func(r httpapi.Range) bool {
			return r.Worker == name && r.State == "owned"
		})
	}); err != nil {
		return err
	}
	s.enter("the worker %s is killed: it neither releases its ranges nor leaves", name)
	at, had := victim.kill(committedBy)
	s.mu.Lock()
	s.gone[name] = "killed"
	s.mu.Unlock()
	its := func(key string) bool { return holds(had, key) }
	gone := func(ctx context.Context) bool {
		shared, err := s.host.describe(ctx)
		if err != nil || shared == nil {
			return false
		}
		for _, p := range shared.Partitions {
			for _, r := range p.Ranges {
				if r.Worker == name || r.Worker == "" {
					return false
				}
			}
		}
		return true
	}
	if err := s.poll(ctx, "other workers own the killed worker's ranges", gone); err != nil {
		return err
	}
	until := t.now()
	if err := s.await(ctx, t, "the killed worker's records are processed", func() bool { return t.processedUpTo(until, "") }); err != nil {
		return err
	}
	records, runs, _ := t.snapshot()
	s.report.killed = delaysOf(records, runs, at.at, until, its).worst()
	s.screen.say("the keys of %s waited for at most %s; the session is %v", name, millis(s.report.killed), s.cfg.Sizes.Session)
	return watchFor(ctx, s.cfg.Sizes.Moved/2)
}

func holds(ranges []worker.RangeStatus, key string) bool {
	slot := keyrange.Slot([]byte(key), 0)
	for _, r := range ranges {
		if r.Lo <= slot && slot <= r.Hi {
			return true
		}
	}
	return false
}

// plainBeside lets a plain consumer join, which takes the partition from the workers, and leave.
func (s *show) plainBeside(ctx context.Context) error {
	t := s.rangeTrace
	s.enter("a plain consumer joins the same group: it gets the whole partition")
	s.mu.Lock()
	s.names = append(s.names, plainWorker)
	s.mu.Unlock()
	from := t.now()
	p, err := startPlain(ctx, plainWorker, s.host.bootstrap, group, topic, s.cfg.Sizes.Session, s.handler, s.fail)
	if err != nil {
		return err
	}
	if err := s.await(ctx, t, "the plain consumer processes a record", func() bool { return t.finished[plainWorker] > 0 }); err != nil {
		return err
	}
	s.screen.say("it processes its first record %s after it was started", millis(t.now()-from))
	if err := watchFor(ctx, s.cfg.Sizes.Moved); err != nil {
		return err
	}
	if err := p.leave(); err != nil {
		return err
	}
	s.mu.Lock()
	s.gone[plainWorker] = "left"
	s.mu.Unlock()
	s.enter("the plain consumer has left")
	left := t.now()
	workers := s.workers()
	back := func() bool {
		seen := map[string]bool{}
		for i := len(t.runs) - 1; i >= 0 && t.runs[i].begin.at > left; i-- {
			seen[t.runs[i].worker] = true
		}
		return len(seen) >= len(workers)
	}
	if err := s.await(ctx, t, "all workers process records again", back); err != nil {
		return err
	}
	y := t.tally()
	s.report.plainHandled = y.finished[plainWorker]
	s.screen.say("it has processed %d records; all %d workers are at work again %s after it left", s.report.plainHandled, len(workers), millis(t.now()-left))
	return watchFor(ctx, s.cfg.Sizes.Moved/2)
}

func millis(d time.Duration) string { return d.Round(time.Millisecond).String() }
