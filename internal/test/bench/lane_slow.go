package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/internal/test/lab"
)

const (
	slowKey     = "key-0"
	slowCost    = 2 * time.Second // for each record of slowKey
	slowKeys    = 200
	slowMembers = 4
	lateAfter   = 2 * time.Second
	onTimeGoal  = 0.95 // of the other keys
	recoverGoal = 30 * time.Second
)

// laneSlowKey measures how long a slow key delays many others, on lanes and on Kafka with a partition for each member.
func laneSlowKey(ctx context.Context, e *env) error {
	d, err := laneDaemon(ctx, e)
	if err != nil {
		return err
	}
	defer d.Kill()
	sides, err := laneSides(ctx, e, d, slowMembers)
	if err != nil {
		return err
	}
	watch := e.seconds(50)
	var results [2]slowKeyOutcome
	both, ctx := errgroup.WithContext(ctx)
	for i, side := range sides {
		both.Go(func() (err error) {
			results[i], err = watchSlowKey(ctx, e, side, watch)
			return err
		})
	}
	if err := both.Wait(); err != nil {
		return err
	}
	ours, theirs := results[0], results[1]
	e.table.add(row{
		what: "lanes: a slow key, until 95 % of the others are on time, s", ours: ours.String(), theirs: theirs.String(),
		target: fmt.Sprintf("<= %.0f", recoverGoal.Seconds()), holds: verdictIf(ours.onTime >= onTimeGoal && ours.after <= recoverGoal),
	})
	e.table.add(row{what: "  other keys on time at the end, %", ours: fmt.Sprintf("%.1f", 100*ours.onTime), theirs: fmt.Sprintf("%.1f", 100*theirs.onTime)})
	e.table.note("slow key: %d keys with a record a second each, %d members; one key takes %v for a record. A key is on time while its oldest unprocessed record is younger than %v. The figure is the last moment of %v at which too few were. On Kafka the topic has %d partitions.",
		slowKeys, slowMembers, slowCost, lateAfter, watch, slowMembers)
	return nil
}

// slowKeyOutcome is the outcome of a slow key for the other keys.
type slowKeyOutcome struct {
	after  time.Duration // from the first slow record until the last moment at which too few were on time
	onTime float64       // their share at the end
}

func (r slowKeyOutcome) String() string {
	if r.onTime < onTimeGoal {
		return "never"
	}
	return fmt.Sprintf("%.1f", r.after.Seconds())
}

func watchSlowKey(ctx context.Context, e *env, side laneSide, watch time.Duration) (r slowKeyOutcome, err error) {
	delays := keyDelays{waiting: map[string][]time.Time{}, next: map[string]int64{}}
	g := newPlainGroup(ctx, side.addr, side.topic, func(ctx context.Context, _ int, r *kgo.Record) error {
		if string(r.Key) == slowKey {
			lab.Pause(ctx, slowCost)
		}
		delays.processed(string(r.Key), r.Offset)
		return nil
	})
	defer func() { err = errors.Join(err, g.close()) }()
	if err := g.add(slowMembers); err != nil {
		return r, err
	}
	if err := g.settle(ctx); err != nil {
		return r, err
	}
	g.running.Go(func() { g.end(produceSteadily(g.life, e.kafka, side.topic, slowKeys, delays.sent)) })
	for begin := time.Now(); time.Since(begin) < watch; {
		if err := pause(g.life); err != nil {
			return r, err
		}
		if r.onTime = delays.onTime(); r.onTime < onTimeGoal {
			r.after = time.Since(begin)
		}
	}
	return r, nil
}

// keyDelays knows the unprocessed records of each key.
type keyDelays struct {
	mu      sync.Mutex
	waiting map[string][]time.Time // when they were sent
	next    map[string]int64       // lower offsets are repeats
}

func (d *keyDelays) sent(key string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.waiting[key] = append(d.waiting[key], time.Now())
}

func (d *keyDelays) processed(key string, offset int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if offset >= d.next[key] {
		d.next[key], d.waiting[key] = offset+1, d.waiting[key][1:]
	}
}

// onTime returns the share of the keys other than slowKey that are not late.
func (d *keyDelays) onTime() float64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	late := 0
	for key, times := range d.waiting {
		if key != slowKey && len(times) > 0 && time.Since(times[0]) >= lateAfter {
			late++
		}
	}
	return 1 - float64(late)/(slowKeys-1)
}
