package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

// The groups that have to commit again after a kill.
const (
	killGroups  = 60
	killPace    = 5 * time.Millisecond
	killSession = 30 * time.Second
	ourKills    = 20
	theirKills  = 3 // each takes a broker half a minute
)

// trio is three daemons, and the Kafka of three brokers behind them.
type trio struct {
	*env
	kafka     *realkafka.Cluster
	daemons   *lab.Cluster
	hookedBin string     // a daemon whose appends can be delayed
	theirs    [][]string // for each connection groups that the broker it goes to coordinates
}

// withTrio makes a measurement that compares three daemons with three brokers.
func withTrio(measure func(*trio, context.Context) error) func(context.Context, *env) error {
	return func(ctx context.Context, e *env) error {
		kafka, err := realkafka.Start(ctx, realkafka.Options{
			Brokers: 3, Measured: true, Properties: map[string]string{"group.max.session.timeout.ms": "1800000"},
		})
		if err != nil {
			return err
		}
		defer kafka.Close()
		defer func(shared string) { e.kafka = shared }(e.kafka)
		e.kafka = kafka.Brokers()[0].Addr
		t := &trio{env: e, kafka: kafka}
		if err := t.topic(ctx, "commits", commitPartitions); err != nil {
			return err
		}
		if t.daemons, err = e.startDaemons(ctx, e.dir, lab.Options{Bin: e.bin}); err != nil {
			return err
		}
		defer t.daemons.Close()
		if err := t.find(ctx); err != nil {
			return err
		}
		return measure(t, ctx)
	}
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

// simulatedSync is what an append takes on a simulated disk: about that of a cloud's network SSD.
const simulatedSync = time.Millisecond

// startSide starts more daemons. On simulated disks their data is in memory, and each append waits instead.
func (t *trio) startSide(ctx context.Context, name string, mode lab.Mode, simulated bool) (s side, stop func(), err error) {
	parent, o := t.dir, lab.Options{Mode: mode, Bin: t.bin}
	if simulated {
		parent, o.Bin = inMemory, t.hookedBin
	}
	c, err := t.startDaemons(ctx, parent, o)
	if err != nil {
		return side{}, nil, err
	}
	leader, err := c.Leader(ctx)
	if err == nil && simulated {
		err = c.DelayAppends(simulatedSync)
	}
	if err != nil {
		c.Close()
		return side{}, nil, err
	}
	return side{name, []string{leader.Bootstrap}}, c.Close, nil
}

func (t *trio) commits(ctx context.Context) error {
	leader, err := t.daemons.Leader(ctx)
	if err != nil {
		return err
	}
	if t.hookedBin, err = lab.Build(ctx, t.dir, lab.FaultsTag); err != nil {
		return err
	}
	sides := []side{
		{"Kafka", strings.Split(t.kafka.Bootstrap(), ",")},
		{"three", []string{leader.Bootstrap}},
	}
	for _, more := range []struct {
		name      string
		mode      lab.Mode
		simulated bool
	}{{"alone", lab.Single, false}, {"three, simulated", lab.Replicated, true}, {"alone, simulated", lab.Single, true}} {
		s, stop, err := t.startSide(ctx, more.name, more.mode, more.simulated)
		if err != nil {
			return err
		}
		defer stop()
		sides = append(sides, s)
	}
	c := commitLoad{t.env, func() []load.Source { return load.CommitsOf(t.theirs, "commits", commitPartitions) }}
	if err := c.warm(ctx, sides, t.kafka); err != nil {
		return err
	}
	one, err := c.compare(ctx, sides[1:], load.Shape{InFlight: 1})
	if err != nil {
		return err
	}
	ports, err := compareClosely(ctx, t.env, []daemonLoad{
		{"follower", t.daemons.Others(leader)[0].Bootstrap, c.sources(leader.Bootstrap)}, {"leader", leader.Bootstrap, c.sources(leader.Bootstrap)},
	}, 8)
	if err != nil {
		return err
	}
	eight, err := c.compare(ctx, sides, load.Shape{InFlight: 8})
	if err != nil {
		return err
	}
	half := eight["Kafka"].rate.median() / 2
	paced, err := c.compare(ctx, sides[:2], load.Shape{InFlight: 1000, Rate: half})
	if err != nil {
		return err
	}
	t.table.addRate("three nodes: OffsetCommit/s, 8 in flight", eight["three"], eight["Kafka"], 20)
	t.table.addLatency(fmt.Sprintf("… p99 ms at %.0f/s, half of what Kafka can do", half), paced["three"], paced["Kafka"], 1.0/3)
	t.table.addRate("… through a follower's port, against the leader's", ports["follower"], ports["leader"], 0.8)
	t.table.addRate("… against a single node, simulated disks of their own", eight["three, simulated"], eight["alone, simulated"], 0.5)
	t.table.addRate("… the same, 1 in flight", one["three, simulated"], one["alone, simulated"], 0.5)
	t.table.addRate("… against a single node, all on one disk", eight["three"], eight["alone"], 0)
	t.table.addRate("… the same, 1 in flight", one["three"], one["alone"], 0.25)
	t.table.note("Three nodes: all on this machine and on one disk, as Kafka's three brokers (RF 3, min ISR 2). A daemon acknowledges when a majority has the commit on disk.")
	t.table.note("A simulated disk is a directory in memory, and a wait of %v in each append.", simulatedSync)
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
		Group: groupAt(addrs[0], "killed"), Topic: "commits", Partitions: commitPartitions, Addrs: addrs, Session: killSession, Pace: killPace,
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
