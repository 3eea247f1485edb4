package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
)

const (
	brokerDelay = 1200 * time.Millisecond
	tailMembers = 4
)

// tailSide is a group that reads at the end of a log.
type tailSide struct {
	what, topic string
	partitions  int
	view        bool
	group       *plainGroup

	mu       sync.Mutex
	from, to time.Time // only records that are written and delivered in between count
	seen     map[string]bool
	delays   load.Latencies
}

func (s *tailSide) handle(_ context.Context, _ int, r *kgo.Record) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := fmt.Sprint(string(r.Key), "@", r.Offset)
	if r.Timestamp.After(s.from) && time.Now().Before(s.to) && !s.seen[id] {
		s.seen[id] = true
		s.delays.Record(time.Since(r.Timestamp))
	}
	return nil
}

// slowBroker compares a view and lanes with real partitions, while each request of the daemon and of its clients reaches the broker late.
func slowBroker(ctx context.Context, e *env) error {
	sides := []*tailSide{
		{topic: "slow-real", partitions: tailMembers},
		{what: "view", topic: "slow-view", partitions: 1, view: true},
		{what: "lanes", topic: "slow-lanes", partitions: 1},
	}
	if err := e.readBesideSlowBroker(ctx, sides); err != nil {
		return err
	}
	basis := &sides[0].delays
	if basis.Count() == 0 {
		return errors.New("the real partitions have delivered no record")
	}
	for _, s := range sides[1:] {
		share := float64(s.delays.Count()) / float64(basis.Count())
		e.table.add(row{
			fmt.Sprintf("broker delayed by %v, %s: records delivered", brokerDelay, s.what), fmt.Sprint(s.delays.Count()),
			fmt.Sprint(basis.Count(), " (real partitions)"), fmt.Sprintf("%.2f", share), ">= 0.8 x", verdictIf(share >= 0.8),
		})
		for _, q := range []float64{0.5, 0.99} {
			ours, theirs := s.delays.Quantile(q).Seconds(), basis.Quantile(q).Seconds()
			e.table.add(row{
				fmt.Sprintf("… seconds late, p%.0f", 100*q), fmt.Sprintf("%.2f", ours), fmt.Sprintf("%.2f", theirs),
				fmt.Sprintf("%.2f", ours/theirs), "<= 3 x", verdictIf(share > 0 && ours <= 3*theirs),
			})
		}
	}
	return nil
}

func (e *env) readBesideSlowBroker(ctx context.Context, sides []*tailSide) (err error) {
	var delay atomic.Int64
	p, err := e.watchBroker(func() func(request) {
		return func(request) { time.Sleep(time.Duration(delay.Load())) }
	})
	if err != nil {
		return err
	}
	defer p.close()
	d, err := e.pumpedDaemon(ctx, "--lanes-groups=slow-lanes")
	if err != nil {
		return err
	}
	defer d.close()
	producing, stop := context.WithCancel(ctx)
	var producers errgroup.Group
	defer func() {
		stop()
		err = errors.Join(err, producers.Wait())
	}()
	for _, s := range sides {
		if err := e.topic(ctx, s.topic, s.partitions); err != nil {
			return err
		}
		b := workload{topic: s.topic}
		if s.view {
			if b, err = d.createView(ctx, &filledTopic{partitions: 1, name: s.topic}, tailMembers); err != nil {
				return err
			}
		}
		producers.Go(func() error { return produceSteadily(producing, e.kafka, s.topic, 200) })
		s.seen = map[string]bool{}
		s.group = newPlainGroup(ctx, d.Bootstrap, b.topic, s.handle)
		defer func() { err = errors.Join(err, s.group.close()) }()
		if err := s.group.add(tailMembers); err != nil {
			return err
		}
	}
	for _, s := range sides {
		if err := s.group.settle(ctx); err != nil {
			return err
		}
	}
	delay.Store(int64(brokerDelay))
	defer delay.Store(0)
	from, lasts := time.Now(), max(e.seconds(40), 5*brokerDelay)
	for _, s := range sides {
		s.mu.Lock()
		s.from, s.to = from, from.Add(lasts)
		s.mu.Unlock()
	}
	lab.Pause(ctx, lasts)
	return ctx.Err()
}
