package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// rangeMany is rangeSpeed for 32 and 64 processes. So many can exhaust the processors, so it also measures the same processes without the
// library and Kafka.
func rangeMany(ctx context.Context, e *env) error {
	d, api, err := speedDaemon(ctx, e)
	if err != nil {
		return err
	}
	defer d.Kill()
	for _, c := range []struct {
		workers         int
		speedUp, readAt float64
	}{{32, 30, 0}, {64, 56, 1.3}} {
		one, err := plainPace(ctx, e, d.Bootstrap, manyKeys, e.few(speedPlain))
		if err != nil {
			return err
		}
		all, err := rangePace(ctx, e, d, api, manyKeys, c.workers, 1)
		if err != nil {
			return fmt.Errorf("%d workers: %w", c.workers, err)
		}
		bare, err := barePace(ctx, c.workers, e.few(speedPlain))
		if err != nil {
			return fmt.Errorf("%d bare handlers: %w", c.workers, err)
		}
		e.addSpeed(fmt.Sprintf("%d workers on 1 partition, records/s", c.workers), all, one, c.speedUp, true, c.readAt)
		e.table.add(row{
			what: "  bare handlers, while all have work", ours: fmt.Sprintf("%.1f", bare.together), ratio: fmt.Sprintf("%.2f", bare.together/one.together),
		})
		e.table.add(row{
			what: "  processor µs a record: workers; bare handlers; daemon",
			ours: fmt.Sprintf("%d; %d; %d", all.membersCPU.Microseconds(), bare.membersCPU.Microseconds(), all.daemonCPU.Microseconds()),
		})
	}
	e.table.note("32 and 64 workers: each is a process with a handler of %v, on a backlog of %d uncompressed records for each. The busiest worker's share bounds the speed-up to its inverse. Bare handlers are as many processes that run the same handler in a loop, without the library and Kafka: the most that this machine allows.",
		speedCost, e.few(speedRecords))
	return nil
}

// barePace measures processes that only run the handler.
func barePace(ctx context.Context, processes, records int) (pace, error) {
	t := newTally(processes * records)
	h := newHerd(memberFlags{cost: speedCost, bare: records}, t.add)
	defer h.close()
	for i := range processes {
		if err := h.start(fmt.Sprint("w", i)); err != nil {
			return pace{}, err
		}
	}
	if err := t.await(ctx, h.anyEnded()); err != nil {
		return pace{}, err
	}
	used, err := h.cpu()
	p := t.pace(processes, 0)
	p.membersCPU = used / time.Duration(t.want)
	return p, err
}

// runBare handles f.bare records with offsets that no other process has, and then waits until ctx ends.
func runBare(ctx context.Context, f memberFlags, handle func(worker string, r *kgo.Record) error) error {
	r := &kgo.Record{Key: []byte(f.workers), Offset: int64(os.Getpid()) * int64(f.bare)}
	for range f.bare {
		if err := handle(f.workers, r); err != nil {
			return err
		}
		r.Offset++
	}
	<-ctx.Done()
	return nil
}
