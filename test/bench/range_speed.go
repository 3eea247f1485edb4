package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
)

// What each record costs, how many each worker gets, and how many the plain consumer is measured with.
const (
	speedCost      = 10 * time.Millisecond
	speedRecords   = 2000
	speedPlain     = 500
	speedHeartbeat = time.Second
)

// rangeSpeed compares workers that share the one partition of a topic with a plain consumer of it, and with a share group.
// A backlog becomes visible to the workers, all of it at once, when they have settled.
func rangeSpeed(ctx context.Context, e *env) error {
	d, api, err := speedDaemon(ctx, e)
	if err != nil {
		return err
	}
	defer d.Kill()
	plain := func(law keyLaw) (pace, error) {
		return plainPace(ctx, e, d.Bootstrap, law, e.few(speedPlain))
	}
	ranges := func(law keyLaw, members, workers int) (pace, error) {
		return rangePace(ctx, e, d, api, law, members, workers)
	}
	for _, workers := range []int{2, 8} {
		one, err := plain(manyKeys)
		if err != nil {
			return err
		}
		all, err := ranges(manyKeys, workers, 1)
		if err != nil {
			return fmt.Errorf("%d workers: %w", workers, err)
		}
		e.addSpeed(fmt.Sprintf("%d workers on 1 partition, records/s", workers), all, one, 0.95*float64(workers), true, 0)
	}
	one, err := plain(skewedKeys)
	if err != nil {
		return err
	}
	together, err := ranges(manyKeys, 1, 8)
	if err != nil {
		return err
	}
	e.addSpeed("8 workers of one process, records/s", together, one, 0.95*8, true, 0)
	skewed, err := ranges(skewedKeys, 8, 1)
	if err != nil {
		return err
	}
	e.addSpeed("8 workers, uneven keys, records/s", skewed, one, 0.95*8, false, 0)
	share, err := sharePace(ctx, e, skewedKeys, 8, 8*e.few(speedRecords))
	if err != nil {
		return fmt.Errorf("share group: %w", err)
	}
	e.table.add(row{
		what: "  share group of 8 on the same, all at work", theirs: fmt.Sprintf("%.1f (share)", share.together),
		ratio: fmt.Sprintf("%.2f, %d of %d out of order", share.together/one.overall, share.outOfOrder, 8*e.few(speedRecords)),
	})
	e.table.add(row{what: "  bytes read a record", theirs: fmt.Sprintf("%.0f (share)", share.read)})
	e.table.note("workers on 1 partition: %v of waiting for each record, one record at a time, each worker a process unless it says otherwise; %d records of %d bytes for each worker, which come all at once when the ranges are at rest; the rate is from the first record to the last. Keys by Zipf's law: the most frequent has %.2g %% of the records (uneven: %.2g %%, where the busiest worker alone bounds the rate to the last record, so the rate while all have work is judged). Kafka's column is a plain consumer of %d such records behind the same daemon, measured just before.",
		speedCost, e.few(speedRecords), backlogValue, 100*manyKeys.top(), 100*skewedKeys.top(), e.few(speedPlain))
	return nil
}

// speedDaemon starts a daemon, and returns it and its HTTP address.
func speedDaemon(ctx context.Context, e *env) (*lab.Daemon, string, error) {
	s, err := e.server("--group.keyrange.max.owners.per.partition", "64", "--group.keyrange.isolation", "read_committed")
	if err != nil {
		return nil, "", err
	}
	d, err := s.Start(ctx)
	return d, s.HTTP, err
}

// few is how many records a run takes; a try of the benchmark itself takes less.
func (e *env) few(n int) int {
	if e.quick {
		return n / 20
	}
	return n
}

// speedTopic makes a topic of one partition that nobody has used.
func (e *env) speedTopic(ctx context.Context) (string, error) {
	e.topics++
	name := fmt.Sprintf("speed-%d", e.topics)
	return name, e.topic(ctx, name, 1)
}

// rangePace measures range members on a backlog.
func rangePace(ctx context.Context, e *env, d *lab.Daemon, api string, law keyLaw, members, workers int) (pace, error) {
	topic, err := e.speedTopic(ctx)
	if err != nil {
		return pace{}, err
	}
	all := members * workers
	t := newTally(all * e.few(speedRecords))
	h := newHerd(memberFlags{addr: d.Bootstrap, group: topic, topic: topic, heartbeat: speedHeartbeat, cost: speedCost}, t.add)
	defer h.close()
	var names []string
	for i := range members {
		for k := range workers {
			names = append(names, fmt.Sprintf("w%d", i*workers+k))
		}
		if err := h.start(names[i*workers:]...); err != nil {
			return pace{}, err
		}
	}
	if err := settled(ctx, api, topic, names); err != nil {
		return pace{}, err
	}
	membersBefore, err1 := h.cpu()
	daemonBefore, err2 := d.CPU()
	if err := backlog(ctx, e.kafka, topic, law, t.want); err != nil {
		return pace{}, err
	}
	if err := t.await(ctx, h.anyEnded()); err != nil {
		return pace{}, err
	}
	membersAfter, err3 := h.cpu()
	daemonAfter, err4 := d.CPU()
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return pace{}, err
	}
	bytes, err := h.leave(ctx)
	if err != nil {
		return pace{}, err
	}
	p := t.pace(all, bytes)
	p.membersCPU, p.daemonCPU = (membersAfter-membersBefore)/time.Duration(t.want), (daemonAfter-daemonBefore)/time.Duration(t.want)
	if p.outOfOrder > 0 {
		return pace{}, fmt.Errorf("%d records were handled out of order", p.outOfOrder)
	}
	return p, nil
}

// addSpeed adds what workers did beside the plain consumer. The rate to the last record is judged if toLast, or else the one
// while all had work. readGoal bounds the bytes read for each byte that the plain consumer reads; 0: no bound.
func (e *env) addSpeed(what string, all, one pace, goal float64, toLast bool, readGoal float64) {
	e.say("%s: %+v; plain: %+v", what, all, one)
	whole := row{what: what, ours: fmt.Sprintf("%.1f", all.overall), theirs: fmt.Sprintf("%.1f (plain)", one.overall), ratio: fmt.Sprintf("%.2f", all.overall/one.overall)}
	busy := row{
		what: fmt.Sprintf("  while all have work (busiest: %.2f %%)", 100*all.heaviest),
		ours: fmt.Sprintf("%.1f", all.together), theirs: fmt.Sprintf("%.1f (plain)", one.together), ratio: fmt.Sprintf("%.2f", all.together/one.together),
	}
	judged, got := &busy, all.together/one.together
	if toLast {
		judged, got = &whole, all.overall/one.overall
	}
	judged.target, judged.holds = fmt.Sprintf(">= %.2f x", goal), verdictIf(got >= goal)
	e.table.add(whole)
	e.table.add(busy)
	read := row{what: "  bytes read a record", ours: fmt.Sprintf("%.0f", all.read), theirs: fmt.Sprintf("%.0f (plain)", one.read), ratio: fmt.Sprintf("%.2f", all.read/one.read)}
	if readGoal > 0 {
		read.target, read.holds = fmt.Sprintf("<= %.2f x", readGoal), verdictIf(all.read/one.read <= readGoal)
	}
	e.table.add(read)
}
