package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/suite"
)

const (
	viewFactor     = 4
	laneMembers    = 3
	streamsThreads = 2
)

// A loadKind describes a load.
type loadKind struct {
	name       string
	partitions int32
	setUp      func(*load, context.Context) error
}

// loadKinds returns the loads. The first is the view that grows.
func loadKinds(bin binaries, kafka, dir string) []loadKind {
	return []loadKind{
		{"a view that grows", 1, (*load).readView},
		{"a view", 1, (*load).readView},
		{"a split group", 1, func(l *load, ctx context.Context) error { return l.readLanes(ctx, bin.old) }},
		{"a streams group", streamsThreads, func(l *load, ctx context.Context) error { return l.runStreams(ctx, "copy", kafka, dir) }},
		{"a scaled application", 1, func(l *load, ctx context.Context) error { return l.runScaled(ctx, bin, kafka, dir) }},
		{"a guarded group", 2, func(l *load, ctx context.Context) error { return l.readGuarded(ctx, kafka) }},
		{"a group with a parked key", 1, func(l *load, ctx context.Context) error { return l.readParked(ctx, bin) }},
	}
}

// upgrade replaces the daemons under loads that the old release has set up. The topic of one view grows when the first daemon is upgraded.
func upgrade(ctx context.Context, cluster *suite.Cluster, from lab.Release, clients []*suite.Client, dir string, bin binaries) (*suite.Rolled, error) {
	fmt.Fprintln(os.Stdout, "restarting the daemons: upgrade from", from)
	var loads []*load
	for i, kind := range loadKinds(bin, cluster.Kafka(), dir) {
		l := &load{name: kind.name, topic: fmt.Sprint("rolling-load-", i), daemons: cluster.Bootstrap()}
		defer l.close()
		if err := l.start(ctx, cluster.Kafka(), kind.partitions, kind.setUp); err != nil {
			return nil, fmt.Errorf("%s: %w", l.name, err)
		}
		loads = append(loads, l)
	}
	var errs []error
	cluster.BeforeRoll = func() {
		for _, l := range loads {
			epoch, err := l.epoch(ctx)
			l.firstEpoch = epoch
			errs = append(errs, err)
		}
	}
	defer func() { cluster.BeforeRoll = nil }()
	cluster.Change = func(n *lab.Node) {
		n.Bin = bin.new
		if n.ID == 2 {
			errs = append(errs, loads[0].grow(ctx))
		}
	}
	r, err := suite.RunRolling(ctx, cluster, clients, filepath.Join(dir, "rolling-upgrade"))
	if err := errors.Join(append(errs, err)...); err != nil {
		return nil, err
	}
	for _, l := range loads {
		if err := l.finish(ctx); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", l.name, err))
			continue
		}
		fmt.Fprintf(os.Stdout, "%s: all %d records were read once\n", l.name, l.written)
	}
	return r, errors.Join(errs...)
}

// readView creates a view of the topic, and reads it in a group and as a reader that keeps its own offsets.
func (l *load) readView(ctx context.Context) error {
	view := l.topic + ".x4"
	own, err := l.connect(l.daemons)
	if err != nil {
		return err
	}
	admin, starts := kadm.NewClient(own), kadm.Offsets{}
	for p := range int32(viewFactor) {
		starts.AddOffset(view, p, 0, -1)
	}
	// Not every broker knows the new topic at once.
	err = await(ctx, func() error {
		_, err := admin.CreateTopic(ctx, -1, -1, map[string]*string{"view.of": &l.topic, "view.factor": new(strconv.Itoa(viewFactor))}, view)
		return err
	})
	if err != nil {
		return fmt.Errorf("create it: %w", err)
	}
	if err := await(ctx, func() error { return admin.CommitAllOffsets(ctx, l.topic, starts) }); err != nil {
		return fmt.Errorf("commit its first offsets: %w", err)
	}
	own.AddConsumeTopics(view)
	l.read("the reader with its own offsets", "own", own)
	// The member would skip the records of a partition in which its group has no offset.
	return l.join(l.daemons, view, "member", kgo.NewOffset().AtEnd())
}

