package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

const (
	startingGroups = 1000
	offsetsTopic   = "__consumer_offsets"
	// guardsPatience bounds each step of the measurement.
	guardsPatience = 5 * time.Minute
)

// guardRun is three daemons and many classic groups beside one broker. Both sides have the default initial rebalance delay.
type guardRun struct {
	*env
	broker  *realkafka.Broker
	direct  *kgo.Client
	daemons *lab.Cluster
	leader  *lab.Node
	groups  manyGroups
}

// guards measures the guard members of groups that start at once, run through an election, and stop at once.
func guards(ctx context.Context, e *env) error {
	return withGuardRun(ctx, e, func(r *guardRun) error { return r.measureGuards(ctx) })
}

// withGuardRun starts the broker and the daemons, and stops them after measure.
func withGuardRun(ctx context.Context, e *env, measure func(*guardRun) error) error {
	kafka, err := realkafka.Start(ctx, realkafka.Options{Measured: true, Properties: map[string]string{
		"group.initial.rebalance.delay.ms":   "3000",
		"group.coordinator.append.linger.ms": "10", // in place of replication
	}})
	if err != nil {
		return err
	}
	defer kafka.Close()
	defer func(shared string) { e.kafka = shared }(e.kafka)
	e.kafka = kafka.Bootstrap()
	if err := e.coordinates(ctx); err != nil {
		return err
	}
	if err := e.topic(ctx, manyTopic, 1); err != nil {
		return err
	}
	r := &guardRun{env: e, broker: kafka.Brokers()[0]}
	if r.direct, err = kgo.NewClient(kgo.SeedBrokers(e.kafka)); err != nil {
		return err
	}
	defer r.direct.Close()
	if r.daemons, err = lab.Start(ctx, lab.Options{
		Bin: e.bin, Kafka: e.kafka, FirstBroker: 1, Args: []string{"--raft-heartbeat-timeout=3s"}, // five processes share the cores
	}); err != nil {
		return err
	}
	defer r.daemons.Close()
	defer r.keepLogs()
	return measure(r)
}

func (r *guardRun) measureGuards(ctx context.Context) (err error) {
	for _, step := range []func(context.Context) error{r.start, r.start, r.idle, r.elect, r.stop} {
		if r.leader, err = r.daemons.Leader(ctx); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, guardsPatience)
		err := step(ctx)
		cancel()
		if err != nil {
			return err
		}
	}
	r.table.addCondition("… warnings of members or commits on Kafka, where there were none", r.logged("members on the daemon and on Kafka")+r.logged("mirror of a running group has stopped"), 0)
	r.table.note("Guard members: three daemons beside one broker, whose initial rebalance delay is 3 s and which needs 10 ms for a write.")
	return nil
}

func (r *guardRun) keepLogs() {
	for _, n := range r.daemons.Nodes {
		if r.trace != "" {
			_ = os.WriteFile(filepath.Join(r.trace, fmt.Sprintf("guards-%d.log", n.ID)), []byte(n.Log.String()), 0o644) // only a help
		}
	}
}

func (r *guardRun) logged(text string) (lines float64) {
	for _, n := range r.daemons.Nodes {
		lines += float64(strings.Count(n.Log.String(), text))
	}
	return lines
}

// until waits for a count of groups to reach 0.
func (r *guardRun) until(ctx context.Context, what string, count func(context.Context) (int, error)) error {
	for {
		n, err := count(ctx)
		if n == 0 && err == nil {
			return nil
		}
		if !await.Sleep(ctx, 500*time.Millisecond) {
			return fmt.Errorf("%d groups are still %s (last error: %s): %w", n, what, fmt.Sprint(err), ctx.Err())
		}
	}
}

func (r *guardRun) start(ctx context.Context) error {
	n, what := startingGroups, "%d classic groups start at once: until all are guarded, s"
	if r.quick {
		n /= 10
	}
	if len(r.groups) > 0 {
		what = "… and %d more"
	}
	began := time.Now()
	groups, err := startGroups(r.leader.Daemon().Bootstrap, fmt.Sprint("guarded-", len(r.groups)), n)
	if err != nil {
		return err
	}
	r.say("%d groups run after %v", n, time.Since(began).Round(time.Millisecond))
	r.groups = append(r.groups, groups...)
	if err := groups.commit(r.leader.Daemon().Bootstrap); err != nil {
		return err
	}
	if err := r.until(ctx, "unguarded", r.unguarded); err != nil {
		return err
	}
	r.table.addCondition(fmt.Sprintf(what, n), time.Since(began).Seconds(), 20)
	return nil
}

