package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// shortBacklog is a few batches for consumers that pay for each, however many records it has.
type shortBacklog struct {
	cost  time.Duration
	batch int // the records of a full batch on Kafka
}

var (
	shortForKafkaJS = shortBacklog{3 * time.Second, 1 << 20 / (backlogValue + 22)}
	shortForPython  = shortBacklog{8 * time.Second, maxPollRecords}
)

// shortDrain is one row of a shortBacklog.
type shortDrain struct {
	batches int
	settled bool // the backlog arrives when the group has settled; otherwise a new group starts on it
}

// measure compares batchMembers on lanes with one member on Kafka.
func (b shortBacklog) measure(ctx context.Context, r *laneRig) error {
	drains := []shortDrain{{2, true}, {4, true}, {4, false}}
	tables := make([]table, len(drains))
	err := atOnce(drains, func(i int, d shortDrain) error {
		label, what := fmt.Sprint("new-", d.batches), "a new group starts on"
		if d.settled {
			label, what = fmt.Sprint("settled-", d.batches), "a settled group gets"
		}
		var took [2]float64
		err := atOnce([]*trial{r.lanes(label, 1), r.control(label, 1)}, func(side int, t *trial) (err error) {
			took[side], err = b.drain(ctx, r.env, t, d, [...]int{batchMembers, 1}[side])
			return err
		})
		if err == nil {
			tables[i].add(timeRow(fmt.Sprintf("lanes, %s: %s %d batches of %v, s", r.library, what, d.batches, b.cost), took[0], took[1], 1.25))
		}
		return err
	})
	r.table.extend(tables...)
	return err
}

// drain returns the seconds from when both the members and the backlog are there until the last record is handled.
func (b shortBacklog) drain(ctx context.Context, e *env, t *trial, d shortDrain, members int) (float64, error) {
	fill := func() error { return t.fill(d.batches*b.batch, evenKeys.draw()) }
	err := t.run(ctx, e, func() error {
		if !d.settled {
			return errors.Join(fill(), t.add(members, b.cost))
		}
		// An idle kafkajs member heartbeats only every 5 s, and a first split takes several heartbeats.
		return errors.Join(t.add(members, b.cost), t.settle(), t.settle(), t.settle(), fill())
	})
	if err != nil {
		return 0, err
	}
	return t.drainAfter(max(t.members[0].start, t.records[0].sent)).took, nil
}
