package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"
)

const (
	viewFactor        = 8
	largeFactor       = 64
	uncompressedViews = "--view-compression=none"
)

var (
	onePartition       = topicShape{partitions: 1, megabytes: 800, codec: "lz4", ratio: 3, batchKB: 16}
	eightPartitions    = topicShape{partitions: 8, megabytes: 800, codec: "lz4", ratio: 3, batchKB: 16}
	hundredPartitions  = topicShape{partitions: 100, megabytes: 1000, codec: "lz4", ratio: 3, batchKB: 64}
	thousandPartitions = topicShape{partitions: 1000, megabytes: 1000, codec: "lz4", ratio: 3, batchKB: 16}
)

func smallTopic(codec string, ratio int) topicShape {
	return topicShape{partitions: 1, megabytes: 200, codec: codec, ratio: ratio, batchKB: 16}
}

// viewRead counts how often Kafka is read for slow consumers in step, and what is read once a consumer has left a backlog.
func viewRead(ctx context.Context, e *env) error {
	cache := defaultCache / e.shrink
	for _, shape := range []topicShape{hundredPartitions, thousandPartitions} {
		r, err := e.runPass(ctx, pass{shape: shape, factor: viewFactor, args: []string{cacheFlag(cache)}, read: readPaced(e.shrunk(16*time.Second), 1)})
		if err != nil {
			return err
		}
		e.table.addCondition(fmt.Sprintf("view of %d partitions, slow consumers in step: Kafka read, times", shape.partitions), r.timesRead(), 1.2)
		if cache == defaultCache {
			e.table.addCondition("… peak resident memory, times the cache's limit", r.peak/defaultCache, 2)
		}
		if err := e.leaveBacklog(ctx, r.topic, cache); err != nil {
			return err
		}
	}
	return nil
}

// leaveBacklog has a consumer take ten records and leave. Reads that are in flight then may finish, so they get the size of the cache.
func (e *env) leaveBacklog(ctx context.Context, t *filledTopic, cache int) error {
	d, err := e.viewDaemon(ctx, cacheFlag(cache))
	if err != nil {
		return err
	}
	defer d.close()
	b, err := d.createView(ctx, t, viewFactor)
	if err != nil {
		return err
	}
	b = b.merged()
	b.shares[0].records = 10
	if err := readAtFullSpeed(ctx, d.Bootstrap, b); err != nil {
		return err
	}
	const quiet = 2 * time.Second
	var total, last float64
	for range 10 {
		u, err := d.measure(ctx, func() error { time.Sleep(quiet); return nil })
		if err != nil {
			return err
		}
		if total, last = total+u.read, u.read; last == 0 || total > float64(cache) {
			break
		}
	}
	e.table.add(row{
		what: "… MB read after a consumer has left: in flight; then", ours: fmt.Sprintf("%.1f; %.3g", (total-last)/1e6, last/1e6),
		target: "then 0", holds: verdictIf(last == 0),
	})
	return nil
}

// viewSpeeds counts how often Kafka is read for consumers that drift apart. The topic's bytes in Kafka are ten times the cache.
func viewSpeeds(ctx context.Context, e *env) error {
	shape := topicShape{partitions: 1, megabytes: 2000, codec: "lz4", ratio: 3, batchKB: 256}
	for _, c := range []struct {
		factor int
		spill  bool
		goal   float64
	}{{viewFactor, false, 5}, {viewFactor, true, 1.5}, {largeFactor, true, 1.5}} {
		what, args := fmt.Sprintf("view, speeds 1 to 10, factor %d", c.factor), []string{cacheFlag(max(smallestCache, 64<<20/e.shrink))}
		if c.spill {
			dir, err := os.MkdirTemp(e.dir, "spill-")
			if err != nil {
				return err
			}
			what, args = what+", with spill files", append(args, "--view-spill-dir="+dir)
		}
		r, err := e.runPass(ctx, pass{shape: shape, factor: c.factor, args: args, read: readPaced(e.shrunk(20*time.Second), 10)})
		if err != nil {
			return err
		}
		e.table.addGoal(what+": Kafka read, times", r.timesRead(), c.goal)
	}
	return nil
}

// viewSent compares the bytes that consumers get with the topic's.
func viewSent(ctx context.Context, e *env) error {
	shapes := []topicShape{smallTopic("none", 1)}
	for _, codec := range []string{"lz4", "snappy", "zstd", "gzip"} {
		shapes = append(shapes, smallTopic(codec, 3), smallTopic(codec, 10))
	}
	for _, shape := range shapes {
		shape.megabytes /= 2 // a count needs no long run
		for _, factor := range []int{viewFactor, largeFactor} {
			r, err := e.runPass(ctx, pass{shape: shape, factor: factor})
			if err != nil {
				return err
			}
			e.table.addGoal(fmt.Sprintf("view, %v, factor %d: bytes to consumers, times the topic's", shape, factor), r.timesSent(), 1.5)
		}
	}
	return nil
}

