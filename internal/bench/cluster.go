package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lab"
	"github.com/coordinatord/coordinatord/internal/load"
	"github.com/coordinatord/coordinatord/internal/realkafka"
)

// The groups that have to commit again after a kill.
const (
	killGroups  = 60
	killPace    = 5 * time.Millisecond
	killSession = 30 * time.Second
	ourKills    = 20
	theirKills  = 3 // each takes a broker half a minute
)

// trio is three daemons, one alone, and the Kafka of three brokers behind them.
type trio struct {
	*env
	kafka   *realkafka.Cluster
	daemons *lab.Cluster
	alone   string
	theirs  [][]string // for each connection groups that the broker it goes to coordinates
}

// cluster compares three daemons with three brokers: commits, also by way of a follower, and what follows a kill.
func cluster(ctx context.Context, e *env) error {
	kafka, err := realkafka.Start(ctx, realkafka.Options{
		Brokers: 3, Measured: true, Properties: map[string]string{"group.max.session.timeout.ms": "1800000"},
	})
	if err != nil {
		return err
	}
	defer kafka.Close()
	here := *e // the helpers of env ask the Kafka that it names
	here.kafka = kafka.Brokers()[0].Addr
	defer func() { e.table, e.closers = here.table, here.closers }()
	t := &trio{env: &here, kafka: kafka}
	if err := t.start(ctx); err != nil {
		return err
	}
	defer t.daemons.Close()
	for _, measure := range []func(context.Context) error{t.commits, t.kills} {
		if err := measure(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (t *trio) start(ctx context.Context) error {
	if err := t.topic(ctx, "commits", commitPartitions); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(t.dir, "cluster-")
	if err != nil {
		return err
	}
	args := []string{"--group.initial.rebalance.delay.ms=0", "--log-level=warn"}
	if t.daemons, err = lab.Start(ctx, lab.Options{Bin: t.bin, Dir: dir, Kafka: t.kafka.Bootstrap(), FirstBroker: t.kafka.Brokers()[0].ID, Args: args}); err != nil {
		return err
	}
	alone, err := t.daemon(ctx)
	if err != nil {
		return err
	}
	t.closers = append(t.closers, alone.Kill)
	t.alone = alone.Bootstrap
	return t.find(ctx)
}

// find looks for groups that are coordinated by the broker that a connection goes to, and waits until they are.
func (t *trio) find(ctx context.Context) error {
	brokers := map[int32]*load.Conn{}
	for _, b := range t.kafka.Brokers() {
		c, err := load.Dial(b.Addr)
		if err != nil {
			return err
		}
		defer c.Close()
		brokers[int32(b.ID)] = c
	}
	const each = commitGroups / commitConns
	t.theirs = make([][]string, commitConns)
	for g, left := 0, commitGroups; left > 0; g++ {
		name := fmt.Sprintf("bench-three-%d", g)
		id, err := t.coordinator(ctx, name, brokers)
		if err != nil {
			return err
		}
		for conn := range t.theirs {
			if t.kafka.Brokers()[conn%len(brokers)].ID == int(id) && len(t.theirs[conn]) < each {
				t.theirs[conn] = append(t.theirs[conn], name)
				left--
				break
			}
		}
	}
	return nil
}

// coordinator returns the broker that takes commits of a group.
func (t *trio) coordinator(ctx context.Context, group string, brokers map[int32]*load.Conn) (int32, error) {
	for {
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.SetVersion(2)
		req.CoordinatorKey = group
		resp, err := brokers[int32(t.kafka.Brokers()[0].ID)].Request(req)
		if err != nil {
			return 0, err
		}
		if c := brokers[resp.(*kmsg.FindCoordinatorResponse).NodeID]; c != nil {
			taken, err := c.Request(load.CommitRequest(group, "commits", 1, 0))
			if err != nil {
				return 0, err
			}
			if load.CheckCommit(taken) == nil {
				return resp.(*kmsg.FindCoordinatorResponse).NodeID, nil
			}
		}
		if err := pause(ctx); err != nil {
			return 0, err
		}
	}
}

// side is something that commits go to.
type side struct {
	name  string
	addrs []string // those of the connections, in turn
}

func (t *trio) commits(ctx context.Context) error {
	leader, err := t.daemons.Leader(ctx)
	if err != nil {
		return err
	}
	kafka := side{"Kafka", strings.Split(t.kafka.Bootstrap(), ",")}
	three := side{"three", []string{leader.Bootstrap}}
	follower := side{"follower", []string{t.daemons.Others(leader)[0].Bootstrap}}
	alone := side{"alone", []string{t.alone}}
	run := func(s side, inFlight int, rate float64, d time.Duration) (load.Result, error) {
		if err := t.flushDisk(ctx); err != nil {
			return load.Result{}, err
		}
		sources := load.CommitsOf(t.theirs, "commits", commitPartitions)
		res, err := load.Run(ctx, s.addrs, sources, load.Shape{InFlight: inFlight, Rate: rate}, d)
		if err != nil {
			err = fmt.Errorf("%s, %d in flight: %w", s.name, inFlight, err)
		}
		return res, err
	}
	sides := []side{kafka, three, follower, alone}
	for _, s := range sides {
		warm := t.seconds(3)
		if s.name == kafka.name {
			warm = t.seconds(25)
		}
		if _, err := run(s, 16, 0, warm); err != nil {
			return err
		}
	}
	rate := map[string]spread{}
	for _, inFlight := range []int{1, 8} {
		for round := range t.rounds(5) {
			for _, s := range turns(sides, round) {
				res, err := run(s, inFlight, 0, t.seconds(4))
				if err != nil {
					return err
				}
				key := fmt.Sprint(s.name, inFlight)
				rate[key] = append(rate[key], res.PerSecond())
				t.say("%s, %d in flight: %.0f/s, p99 %v", s.name, inFlight, res.PerSecond(), res.Latency.Quantile(0.99))
			}
		}
	}
	add := func(what, ours, theirs string, goal float64) {
		ratio := rate[ours].over(rate[theirs])
		t.table.add(row{what, fmt.Sprintf("%.0f", rate[ours].median()), fmt.Sprintf("%.0f", rate[theirs].median()), ratio.String(), fmt.Sprintf(">= %v x", goal), verdictIf(ratio.median() >= goal)})
	}
	add("three nodes: OffsetCommit/s, 8 in flight", "three8", "Kafka8", 10)
	add("… through a follower's port, against the leader's", "follower8", "three8", 0.8)
	add("… against a single node", "three8", "alone8", 0.5)
	add("… against a single node, 1 in flight", "three1", "alone1", 0.25)

	half := rate["Kafka8"].median() / 2
	late := map[string]spread{}
	for round := range t.rounds(5) {
		for _, s := range turns([]side{kafka, three}, round) {
			res, err := run(s, 1000, half, t.seconds(4))
			if err != nil {
				return err
			}
			t.say("%s at %.0f/s: p50 %v, p99 %v", s.name, half, res.Latency.Quantile(0.5), res.Latency.Quantile(0.99))
			late[s.name] = append(late[s.name], ms(res.Latency.Quantile(0.99)))
		}
	}
	ratio := late["three"].over(late["Kafka"])
	t.table.add(row{
		fmt.Sprintf("… p99 ms at %.0f/s, half of what Kafka can do", half), fmt.Sprintf("%.2f", late["three"].median()), fmt.Sprintf("%.2f", late["Kafka"].median()),
		ratio.String(), "<= 0.33 x", verdictIf(ratio.median() <= 1.0/3),
	})
	t.table.note("Three nodes: all on this machine and on one disk, as Kafka's three brokers (RF 3, min ISR 2). A daemon acknowledges when a majority has the commit on disk.")
	return nil
}

// kills takes the time from a kill until every group commits again: of the daemon that leads; of a broker that coordinates.
func (t *trio) kills(ctx context.Context) error {
	ours, err := t.killed(ctx, strings.Split(t.daemons.Bootstrap(), ","), t.rounds(ourKills), func() (func(), func() error, error) {
		leader, err := t.daemons.Leader(ctx)
		return func() { leader.Kill() }, func() error { return leader.Start(ctx) }, err
	})
	if err != nil {
		return fmt.Errorf("the leader killed: %w", err)
	}
	n := 0
	theirs, err := t.killed(ctx, strings.Split(t.kafka.Bootstrap(), ","), t.rounds(theirKills), func() (func(), func() error, error) {
		b := t.kafka.Brokers()[n%3]
		n++
		return b.Kill, func() error { return b.Start(ctx) }, nil
	})
	if err != nil {
		return fmt.Errorf("a broker killed: %w", err)
	}
	worst := func(s spread) string { return fmt.Sprintf("%.2f, worst %.2f", s.median(), slices.Max(s)) }
	t.table.add(row{
		fmt.Sprintf("kill -9 until each of %d groups commits again, s", killGroups), worst(ours), worst(theirs), "", "worst <= 2", verdictIf(slices.Max(ours) <= 2),
	})
	return nil
}

func (t *trio) killed(ctx context.Context, addrs []string, times int, victim func() (kill func(), restart func() error, err error)) (took spread, err error) {
	groups := lab.StartSteady(ctx, killGroups, load.SteadyConfig{
		Group: "killed", Topic: "commits", Partitions: commitPartitions, Addrs: addrs, Session: killSession, Pace: killPace,
		Forgive: addrs[0] == t.kafka.Brokers()[0].Addr,
	})
	defer func() { err = errors.Join(err, groups.Stop()) }()
	if _, err := groups.Served(ctx); err != nil {
		return nil, err
	}
	for range times {
		kill, restart, err := victim()
		if err != nil {
			return nil, err
		}
		at := time.Now()
		kill()
		served, err := groups.Served(ctx)
		if err != nil {
			return nil, err
		}
		d := served.Sub(at)
		took = append(took, d.Seconds())
		t.say("killed; every group commits again after %v", d.Round(time.Millisecond))
		if err := restart(); err != nil {
			return nil, err
		}
		if _, err := groups.Served(ctx); err != nil {
			return nil, err
		}
	}
	return took, nil
}
