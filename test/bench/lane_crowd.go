package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/test/lab"
)

const (
	// crowdCalm is the seconds without a rebalance after which a crowd has settled: more than a partition takes to cool.
	crowdCalm = 45
	// crowdPoll is the seconds between two looks at its groups.
	crowdPoll = 5
)

// laneCrowd is many members on one topic. Its first partition gets a backlog, and half of a light load.
type laneCrowd struct {
	what                        string
	partitions, groups, members int
	cost                        time.Duration
	backlog, perSecond          int     // records
	goal                        float64 // for the p99 of another group
}

var (
	manyMembersOnLanes = laneCrowd{what: "400 members on 300 partitions", partitions: 300, groups: 1, members: 400, cost: 100 * time.Millisecond, backlog: 6000, perSecond: 50, goal: 2}
	manyGroupsOnLanes  = laneCrowd{what: "100 groups of 3 on 2 partitions", partitions: 2, groups: 100, members: 3, cost: 200 * time.Millisecond, backlog: 400, perSecond: 2, goal: 3}
)

// measure compares the commits of another group with those at an idle daemon, from the crowd's first join until it has settled.
func (c laneCrowd) measure(ctx context.Context, e *env) (err error) {
	var daemons [2]*viewDaemon
	for i := range daemons {
		daemons[i], err = e.viewDaemon(ctx, allLanes, "--pprof")
		if err != nil {
			return err
		}
		defer daemons[i].close()
	}
	r := &laneRig{e, daemons[0].server, franz, franzClient}
	t := r.lanes("0", c.partitions)
	t.place = func(key int) int32 { return int32(key % 2 * (1 + key/2%(c.partitions-1))) }
	for i := 1; i < c.groups; i++ {
		t.others = append(t.others, r.lanes(fmt.Sprint(i), c.partitions))
	}
	return t.run(ctx, e, func() error {
		var running errgroup.Group
		busy, done := context.WithCancel(ctx)
		running.Go(func() error {
			defer done()
			return c.run(r, t, daemons[0])
		})
		took, err := commitInTurns(ctx, daemons, func() bool { return busy.Err() == nil })
		if err := errors.Join(err, running.Wait()); err != nil {
			return err
		}
		e.table.addCommitTimes(&took, 0.99, c.goal)
		return nil
	})
}

func (c laneCrowd) run(r *laneRig, t *trial, d *viewDaemon) error {
	var settled time.Duration
	var generations int32
	used, err := d.measure(t.life, func() (err error) {
		for _, g := range t.groups() {
			for range c.members {
				if err := g.add(1, c.cost); err != nil {
					return err
				}
				lab.Pause(t.life, 10*time.Millisecond)
			}
		}
		keys := skewedKeys.draw()
		if err := errors.Join(t.settle(), t.fill(r.few(c.backlog), func() int { return 2 * keys() })); err != nil {
			return err
		}
		settled, generations, err = c.settle(r, t, keys)
		return err
	})
	if err != nil {
		return err
	}
	r.table.add(row{what: fmt.Sprintf("lanes: %s, settled after a backlog, s", c.what), ours: fmt.Sprintf("%.0f", settled.Seconds())})
	r.table.add(row{
		what: "… generations of a group; the daemon's cores",
		ours: fmt.Sprintf("%.1f; %.2f", float64(generations)/float64(c.groups), used.cpu.Seconds()/used.took.Seconds()),
	})
	return nil
}

// settle feeds the groups until none has been late or rebalanced for crowdCalm. It returns the time before that, and their generations' sum.
func (c laneCrowd) settle(r *laneRig, t *trial, keys func() int) (took time.Duration, generations int32, err error) {
	for begin := time.Now(); time.Since(begin) < took+r.seconds(crowdCalm); {
		if took > steadySettleLimit {
			return 0, 0, fmt.Errorf("the groups have not settled within %v, after %d generations", steadySettleLimit, generations)
		}
		if err := t.feed(c.perSecond, r.seconds(crowdPoll), keys); err != nil {
			return 0, 0, err
		}
		var sum int32
		for _, g := range t.groups() {
			n, err := r.generation(g)
			if err != nil {
				return 0, 0, err
			}
			sum += n
		}
		if sum != generations || t.later(lateAfter) {
			took = time.Since(begin)
		}
		generations = sum
	}
	return took, generations, nil
}
