package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
)

// growthInPoll is the start of further members while the only one is busy with a long poll.
type growthInPoll struct {
	label, what string
	partitions  int // behind the daemon
	polls       int // that the first member has finished
}

// laneAdded measures the time until all members work, against a real partition for each.
func laneAdded(ctx context.Context, r *laneRig) error {
	additions := []growthInPoll{
		{"first", "in the first poll", 1, 0},
		{"second", "in the second poll", 1, 1},
		{"four", "in the first poll of 4 partitions", 4, 0},
	}
	tables := make([]table, len(additions))
	err := atOnce(additions, func(i int, a growthInPoll) error {
		var took [2]float64
		err := atOnce([]*trial{r.lanes(a.label, a.partitions), r.control(a.label, drainMembers)}, func(side int, t *trial) error {
			if err := t.run(ctx, r.env, func() error { return a.load(t) }); err != nil {
				return err
			}
			last, err := t.allWorking()
			took[side] = (last - t.members[1].start).Seconds()
			return err
		})
		if err == nil {
			tables[i].add(timeRow(fmt.Sprintf("lanes, %s: 15 members added %s, until all work, s", r.library, a.what), took[0], took[1], 1.2))
		}
		return err
	})
	r.table.extend(tables...)
	return err
}

func (a growthInPoll) load(t *trial) error {
	inPoll := func() bool { return t.finishedCalls() > a.polls*maxPollRecords }
	if err := errors.Join(t.fill(drainRecords, evenKeys.draw()), t.add(1, drainCost), t.await("the poll", inPoll)); err != nil {
		return err
	}
	lab.Pause(t.life, headStart)
	return t.add(drainMembers-1, drainCost)
}

// allWorking returns when the last member began its first record.
func (h *history) allWorking() (last time.Duration, err error) {
	working := map[int]bool{}
	for _, c := range h.calls {
		if !working[c.member] {
			working[c.member] = true
			last = max(last, c.begin)
		}
	}
	if len(working) < len(h.members) {
		return 0, fmt.Errorf("only %d of %d members have had a record", len(working), len(h.members))
	}
	return last, nil
}
