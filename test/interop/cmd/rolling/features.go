package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	parkedKey   = "7"
	scaleFactor = 2
)

// binaries are the paths of the programs before and after the upgrade.
type binaries struct{ old, new string }

// command runs an operator's command against the daemons.
func (l *load) command(ctx context.Context, bin string, args ...string) error {
	if out, err := exec.CommandContext(ctx, bin, append(args, "--bootstrap", l.daemons)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

// prepare repeats a command until it succeeds: the daemons of a new cluster may not have announced its feature yet.
func (l *load) prepare(ctx context.Context, bin string, args ...string) error {
	return await(ctx, func() error { return l.command(ctx, bin, args...) })
}

// count returns how many of the group's records match.
func (l *load) count(match func(oracle.HandlerCall) bool) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, call := range l.calls[groupReader] {
		if match(call) {
			n++
		}
	}
	return n
}

// readGuarded starts a group that comes from Kafka. After the upgrade it must still be guarded and mirrored, and roll back.
func (l *load) readGuarded(ctx context.Context, kafka string) error {
	var starts kadm.Offsets
	starts.AddOffset(l.topic, 0, 0, -1)
	starts.AddOffset(l.topic, 1, 0, -1)
	if err := await(ctx, func() error { return kadm.NewClient(l.kafka).CommitAllOffsets(ctx, l.topic, starts) }); err != nil {
		return fmt.Errorf("commit its first offsets: %w", err)
	}
	l.afterwards = func(ctx context.Context) error {
		if err := l.awaitGuarded(ctx); err != nil {
			return err
		}
		return l.rollBack(ctx, kafka)
	}
	if err := l.join(l.daemons, l.topic, "guarded", kgo.NewOffset().AtEnd()); err != nil {
		return err
	}
	return l.awaitGuarded(ctx)
}

// awaitGuarded waits until Kafka's group has only the guard member, and offsets beyond the records that were written before the call.
func (l *load) awaitGuarded(ctx context.Context) error {
	var written int64
	l.locked(func() { written = int64(l.written) })
	admin := kadm.NewClient(l.kafka)
	return await(ctx, func() error {
		groups, err := admin.DescribeGroups(ctx, l.topic)
		if members := groups[l.topic].Members; len(members) != 1 || members[0].ClientID != guardmember.ClientID {
			return errors.Join(err, fmt.Errorf("the group has %d members on Kafka, and not just the guard member", len(members)))
		}
		offsets, err := admin.FetchOffsets(ctx, l.topic)
		var mirrored int64
		offsets.Each(func(o kadm.OffsetResponse) { mirrored += o.At })
		if mirrored <= written {
			return errors.Join(err, fmt.Errorf("the offsets on Kafka cover %d of %d records", mirrored, written))
		}
		return nil
	})
}

// rollBack adds a member at Kafka's address, and waits until it gets records.
func (l *load) rollBack(ctx context.Context, kafka string) error {
	const newcomer = "on-kafka"
	if err := l.join(kafka, l.topic, newcomer, kgo.NewOffset().AtEnd()); err != nil {
		return err
	}
	return await(ctx, func() error {
		if l.count(func(call oracle.HandlerCall) bool { return call.Member == newcomer }) == 0 {
			return errors.New("a member at Kafka's address gets no records")
		}
		return nil
	})
}

// readParked starts a group and parks a key. The key must wait throughout the upgrade, and is then retried.
func (l *load) readParked(ctx context.Context, bin binaries) error {
	if err := l.prepare(ctx, bin.old, "lanes", "enable", l.topic); err != nil {
		return err
	}
	if err := l.join(l.daemons, l.topic, "parked", kgo.NewOffset().AtStart()); err != nil {
		return err
	}
	if err := l.prepare(ctx, bin.old, "keys", "park", "--group", l.topic, "--topic", l.topic, "--key", parkedKey); err != nil {
		return err
	}
	isParked := func(call oracle.HandlerCall) bool { return *call.Key == parkedKey }
	err := await(ctx, func() error {
		const rounds = 50 // of all keys; more than one poll of a lane that is catching up
		l.mu.Lock()
		defer l.mu.Unlock()
		if calls := l.calls[groupReader]; len(calls) < rounds*loadKeys || slices.ContainsFunc(calls[len(calls)-rounds*loadKeys:], isParked) {
			return errors.New("the other keys do not go on without the parked one")
		}
		return nil
	})
	before := l.count(isParked)
	l.afterwards = func(ctx context.Context) error {
		if n := l.count(isParked) - before; n > 0 {
			return fmt.Errorf("%d records of the parked key were delivered", n)
		}
		return l.command(ctx, bin.new, "keys", "retry", "--group", l.topic, "--key", parkedKey)
	}
	return err
}

// runScaled has Kafka Streams count the records of each key, and scales it. After the upgrade it must have the same tasks, and scale again.
func (l *load) runScaled(ctx context.Context, bin binaries, kafka, dir string) error {
	l.number = numberOfCount
	if err := l.runStreams(ctx, "count", kafka, dir); err != nil {
		return err
	}
	// Only the application's own clients are shown tasks instead of real partitions.
	admin, err := l.connect(l.daemons, kgo.ClientID(l.topic+"-00000000-0000-0000-0000-000000000000-admin"))
	if err != nil {
		return err
	}
	scale := func(ctx context.Context, bin string, from, to int) error {
		if err := awaitTasks(ctx, admin, l.topic, from); err != nil {
			return err
		}
		if err := l.command(ctx, bin, "streams", "scale", l.topic, "--factor", strconv.Itoa(to), "--assume-earliest", "--yes"); err != nil {
			return err
		}
		return awaitTasks(ctx, admin, l.topic, to)
	}
	l.afterwards = func(ctx context.Context) error { return scale(ctx, bin.new, scaleFactor, 2*scaleFactor) }
	if err := l.awaitReaders(ctx); err != nil { // so that there is state to divide
		return err
	}
	return scale(ctx, bin.old, 1, scaleFactor)
}

// numberOfCount returns the number of the record that gives its key a count. So lost state shows as repeats.
func numberOfCount(r *kgo.Record) int64 {
	key, _ := strconv.ParseInt(string(r.Key), 10, 64)
	return (int64(binary.BigEndian.Uint64(r.Value))-1)*loadKeys + key
}

// awaitTasks waits until a streams group has so many active tasks, and as many busy threads as those allow.
func awaitTasks(ctx context.Context, admin *kgo.Client, group string, want int) error {
	return await(ctx, func() error {
		resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{group}}).RequestWith(ctx, admin)
		if err != nil {
			return err
		}
		tasks, busy := 0, 0
		for _, m := range resp.Groups[0].Members {
			for _, ids := range m.Assignment.ActiveTasks { // the topology has one subtopology
				tasks += len(ids.Partitions)
				busy++
			}
		}
		if tasks != want || busy != min(want, streamsThreads) {
			return fmt.Errorf("%d of %d tasks are active, on %d threads", tasks, want, busy)
		}
		return nil
	})
}
