package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/test/lab"
)

const (
	joinMembers      = 8
	joinKeys         = 200
	defaultHeartbeat = 3 * time.Second // of franz-go
)

// laneJoin measures the time from a member's start to its first record, on lanes and on Kafka with a partition for each member.
func laneJoin(ctx context.Context, e *env) error {
	d, err := laneDaemon(ctx, e)
	if err != nil {
		return err
	}
	defer d.Kill()
	sides, err := laneSides(ctx, e, d, joinMembers)
	if err != nil {
		return err
	}
	var times [2]spread
	both, ctx := errgroup.WithContext(ctx)
	for i, side := range sides {
		both.Go(func() (err error) {
			times[i], err = joinTimes(ctx, e, side)
			return err
		})
	}
	if err := both.Wait(); err != nil {
		return err
	}
	e.say("joins on lanes: %.2f; on Kafka: %.2f", []float64(times[0]), []float64(times[1]))
	ratio := times[0].median() / times[1].median()
	e.table.add(row{
		what: "lanes: from a member's start to its first record, s", ours: times[0].String(), theirs: times[1].String(),
		ratio: fmt.Sprintf("%.2f", ratio), target: "<= 6", holds: verdictIf(times[0].median() <= 6), // franz-go's MetadataMinAge is 5 s
	})
	e.table.note("joins: members 2 to %d start one by one while %d records a second arrive; on Kafka the topic has %d partitions. The ratio is that of the medians.",
		joinMembers, joinKeys, joinMembers)
	return nil
}

// joinTimes returns the seconds until the first record for each member but the first.
func joinTimes(ctx context.Context, e *env, side laneSide) (times spread, err error) {
	var first [joinMembers]sync.Once
	arrived := make(chan time.Time, joinMembers)
	g := newPlainGroup(ctx, side.addr, side.topic, func(_ context.Context, member int, _ *kgo.Record) error {
		first[member].Do(func() { arrived <- time.Now() })
		return nil
	})
	defer func() { err = errors.Join(err, g.close()) }()
	g.running.Go(func() { g.end(produceSteadily(g.life, e.kafka, side.topic, joinKeys)) })
	dice := rand.New(rand.NewPCG(1, 2))
	for member := range joinMembers {
		begin := time.Now()
		if err := g.add(1); err != nil {
			return nil, err
		}
		select {
		case at := <-arrived:
			times = append(times, at.Sub(begin).Seconds())
		case <-g.life.Done():
			return nil, g.life.Err()
		case <-time.After(time.Minute):
			return nil, fmt.Errorf("member %d of %s has had no record for a minute", member, side.topic)
		}
		// The next join falls anywhere between two heartbeats.
		lab.Pause(ctx, time.Duration(dice.Int64N(int64(defaultHeartbeat))))
	}
	return times[1:], nil
}