// viewCPU measures the daemon's processor time for each GB of uncompressed records.
func viewCPU(ctx context.Context, e *env) error {
	plain := onePartition
	plain.codec, plain.ratio = "none", 1
	for _, c := range []struct {
		what string
		pass pass
		goal float64 // 0: none
	}{
		{"view, factor 64", pass{shape: smallTopic("lz4", 10), factor: largeFactor}, 4},
		{"view, factor 64", pass{shape: smallTopic("zstd", 10), factor: largeFactor}, 4},
		{"topic passed through", pass{shape: eightPartitions}, 0},
		{"view, factor 8", pass{shape: plain, factor: viewFactor}, 0},
		{"view, factor 8", pass{shape: onePartition, factor: viewFactor}, 0},
		{"view, factor 8, " + uncompressedViews, pass{shape: onePartition, factor: viewFactor, args: []string{uncompressedViews}}, 0},
	} {
		var cost spread
		for range e.rounds(3) {
			r, err := e.runPass(ctx, c.pass)
			if err != nil {
				return err
			}
			cost = append(cost, r.cpuPerGB())
		}
		r := row{what: fmt.Sprintf("processor seconds for each GB: %v, %s", c.pass.shape, c.what), ours: cost.String()}
		if c.goal > 0 {
			r.target, r.holds = fmt.Sprintf("<= %v", c.goal), goalIf(cost.median() <= c.goal)
		}
		e.table.add(r)
	}
	return nil
}

// viewRate compares a view of one partition with a real topic of eight, both read through a daemon.
func viewRate(ctx context.Context, e *env) error {
	alone := func(ctx context.Context, addr string, b workload) error {
		return readAtFullSpeed(ctx, addr, b.merged())
	}
	return e.compareRates(ctx, []rateSide{
		{"", pass{shape: eightPartitions}, 0, 0},
		{"view, eight consumers, records/s", pass{shape: onePartition, factor: viewFactor}, 0, 0.55},
		{"… with " + uncompressedViews, pass{shape: onePartition, factor: viewFactor, args: []string{uncompressedViews}}, 0, 0.9},
		{"", pass{shape: eightPartitions, read: alone}, 0, 0},
		{"view, one consumer, records/s", pass{shape: onePartition, factor: viewFactor, read: alone}, 3, 0.5},
	})
}

type rateSide struct {
	what  string
	pass  pass
	basis int     // the side that it is compared with
	goal  float64 // 0: it is a basis
}

// compareRates runs the passes of all sides in turns, and adds a row for each that has a goal.
func (e *env) compareRates(ctx context.Context, sides []rateSide) error {
	for _, s := range sides {
		if _, err := e.filled(ctx, s.pass.shape); err != nil {
			return err
		}
	}
	if err := e.flushDisk(ctx); err != nil {
		return err
	}
	rates := make([]spread, len(sides))
	for round := range e.rounds(5) {
		for turn := range sides {
			i := (round + turn) % len(sides)
			r, err := e.runPass(ctx, sides[i].pass)
			if err != nil {
				return err
			}
			rates[i] = append(rates[i], r.rate())
		}
	}
	for i, s := range sides {
		if ratio := rates[i].over(rates[s.basis]); s.goal > 0 {
			e.table.add(row{
				s.what, fmt.Sprintf("%.0f", rates[i].median()), fmt.Sprintf("%.0f (real topic)", rates[s.basis].median()),
				ratio.String(), fmt.Sprintf(">= %v x", s.goal), goalIf(ratio.median() >= s.goal),
			})
		}
	}
	return nil
}

// viewSoak has eight consumers read a view again and again for ten minutes, and notes the daemon's memory after each pass.
func viewSoak(ctx context.Context, e *env) error {
	const limit = defaultCache>>20 + 100                                                                     // MiB: the cache, and all else
	t, err := e.filled(ctx, topicShape{partitions: 1, megabytes: 1200, codec: "lz4", ratio: 3, batchKB: 16}) // more than the cache holds
	if err != nil {
		return err
	}
	d, err := e.viewDaemon(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	b, err := d.createView(ctx, t, viewFactor)
	if err != nil {
		return err
	}
	var resident spread
	for end := time.Now().Add(e.seconds(600)); len(resident) < 2 || time.Now().Before(end); {
		if err := readAtFullSpeed(ctx, d.Bootstrap, b); err != nil {
			return err
		}
		all, _, err := d.Resident()
		if err != nil {
			return err
		}
		resident = append(resident, float64(all>>20))
	}
	early, late := resident[:len(resident)/2], resident[len(resident)/2:]
	e.table.add(row{
		what: "view, resident MiB over ten minutes: first half; second", ours: fmt.Sprintf("%v; %v", early, late),
		target: fmt.Sprintf("flat, <= %d", limit), holds: verdictIf(late.median() <= 1.03*early.median() && slices.Max(resident) <= limit),
	})
	return nil
}
