package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/internal/memory"
	"github.com/coordinatord/coordinatord/test/lab"
)

// addFormula compares a peak in bytes with the sizing formula, for the default budget and the part of the cache that was in use.
func (t *table) addFormula(what string, peak float64, cache int64, connections int) {
	need := float64(memory.Need(cache, memory.BudgetFor(defaultCache), connections))
	t.addCondition(fmt.Sprintf("%s: peak memory over the formula (%.0f of %.0f MiB)", what, peak/(1<<20), need/(1<<20)), peak/need, 1)
}

// memoryMixed has twelve consumers each catch up on a whole topic, beside one empty partition of a view.
func memoryMixed(ctx context.Context, e *env) error {
	const consumers = 12
	whole, err := e.filled(ctx, topicShape{partitions: 48, megabytes: 96 * e.shrink, codec: "none", ratio: 1, batchKB: 100})
	if err != nil {
		return err
	}
	empty := &filledTopic{partitions: 1, name: "empty"}
	if err := e.topic(ctx, empty.name, empty.partitions); err != nil {
		return err
	}
	d, err := e.viewDaemon(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	view, err := d.createView(ctx, empty, 2)
	if err != nil {
		return err
	}
	all := workloadOf(whole).merged().shares[0]
	from := map[string]map[int32]kgo.Offset{view.topic: {0: kgo.NewOffset().At(0)}, whole.name: {}}
	for _, p := range all.partitions {
		from[whole.name][p] = kgo.NewOffset().At(0)
	}
	var readers shareReaders
	defer func() { readers.close() }()
	for range consumers {
		client, err := kgo.NewClient(kgo.SeedBrokers(d.Bootstrap), kgo.ConsumePartitions(from))
		if err != nil {
			return err
		}
		readers = append(readers, &shareReader{share: all, client: client})
	}
	if err := readers.readShares(ctx); err != nil {
		return err
	}
	peak, err := d.peakResident()
	e.table.addFormula("12 consumers of a topic beside an empty view", peak, 0, 2*consumers)
	return err
}

// memoryConsumers compares 200 consumers with twelve on v0.4.0, which had no budget. Both read the same records, in as many groups.
func memoryConsumers(ctx context.Context, e *env) error {
	old, err := lab.WithHomes.Build(ctx, e.dir)
	if err != nil {
		return err
	}
	before, now := &catchUp{bin: old, consumers: 12}, &catchUp{bin: e.bin, consumers: 200}
	for round := range e.rounds(3) {
		for _, side := range turns([]*catchUp{now, before}, round) {
			if err := side.run(ctx, e); err != nil {
				return err
			}
		}
	}
	ratio := now.rates.over(before.rates)
	e.table.add(row{
		what: "200 consumers on lanes beside whole partitions, records/s; twelve on v0.4.0",
		ours: fmt.Sprintf("%.0f", now.rates.median()), theirs: fmt.Sprintf("%.0f", before.rates.median()),
		ratio: ratio.String(), target: ">= 0.9 x", holds: verdictIf(ratio.median() >= 0.9),
	})
	e.table.addCondition(fmt.Sprintf("… peak memory, times the cache's limit (v0.4.0: %.2f)", before.peak/defaultCache), now.peak/defaultCache, 2.5)
	e.table.addFormula("… the same", now.peak, defaultCache, 2*now.consumers)
	return nil
}

const catchUpGroups = 4

// catchUp is groups that each read a narrow topic on lanes, and a wide one whole. Their assignments are fixed, and the lanes are those of
// a group at rest: a backlog of seconds would end before the balancer has split it.
type catchUp struct {
	bin       string
	consumers int // of all groups

	rates spread  // records a second
	peak  float64 // resident bytes
}

func (c *catchUp) run(ctx context.Context, e *env) (err error) {
	narrow, errNarrow := e.filled(ctx, topicShape{partitions: 2, megabytes: 320, codec: "none", ratio: 1, batchKB: 100})
	wide, errWide := e.filled(ctx, topicShape{partitions: 300, megabytes: 600, codec: "none", ratio: 1, batchKB: 100})
	if err := errors.Join(errNarrow, errWide); err != nil {
		return err
	}
	s, err := e.server(allLanes)
	if err != nil {
		return err
	}
	s.Bin = c.bin
	started, err := s.Start(ctx)
	if err != nil {
		return err
	}
	d := &viewDaemon{started, s}
	defer d.close()
	ctx, cancel := context.WithTimeout(ctx, 3*progressTimeout)
	defer cancel()
	g := newPlainGroup(ctx, d.Bootstrap, narrow.name, func(context.Context, int, *kgo.Record) error { return nil })
	defer func() { err = errors.Join(err, g.close()) }()
	lanes, err := g.divide(fmt.Sprintf("catch-up-%d-%d", c.consumers, len(c.rates)), narrow, c.consumers/catchUpGroups)
	if err != nil {
		return err
	}
	var left atomic.Int64
	records := catchUpGroups * (narrow.records() + wide.records())
	left.Store(int64(records))
	used, err := d.measure(ctx, func() error {
		readers, ctx := errgroup.WithContext(ctx)
		for i := range c.consumers {
			numbers := map[string][]int32{narrow.name: lanes[i%len(lanes)]}
			for p := i % len(lanes); p < wide.partitions; p += len(lanes) {
				numbers[wide.name] = append(numbers[wide.name], int32(p))
			}
			readers.Go(func() error { return fetchBacklog(ctx, d.Bootstrap, numbers, &left) })
		}
		return readers.Wait()
	})
	if err != nil {
		return err
	}
	peak, err := d.peakResident()
	onLanes := used.served / (catchUpGroups * narrow.stored)
	e.say("%d consumers: %v, %v of the daemon's CPU, peak %.0f MiB; lanes served %.2f x the narrow topic, which was read %.1f times",
		c.consumers, used.took.Round(time.Millisecond), used.cpu, peak/(1<<20), onLanes, used.read/narrow.stored)
	if onLanes < 0.4 { // three members need only one of the two partitions split
		return fmt.Errorf("lanes have served only %.2f of the narrow topic", onLanes)
	}
	c.rates = append(c.rates, float64(records)/used.took.Seconds())
	c.peak = max(c.peak, peak)
	return err
}
