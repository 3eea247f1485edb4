package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
)

const (
	replayMembers = 4
	replayRecords = 60_000
	replayCost    = 2 * time.Millisecond
	// replayPoll is the least time of a full poll.
	replayPoll = maxPollRecords * replayCost
	// consumerHeartbeat is Kafka's default for the consumer protocol.
	consumerHeartbeat = 5 * time.Second
)

// replayGroup is a kind of group that is reset while it works through a backlog.
type replayGroup struct {
	name      string
	heartbeat time.Duration
	options   []kgo.Opt
	lanes     bool
}

// replayRunning measures the longest time for which a member handles nothing. On Kafka the members have to stop for the reset.
func replayRunning(ctx context.Context, e *env) error {
	d, err := e.daemon(ctx)
	if err != nil {
		return err
	}
	groups := []replayGroup{
		{name: "eager", heartbeat: defaultHeartbeat, options: []kgo.Opt{kgo.Balancers(kgo.RangeBalancer())}},
		{name: "cooperative", heartbeat: defaultHeartbeat},
		{name: "consumer-protocol", heartbeat: consumerHeartbeat, options: []kgo.Opt{kgo.ServerSideBalancer()}},
		{name: "lanes", heartbeat: defaultHeartbeat, lanes: true},
	}
	tables := make([]table, len(groups))
	err = atOnce(groups, func(i int, g replayGroup) error {
		var pauses [2]spread
		err := atOnce([]string{d.Bootstrap, e.kafka}, func(side int, addr string) (err error) {
			pauses[side], err = g.measure(ctx, e, addr, fmt.Sprint("replay-", g.name, "-", side))
			return err
		})
		if goal := (2*g.heartbeat + replayPoll).Seconds(); err == nil {
			tables[i].add(row{
				what: "replay of a running group, " + g.name + ": the longest pause of a member, s", ours: pauses[0].String(),
				theirs: pauses[1].String() + ", with a restart", target: fmt.Sprintf("<= %v, no restart", goal), holds: goalIf(slices.Max(pauses[0]) <= goal),
			})
		}
		return err
	})
	e.table.extend(tables...)
	return err
}

func (g replayGroup) measure(ctx context.Context, e *env, addr, topic string) (pauses spread, err error) {
	partitions := replayMembers
	if g.lanes && addr != e.kafka {
		partitions, err = 1, enableLanes(ctx, e.bin, addr, topic)
	}
	if err = errors.Join(err, e.topic(ctx, topic, partitions)); err != nil {
		return nil, err
	}
	var watch replayWatch
	start := func() (*plainGroup, error) {
		members := newPlainGroup(ctx, addr, topic, watch.handle)
		members.options = append([]kgo.Opt{kgo.ClientID(topic)}, g.options...)
		return members, members.add(replayMembers)
	}
	members, err := start()
	defer func() { err = errors.Join(err, members.close()) }()
	if err = errors.Join(err, members.settle(ctx), fillForReplay(ctx, e.kafka, topic), watch.await(ctx)); err != nil {
		return nil, err
	}
	for round := range e.rounds(5) {
		lab.Pause(ctx, 2*time.Second+time.Duration(round)*g.heartbeat/5) // the command meets each phase of the heartbeats
		watch.reset()
		if addr == e.kafka {
			if err := errors.Join(members.close(), resetStopped(ctx, addr, topic)); err != nil {
				return nil, err
			}
			members, err = start()
		} else if out, failure := exec.CommandContext(ctx, e.bin, "groups", "reset-offsets", topic, "--topic", topic, "--to-earliest", "--running",
			"--execute", "--bootstrap", addr).CombinedOutput(); failure != nil {
			err = fmt.Errorf("groups reset-offsets: %w: %s", failure, out)
		}
		watch.expect()
		if err = errors.Join(err, watch.await(ctx)); err != nil {
			return nil, err
		}
		pauses = append(pauses, watch.reset().Seconds())
	}
	return pauses, nil
}

func fillForReplay(ctx context.Context, addr, topic string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ClientID("bench-producer"), kgo.DefaultProduceTopic(topic))
	if err != nil {
		return err
	}
	defer client.Close()
	records := make([]*kgo.Record, replayRecords)
	for i := range records {
		records[i] = &kgo.Record{Key: []byte(keyName(i))}
	}
	return client.ProduceSync(ctx, records...).FirstErr()
}

func resetStopped(ctx context.Context, addr, topic string) error {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(addr))
	if err != nil {
		return err
	}
	defer admin.Close()
	var offsets kadm.Offsets
	for p := range int32(replayMembers) {
		offsets.AddOffset(topic, p, 0, -1)
	}
	return admin.CommitAllOffsets(ctx, topic, offsets)
}

// replayWatch finds the longest time between two records of a member.
type replayWatch struct {
	mu       sync.Mutex
	last     [replayMembers]time.Duration
	longest  time.Duration
	expected time.Duration // each member is to have a record after this time
}

func (w *replayWatch) handle(ctx context.Context, member int, _ *kgo.Record) error {
	w.mu.Lock()
	now := monotonic()
	w.longest, w.last[member] = max(w.longest, now-w.last[member]), now
	w.mu.Unlock()
	lab.Pause(ctx, replayCost)
	return nil
}

// reset returns the longest pause so far, and forgets it.
func (w *replayWatch) reset() (longest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	longest, w.longest = w.longest, 0
	return longest
}

func (w *replayWatch) expect() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.expected = monotonic()
}

func (w *replayWatch) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for {
		w.mu.Lock()
		working := slices.Min(w.last[:]) > w.expected
		w.mu.Unlock()
		if working {
			return nil
		}
		if err := pause(ctx); err != nil {
			return fmt.Errorf("not all members have had a record: %w", err)
		}
	}
}
