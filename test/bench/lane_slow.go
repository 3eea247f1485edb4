package main

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"
)

const (
	slowCost = 2 * time.Second // for each record of the slow key
	slowKeys = 200             // all keys; each has a record a second
)

// slowTurns is a load in which one key after another is slow.
type slowTurns struct {
	members, turns int
	seconds        int // of a turn
	// In each turn this share of the records must be on time from the time goal on.
	share float64
	goal  time.Duration
}

var (
	oneSlowKey  = slowTurns{members: 4, turns: 1, seconds: 50, share: 0.95 * (slowKeys - 1) / slowKeys, goal: 30 * time.Second}
	sixSlowKeys = slowTurns{members: 6, turns: 6, seconds: 80, share: 0.9, goal: 50 * time.Second}
)

// measure runs the load on lanes, and on Kafka with a partition for each member.
func (s slowTurns) measure(ctx context.Context, r *laneRig) error {
	span := r.seconds(s.seconds)
	var times, shares [2][]string
	var worst [2]time.Duration
	err := atOnce([]*trial{r.lanes("turns", 1), r.control("turns", s.members)}, func(side int, t *trial) error {
		starts, err := s.run(ctx, r.env, t, span)
		for _, from := range starts {
			// The last records of a turn are on time only because the key has become fast.
			judged := span - lateAfter
			after := t.recovery(from, judged, s.share)
			worst[side] = max(worst[side], after)
			times[side] = append(times[side], recoveryText(after, judged))
			shares[side] = append(shares[side], fmt.Sprintf("%.0f", 100*t.onTime(from+s.goal, from+judged)))
		}
		return err
	})
	if err != nil {
		return err
	}
	r.table.add(row{
		what: fmt.Sprintf("lanes: slow keys in turn, %d members, until %.0f %% are on time, s", s.members, 100*s.share),
		ours: strings.Join(times[0], " "), theirs: strings.Join(times[1], " "),
		target: fmt.Sprintf("<= %.0f", s.goal.Seconds()), holds: verdictIf(worst[0] <= s.goal),
	})
	r.table.add(row{what: fmt.Sprintf("  records on time after %v, %%", s.goal), ours: strings.Join(shares[0], " "), theirs: strings.Join(shares[1], " ")})
	return nil
}

// run returns the start of each turn.
func (s slowTurns) run(ctx context.Context, e *env, t *trial, span time.Duration) (starts []time.Duration, err error) {
	var slow atomic.Value
	t.extraCost = func(key string) time.Duration {
		if slow.Load() == key {
			return slowCost
		}
		return 0
	}
	err = t.run(ctx, e, func() error {
		defer slow.Store("")
		if err := t.add(s.members, 0); err != nil {
			return err
		}
		if err := t.settle(); err != nil {
			return err
		}
		for turn := range s.turns {
			slow.Store(keyName(turn))
			starts = append(starts, monotonic())
			if err := t.feed(slowKeys, span, inTurn(0, slowKeys)); err != nil {
				return err
			}
		}
		return nil
	})
	return starts, err
}

// recoveryText formats a result of [history.recovery] in seconds.
func recoveryText(after, span time.Duration) string {
	if after >= span {
		return "never"
	}
	return fmt.Sprintf("%.0f", after.Seconds())
}
