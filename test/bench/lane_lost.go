package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
)

// lostHeadStarts are the times from the first record until members are added. They meet polls, heartbeats and commits in different
// phases, and are those of test/virtual.
var lostHeadStarts = []time.Duration{headStart, 9700 * time.Millisecond, 20500 * time.Millisecond, 28300 * time.Millisecond}

// loss is a backlog on which one member works, until 15 are added.
type loss struct {
	label, what string
	keys        keyLaw
	costOf      func(key int) time.Duration // may be nil
}

// costByKey is fixed for each key, and exponentially distributed over the keys.
func costByKey(key int) time.Duration {
	return min(time.Duration(rand.New(rand.NewPCG(uint64(key), 1)).ExpFloat64()*float64(drainCost)), 30*drainCost)
}

// laneLost measures the time that a growing group loses against the ideal, on lanes and on a real partition for each member.
func laneLost(ctx context.Context, r *laneRig) error {
	losses, goal := []loss{
		{"even", "even keys", evenKeys, nil},
		{"zipf", "Zipf keys", zipfKeys, nil},
		{"by-key", "handler times that vary by key", evenKeys, costByKey},
	}, 0.5
	if r.library == franz { // its first lanes wait for MetadataMinAge
		losses, goal = losses[:1], 0.7
	}
	tables := make([]table, len(losses))
	err := atOnce(losses, func(i int, l loss) error {
		var mean [2]float64
		phases := lostHeadStarts[:r.rounds(len(lostHeadStarts))]
		for phase, after := range phases {
			label := fmt.Sprint(l.label, "-", phase)
			err := atOnce([]*trial{r.lanes(label, 1), r.control(label, drainMembers)}, func(side int, t *trial) error {
				lost, err := l.run(ctx, r.env, t, after)
				mean[side] += lost.Seconds() / float64(len(phases))
				return err
			})
			if err != nil {
				return err
			}
		}
		tables[i].add(timeRow(fmt.Sprintf("lanes, %s: 1 to 16 members, %s, s lost against the ideal", r.library, l.what), mean[0], mean[1], goal))
		return nil
	})
	r.table.extend(tables...)
	return err
}

// run returns the time beyond the ideal, in which all members would share the remaining work evenly from their start.
func (l loss) run(ctx context.Context, e *env, t *trial, after time.Duration) (time.Duration, error) {
	t.costOf = l.costOf
	var from, end, work time.Duration
	err := t.run(ctx, e, func() error {
		if err := errors.Join(t.fill(e.few(drainRecords), l.keys.draw()), t.add(1, drainCost), t.await("the first record", t.begun)); err != nil {
			return err
		}
		lab.Pause(t.life, after)
		from = monotonic()
		return t.add(drainMembers-1, drainCost)
	})
	if err != nil {
		return 0, err
	}
	for _, c := range t.calls {
		end = max(end, c.end)
		work += max(0, c.end-max(from, c.begin))
	}
	lost := end - from - work/drainMembers
	e.say("%s: members added after %v, %.1f s lost", t.name, after, lost.Seconds())
	return lost, nil
}
