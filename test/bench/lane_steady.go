package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

const (
	catchUpRuns    = 10
	catchUpMembers = 3
	catchUpCost    = 50 * time.Millisecond
	catchUpRate    = 51 // records a second: 85 % of the members' capacity
	catchUpBacklog = 600
	// catchUpHold is how long all records must have been on time at the end of a run.
	catchUpHold = 10 * time.Second
)

// laneCatchUp counts the groups that work off a backlog with little spare capacity, on lanes and with a real partition for each member.
func laneCatchUp(ctx context.Context, r *laneRig) error {
	var trials []*trial
	for run := range catchUpRuns {
		trials = append(trials, r.lanes(fmt.Sprint(run), 1), r.control(fmt.Sprint(run), catchUpMembers))
	}
	span := r.seconds(180)
	after := make([]time.Duration, len(trials))
	err := atOnce(trials, func(i int, t *trial) error {
		run := i / 2
		keys := inTurn(100*run, 20*(1+run/2)) // two runs each with 20, 40, … 100 keys
		var from time.Duration
		err := t.run(ctx, r.env, func() error {
			if err := errors.Join(t.fill(r.few(catchUpBacklog), keys), t.add(catchUpMembers, catchUpCost)); err != nil {
				return err
			}
			from = monotonic()
			return t.feed(catchUpRate, span, keys)
		})
		after[i] = t.recovery(from, span, 1)
		return err
	})
	if err != nil {
		return err
	}
	var caughtUp [2]int
	var times [2][]string
	for i, d := range after {
		if d <= span-catchUpHold {
			caughtUp[i%2]++
		}
		times[i%2] = append(times[i%2], recoveryText(d, span))
	}
	r.table.add(row{
		what: fmt.Sprintf("lanes, %s: 3 members at 85 %% catch up, runs", r.library), ours: fmt.Sprint(caughtUp[0]), theirs: fmt.Sprint(caughtUp[1]),
		target: fmt.Sprint("all ", catchUpRuns), holds: verdictIf(caughtUp[0] == catchUpRuns),
	})
	r.table.note("%s has caught up after these seconds: %s; on Kafka: %s.", r.library, strings.Join(times[0], " "), strings.Join(times[1], " "))
	return nil
}

const (
	steadyRate = 185 // records a second: 70 % of the capacity of 8 members
	// A group has settled after steadyCalm seconds without a rebalance or a late record.
	steadyCalm        = 30
	steadySettleLimit = 4 * time.Minute
)

// steadyLoad is a group under a steady load of skewedKeys.
type steadyLoad struct {
	what                string
	partitions, members int
	place               func(key int) int32
}

// laneSteady requires that settled groups keep their generation for ten minutes.
func laneSteady(ctx context.Context, r *laneRig) error {
	halfInOne := func(key int) int32 {
		if key%2 == 0 {
			return 0
		}
		return int32(1 + key%(hotPartitions-1))
	}
	loads := []steadyLoad{{"8 members on 1 partition", 1, 8, nil}, {"1 of 12 partitions hot", hotPartitions, hotPartitions, halfInOne}}
	tables := make([]table, len(loads))
	err := atOnce(loads, func(i int, l steadyLoad) error { return l.measure(ctx, r, &tables[i]) })
	r.table.extend(tables...)
	return err
}

func (l steadyLoad) measure(ctx context.Context, r *laneRig, out *table) error {
	t := r.lanes(fmt.Sprint(l.partitions), l.partitions)
	t.place = l.place
	keys, span := skewedKeys.draw(), r.seconds(600)
	var from time.Duration
	var before, after int32
	err := t.run(ctx, r.env, func() (err error) {
		if err := errors.Join(t.add(l.members, drainCost), t.settle()); err != nil {
			return err
		}
		if before, err = r.settleUnderLoad(t, keys); err != nil {
			return err
		}
		from = monotonic()
		if err := t.feed(steadyRate, span, keys); err != nil {
			return err
		}
		after, err = r.generation(t)
		return err
	})
	if err != nil {
		return err
	}
	out.addCondition(fmt.Sprintf("lanes: steady Zipf keys, %s, new generations in %v", l.what, span), float64(after-before), 0)
	out.add(row{what: "  counted from second; records on time, %", ours: fmt.Sprintf("%.0f; %.1f", (from - t.records[0].sent).Seconds(), 100*t.onTime(from, from+span))})
	return nil
}

// settleUnderLoad feeds the group until it has settled, and returns its generation.
func (r *laneRig) settleUnderLoad(t *trial, keys func() int) (generation int32, err error) {
	begin := time.Now()
	for disturbed := begin; time.Since(disturbed) < r.seconds(steadyCalm); {
		if time.Since(begin) > steadySettleLimit {
			return 0, fmt.Errorf("the group has not settled within %v: it has generation %d, and is %v late", steadySettleLimit, generation, t.delay())
		}
		if err := t.feed(steadyRate, time.Second, keys); err != nil {
			return 0, err
		}
		now, err := r.generation(t)
		if err != nil {
			return 0, err
		}
		if now != generation || t.delay() >= lateAfter {
			disturbed = time.Now()
		}
		generation = now
	}
	return generation, nil
}

func (r *laneRig) generation(t *trial) (int32, error) {
	status, body, err := r.server.Get(t.life, "/v1/groups/"+t.name)
	if err != nil {
		return 0, err
	}
	if status != http.StatusOK {
		return 0, fmt.Errorf("describe the group: status %d: %s", status, body)
	}
	var g httpapi.Group
	err = json.Unmarshal(body, &g)
	return g.Generation, err
}