func (r *guardRun) unguarded(ctx context.Context) (int, error) {
	_, body, err := r.leader.Get(ctx, "/v1/groups")
	if err != nil {
		return 0, err
	}
	var list httpapi.Groups
	err = json.Unmarshal(body, &list)
	return len(r.groups) - len(slices.DeleteFunc(list.Groups, func(g httpapi.GroupSummary) bool { return g.Phase != "guarded" })), err
}

// unmirrored counts the groups whose last commit Kafka lacks. Only a guard member can write it there.
func (r *guardRun) unmirrored(ctx context.Context) (n int, err error) {
	fetched := kadm.NewClient(r.direct).FetchManyOffsets(ctx, r.groups.names()...)
	for _, m := range r.groups {
		if o, _ := fetched[m.Group].Fetched.Lookup(manyTopic, 0); o.At != m.offset {
			n++
		}
	}
	return n, fetched.Error()
}

// idle measures what the guard members cost while nothing changes.
func (r *guardRun) idle(ctx context.Context) error {
	if err := r.until(ctx, "not mirrored", r.unmirrored); err != nil {
		return err
	}
	pids := []int{r.leader.Daemon().Pid(), r.broker.Pid()}
	used := make([]time.Duration, len(pids))
	for _, sign := range []time.Duration{-1, 1} { // the first span lets the broker's compiler finish
		lab.Pause(ctx, r.seconds(20))
		for i, pid := range pids {
			cpu, err := lab.CPUOf(pid)
			if err != nil {
				return err
			}
			used[i] += sign * cpu
		}
	}
	cores := func(i int) string { return fmt.Sprintf("%.2f", used[i].Seconds()/r.seconds(20).Seconds()) }
	r.table.add(row{what: fmt.Sprintf("%d guarded groups without commits, cores used", len(r.groups)), ours: cores(0), theirs: cores(1)})
	return nil
}

func (r *guardRun) elect(ctx context.Context) error {
	before, err := kadm.NewClient(r.direct).ListEndOffsets(ctx, offsetsTopic)
	if err != nil {
		return err
	}
	began := time.Now()
	r.leader.Kill()
	if r.leader, err = r.daemons.Leader(ctx); err != nil {
		return err
	}
	if err := r.groups.commit(r.leader.Daemon().Bootstrap); err != nil {
		return err
	}
	if err := r.until(ctx, "not mirrored", r.unmirrored); err != nil {
		return err
	}
	took := time.Since(began)
	lab.Pause(ctx, r.seconds(5)) // for a rebalance that follows a later heartbeat
	rebalances, err := r.rebalancesSince(ctx, before)
	r.table.add(row{what: "… kill -9 of the leader: rebalances at Kafka", ours: fmt.Sprint(rebalances), target: "0", holds: verdictIf(rebalances == 0)})
	r.table.add(row{what: "… until Kafka has a new commit of each group, s", ours: fmt.Sprintf("%.3g", took.Seconds())})
	return err
}

// rebalancesSince counts the records of groups in the offsets topic. Kafka writes one at the end of each rebalance.
func (r *guardRun) rebalancesSince(ctx context.Context, from kadm.ListedOffsets) (n int, err error) {
	const groupKey = 2
	to, err := kadm.NewClient(r.direct).ListEndOffsets(ctx, offsetsTopic)
	if err != nil {
		return 0, err
	}
	var left int64
	to.Each(func(end kadm.ListedOffset) { left += end.Offset - from[offsetsTopic][end.Partition].Offset })
	reader, err := kgo.NewClient(kgo.SeedBrokers(r.kafka), kgo.ConsumePartitions(from.KOffsets()))
	if err != nil {
		return 0, err
	}
	defer reader.Close()
	for left > 0 {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return n, err
		}
		for _, record := range fetches.Records() {
			if record.Offset < to[offsetsTopic][record.Partition].Offset {
				left--
			}
			if binary.BigEndian.Uint16(record.Key) == groupKey {
				n++
			}
		}
	}
	return n, nil
}

func (r *guardRun) stop(ctx context.Context) error {
	began := time.Now()
	if err := r.groups.leave(r.leader.Daemon().Bootstrap); err != nil {
		return err
	}
	err := r.until(ctx, "held on Kafka", func(ctx context.Context) (int, error) {
		listed, err := (&kmsg.ListGroupsRequest{StatesFilter: []string{"Stable", "PreparingRebalance", "CompletingRebalance"}}).RequestWith(ctx, r.direct)
		if err != nil {
			return 0, err
		}
		return len(listed.Groups), nil
	})
	r.table.add(row{what: "… all stop at once: until Kafka's groups are empty, s", ours: fmt.Sprintf("%.3g", time.Since(began).Seconds())})
	r.table.add(row{what: "… releases that failed", ours: fmt.Sprint(r.logged("will be tried again")), target: "0", holds: verdictIf(r.logged("will be tried again") == 0)})
	return err
}