// grow adds two partitions to the topic, and returns once they have records.
func (l *load) grow(ctx context.Context) error {
	l.grown = true
	admin := kadm.NewClient(l.kafka)
	grown, err := admin.CreatePartitions(ctx, 2, l.topic)
	if err := errors.Join(err, grown.Error()); err != nil {
		return err
	}
	return await(ctx, func() error {
		if ends, _ := admin.ListEndOffsets(ctx, l.topic); ends[l.topic][2].Offset <= 0 {
			return fmt.Errorf("the new partitions of %s get no records", l.topic)
		}
		return nil
	})
}

// readLanes starts a group with lanes, and returns once all its members share the partition.
func (l *load) readLanes(ctx context.Context, bin string) error {
	err := l.prepare(ctx, bin, "lanes", "enable", l.topic)
	for i := 0; i < laneMembers && err == nil; i++ {
		err = l.join(l.daemons, l.topic, fmt.Sprint("lanes-", i), kgo.NewOffset().AtStart())
	}
	if err != nil {
		return err
	}
	l.afterwards = l.awaitSplit
	return l.awaitSplit(ctx)
}

// awaitSplit waits until the latest records have gone to all members.
func (l *load) awaitSplit(ctx context.Context) error {
	return await(ctx, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		members := make(map[string]bool)
		for _, calls := range l.calls {
			for _, call := range calls[max(0, len(calls)-2*loadKeys):] {
				members[call.Member] = true
			}
		}
		if len(members) < laneMembers {
			return fmt.Errorf("%d of %d members get records", len(members), laneMembers)
		}
		return nil
	})
}

// runStreams runs a topology of Streams.java on the topic, in a streams group, and reads its output from Kafka itself.
func (l *load) runStreams(ctx context.Context, topology, kafka, dir string) error {
	results := l.topic + "-results"
	if _, err := kadm.NewClient(l.kafka).CreateTopic(ctx, 1, 3, nil, results); err != nil {
		return fmt.Errorf("create its output: %w", err)
	}
	java, err := suite.Java(ctx, "test/interop/drivers/java/Streams.java")
	if err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(dir, "streams-"+topology+".log"))
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }() // The child has its own.
	cmd := exec.Command(java[0], slices.Concat([]string{"-Djava.io.tmpdir=" + dir, "-Dorg.apache.logging.log4j.level=WARN"}, java[1:], []string{
		topology, "topic=" + l.topic, "application.id=" + l.topic, "bootstrap.servers=" + l.daemons,
		"group.protocol=streams", fmt.Sprint("num.stream.threads=", streamsThreads),
	})...)
	cmd.Stdout, cmd.Stderr = log, log
	application, err := realkafka.StartProcess(cmd)
	if err != nil {
		return err
	}
	l.cleanup = append(l.cleanup, application.Kill)
	output, errOutput := l.connect(kafka, kgo.ConsumeTopics(results))
	admin, errAdmin := l.connect(l.daemons)
	if err := errors.Join(errOutput, errAdmin); err != nil {
		return err
	}
	l.read("the reader of its output", "streams", output)
	l.epoch = func(ctx context.Context) (int32, error) { return stableEpoch(ctx, admin, l.topic) }
	return nil
}

// stableEpoch waits until a streams group is stable with all its threads, and returns its epoch.
func stableEpoch(ctx context.Context, admin *kgo.Client, group string) (epoch int32, err error) {
	err = await(ctx, func() error {
		req := kmsg.StreamsGroupDescribeRequest{Groups: []string{group}}
		resp, err := req.RequestWith(ctx, admin)
		if err != nil {
			return err
		}
		g := resp.Groups[0]
		if g.State != "Stable" || len(g.Members) != streamsThreads {
			return errors.Join(kerr.ErrorForCode(g.ErrorCode), fmt.Errorf("the streams group is %q, with %d members", g.State, len(g.Members)))
		}
		epoch = g.Epoch
		return nil
	})
	return epoch, err
}
