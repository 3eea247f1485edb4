package demo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// laneShow is the demo of lanes under way.
type laneShow struct {
	*show
	consumers []*plain
	running   atomic.Int32 // len(consumers), for the screen
	result    LaneReport
}

// RunLanes runs the demo of lanes: plain consumers of one partition are doubled up to cfg.Workers, and then all but one leave. Of
// cfg.Sizes it uses Moved, Session and Limit. An error means that it could not run to its end; failed checks are in the report.
func RunLanes(ctx context.Context, cfg Config) (*LaneReport, error) {
	s := &laneShow{}
	log, err := perform(ctx, cfg, s.result.OK, func(ctx context.Context, base *show) error {
		s.show = base
		return s.phases(ctx)
	})
	if err != nil {
		return nil, err
	}
	s.result.Log = log
	s.screen.print(s.result.String())
	return &s.result, nil
}

func (s *laneShow) phases(ctx context.Context) (err error) {
	s.feed, err = newFeed(s.host.bootstrap, topic, s.rangeTrace, s.keys, s.cfg.Seed)
	if err != nil {
		return err
	}
	s.cleanup(s.feed.close)
	s.handler = newSimulatedHandler(s.rangeTrace, s.cfg.Handler)
	s.cleanup(func() { _ = s.keep(0) }) // consumers are left only after an error
	s.screen.say("plain franz-go consumers, %v for each record, one record at a time", s.cfg.Handler)
	defer s.plot(ctx)()

	if err := s.scaleTo(ctx, 1); err != nil {
		return err
	}
	s.screen.say("$ coordinatord lanes enable %s", group)
	if err := s.host.enableLanes(ctx); err != nil {
		return err
	}
	for n := 1; n < s.cfg.Workers; {
		n = min(2*n, s.cfg.Workers)
		if err := s.scaleTo(ctx, n); err != nil {
			return err
		}
	}
	if err := s.scaleBack(ctx); err != nil {
		return err
	}
	s.result.verdict = verdictOf(s.rangeTrace.snapshot())
	s.result.committed, err = s.host.committed(ctx)
	return err
}

// scaleTo starts consumers until there are n, and measures them once all have work.
func (s *laneShow) scaleTo(ctx context.Context, n int) error {
	if err := s.topUp(ctx, n); err != nil {
		return err
	}
	s.screen.say("scaling to %s", consumers(n))
	began := time.Now()
	for len(s.consumers) < n {
		name := fmt.Sprintf("c%d", len(s.consumers)+1)
		// By default franz-go refreshes its metadata, and so finds new lanes, at most every five seconds.
		p, err := startPlain(ctx, name, s.host.bootstrap, group, topic, s.cfg.Sizes.Session, s.handler, s.fail,
			kgo.MetadataMinAge(2*heartbeat), kgo.Balancers(kgo.CooperativeStickyBalancer()))
		if err != nil {
			return err
		}
		s.consumers = append(s.consumers, p)
		s.running.Add(1)
	}
	if err := s.awaitWork(ctx); err != nil {
		return err
	}
	step := laneStep{consumers: n, working: time.Since(began)}
	if err := s.topUp(ctx, n); err != nil {
		return err
	}
	if err := watchFor(ctx, s.cfg.Sizes.Moved/4); err != nil { // for the last lanes to change hands
		return err
	}
	from := s.rangeTrace.tally()
	if err := watchFor(ctx, s.cfg.Sizes.Moved); err != nil {
		return err
	}
	to := s.rangeTrace.tally()
	step.perSecond = rate(to.handled-from.handled, to.at-from.at)
	s.result.steps = append(s.result.steps, step)
	return nil
}

// awaitWork waits until each consumer has processed a record. It keeps up the backlog, which the others would finish before the split.
func (s *laneShow) awaitWork(ctx context.Context) error {
	var writeErr error
	err := s.poll(ctx, "each consumer has work", func(ctx context.Context) bool {
		writeErr = s.topUp(ctx, len(s.consumers))
		return writeErr != nil || !slices.ContainsFunc(s.consumers, func(p *plain) bool { return s.rangeTrace.finishedBy(p.name) == 0 })
	})
	return errors.Join(err, writeErr)
}

// topUp writes a backlog that keeps n consumers busy for twice the time of a measurement: their shares are not quite even.
func (s *laneShow) topUp(ctx context.Context, n int) error {
	return s.feed.backlog(ctx, n*int(2*s.cfg.Sizes.Moved/s.cfg.Handler)-s.rangeTrace.lag())
}

// scaleBack stops all consumers but one while records keep coming, and waits for the merge.
func (s *laneShow) scaleBack(ctx context.Context) error {
	t := s.rangeTrace
	done := func() bool { return t.handled == len(t.records) }
	s.screen.say("no more records are written; the consumers finish the backlog")
	if err := s.await(ctx, t, "the backlog is processed", done); err != nil {
		return err
	}
	s.screen.say("a light load; all consumers but one leave")
	stop := s.feed.steady(0.3/s.cfg.Handler.Seconds(), 20*s.cfg.Handler) // lanes with a backlog would not merge
	s.cleanup(func() { _ = stop(ctx) })
	began := time.Now()
	if err := s.keep(1); err != nil {
		return err
	}
	err := s.poll(ctx, "the partition is whole", func(ctx context.Context) bool {
		g, err := s.host.group(ctx)
		return err == nil && lanesOf(&g) == 0 && len(g.Members) == 1 && len(g.Members[0].Assignment) > 0
	})
	if err != nil {
		return err
	}
	s.result.merged = time.Since(began)
	s.screen.say("the lanes are merged: the consumer reads the whole partition again")
	if err := errors.Join(watchFor(ctx, s.cfg.Sizes.Moved/2), stop(ctx)); err != nil {
		return err
	}
	if err := s.await(ctx, t, "all records are processed", done); err != nil {
		return err
	}
	return s.keep(0)
}

// keep lets all consumers leave but the first n.
func (s *laneShow) keep(n int) (err error) {
	leaving := s.consumers[n:]
	s.consumers = s.consumers[:n]
	errs := make(chan error)
	for _, p := range leaving {
		go func() { errs <- p.leave() }()
	}
	for range leaving {
		err = errors.Join(err, <-errs)
		s.running.Add(-1)
	}
	return err
}

// barWidth is the length of the bar of all consumers at full speed.
const barWidth = 32

// plot prints the throughput once a second until it is stopped.
func (s *laneShow) plot(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		full := float64(s.cfg.Workers) / s.cfg.Handler.Seconds()
		for before := s.rangeTrace.tally(); watchFor(ctx, time.Second) == nil; {
			now := s.rangeTrace.tally()
			perSecond := rate(now.handled-before.handled, now.at-before.at)
			before = now
			g, _ := s.host.group(ctx) // after an error, the rest is still shown
			s.screen.say("  consumers %2d  lanes %3d %5.0f/s %s", s.running.Load(), lanesOf(&g), perSecond,
				strings.Repeat("█", int(min(1, perSecond/full)*barWidth+0.5)))
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}

func lanesOf(g *httpapi.Group) int {
	if g.Lanes == nil {
		return 0
	}
	return g.Lanes.Lanes
}

func consumers(n int) string {
	if n == 1 {
		return "1 consumer"
	}
	return fmt.Sprintf("%d consumers", n)
}
