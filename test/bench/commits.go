package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
)

// The shape of the commit load (the same on both sides).
const (
	commitConns      = 16
	commitGroups     = 64
	commitPartitions = 10
)

// side is something that commits go to.
type side struct {
	name  string
	addrs []string // those of the connections, in turn
}

// figures are those of a side's rounds.
type figures struct{ rate, p50, p99 spread }

// commitLoad measures sides under one load.
type commitLoad struct {
	*env
	onKafka func() []load.Source // under other names than those of sources; see groupAt
}

// sources returns the load for the daemons whose leader is at addr.
func (commitLoad) sources(addr string) []load.Source {
	return load.Commits(groupAt(addr, "local"), "commits", commitConns, commitGroups, commitPartitions)
}

func (c commitLoad) run(ctx context.Context, s side, shape load.Shape, d time.Duration) (load.Result, error) {
	if err := c.flushDisk(ctx); err != nil {
		return load.Result{}, err
	}
	sources := c.sources(s.addrs[0])
	if s.name == "Kafka" {
		sources = c.onKafka()
	}
	res, err := load.Run(ctx, s.addrs, sources, shape, d)
	if err != nil {
		err = fmt.Errorf("%s, %d in flight: %w", s.name, shape.InFlight, err)
	}
	return res, err
}

// compare measures the sides in turns, and returns their figures by name.
func (c commitLoad) compare(ctx context.Context, sides []side, shape load.Shape) (map[string]figures, error) {
	of := map[string]figures{}
	for round := range c.rounds(5) {
		for _, s := range turns(sides, round) {
			res, err := c.run(ctx, s, shape, c.seconds(2))
			if err != nil {
				return nil, err
			}
			f, p50, p99 := of[s.name], res.Latency.Quantile(0.5), res.Latency.Quantile(0.99)
			of[s.name] = figures{append(f.rate, res.PerSecond()), append(f.p50, ms(p50)), append(f.p99, ms(p99))}
			c.say("%s, %d in flight: %.0f/s, p50 %v, p99 %v", s.name, shape.InFlight, res.PerSecond(), p50, p99)
		}
	}
	return of, nil
}

// daemonLoad is one kind of commits at one daemon.
type daemonLoad struct {
	name, addr string
	sources    []load.Source
}

// compareClosely takes many short turns: the ratios differ by less than the machine's speed does within seconds.
func compareClosely(ctx context.Context, e *env, loads []daemonLoad, inFlight int) (map[string]figures, error) {
	of := map[string]figures{}
	for round := range e.rounds(31) + 1 {
		for _, l := range turns(loads, round) {
			if err := e.flushDisk(ctx); err != nil {
				return nil, err
			}
			res, err := load.Closed(ctx, l.addr, l.sources, inFlight, 500*time.Millisecond)
			if err != nil {
				return nil, fmt.Errorf("%s with %d in flight: %w", l.name, inFlight, err)
			}
			if f := of[l.name]; round > 0 { // the first one warms up
				of[l.name] = figures{rate: append(f.rate, res.PerSecond()), p99: append(f.p99, ms(res.Latency.Quantile(0.99)))}
			}
		}
	}
	return of, nil
}

// addRate adds a row that compares rates. The ratio has to reach goal; 0: there is no target.
func (t *table) addRate(what string, ours, theirs figures, goal float64) {
	ratio := ours.rate.over(theirs.rate)
	r := row{what: what, ours: fmt.Sprintf("%.0f", ours.rate.median()), theirs: fmt.Sprintf("%.0f", theirs.rate.median()), ratio: ratio.String()}
	if goal > 0 {
		r.target, r.holds = fmt.Sprintf(">= %v x", goal), verdictIf(ratio.median() >= goal)
	}
	t.add(r)
}

// addLatency adds a row that compares the p99. The ratio must not exceed goal.
func (t *table) addLatency(what string, ours, theirs figures, goal float64) {
	ratio := ours.p99.over(theirs.p99)
	t.add(row{
		fmt.Sprintf("%s (p50 %.2f / %.2f)", what, ours.p50.median(), theirs.p50.median()), fmt.Sprintf("%.2f", ours.p99.median()),
		fmt.Sprintf("%.2f", theirs.p99.median()), ratio.String(), fmt.Sprintf("<= %.2g x", goal), verdictIf(ratio.median() <= goal),
	})
}

// groupAt gives each side its own group: a daemon takes Kafka's group of the same name for the same application.
func groupAt(addr, name string) string { return name + "-" + addr[strings.LastIndexByte(addr, ':')+1:] }

// inMemory is a file system whose syncs cost nothing.
const inMemory = "/dev/shm"

// startDaemons starts daemons beside Kafka, with their data in a new directory under parent.
func (e *env) startDaemons(ctx context.Context, parent string, o lab.Options) (c *lab.Cluster, err error) {
	if o.Dir, err = os.MkdirTemp(parent, "coordinatord-bench-"); err != nil {
		return nil, err
	}
	e.closers = append(e.closers, func() { _ = os.RemoveAll(o.Dir) })
	o.Kafka, o.FirstBroker, o.Args = e.kafka, 1, append(o.Args, "--group.initial.rebalance.delay.ms=0", "--log-level=warn")
	return lab.Start(ctx, o)
}

// commits compares OffsetCommit with 1 and 16 requests in flight on each connection.
func commits(ctx context.Context, e *env) error {
	if err := e.topic(ctx, "commits", commitPartitions); err != nil {
		return err
	}
	sides := []side{{"Kafka", []string{e.kafka}}}
	for _, s := range []struct{ name, parent string }{{"default", e.dir}, {"no disk", inMemory}} {
		d, err := e.startDaemons(ctx, s.parent, lab.Options{Mode: lab.Single, Bin: e.bin})
		if err != nil {
			return err
		}
		defer d.Close()
		sides = append(sides, side{s.name, d.Addrs()})
	}
	c := commitLoad{e, func() []load.Source {
		return load.Commits("bench", "commits", commitConns, commitGroups, commitPartitions)
	}}
	if err := c.warm(ctx, sides, e.cluster); err != nil {
		return err
	}
	for _, target := range []struct {
		inFlight int
		goal     float64
	}{{1, 1.2}, {16, 6}} {
		of, err := c.compare(ctx, sides, load.Shape{InFlight: target.inFlight})
		if err != nil {
			return err
		}
		e.table.addRate(fmt.Sprintf("OffsetCommit/s, %d in flight", target.inFlight), of["default"], of["Kafka"], target.goal)
		e.table.addLatency("… p99 ms", of["default"], of["Kafka"], 1)
		for _, s := range sides[2:] {
			e.table.addRate("… with "+s.name, of[s.name], of["Kafka"], 0)
		}
	}
	e.table.note("OffsetCommit: %d connections, %d groups, %d partitions a request, closed loop. Kafka acknowledges from the page cache of one broker; the daemon after fdatasync.", commitConns, commitGroups, commitPartitions)
	return nil
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
