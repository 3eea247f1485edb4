package main

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/test/load"
)

// groupSize is the shape of a consumer group. No group has more members than partitions, so every member has to get one.
type groupSize struct{ members, partitions int }

func (s groupSize) topic() string { return fmt.Sprintf("consumer-%d", s.partitions) }

var (
	smallGroup  = groupSize{10, 20}
	mediumGroup = groupSize{100, 200}
	groupSizes  = []groupSize{smallGroup, mediumGroup, {1000, 1000}}
)

// The changes of a group that are timed.
const (
	allStart  = "all start at once"
	oneLeaves = "one leaves"
	oneJoins  = "one joins"
)

// rebalanceTimes are seconds until the group is stable, by change.
type rebalanceTimes map[string]spread

// consumerProtocol measures groups of the consumer protocol (KIP-848). The heartbeats come first, as they warm up Kafka's JVM.
func consumerProtocol(ctx context.Context, e *env) error {
	for _, size := range groupSizes {
		if err := e.topic(ctx, size.topic(), size.partitions); err != nil {
			return err
		}
	}
	err := compareHeartbeats(ctx, e, "ConsumerGroupHeartbeat", 2, load.CheckConsumerHeartbeat, func(c *load.Conn, group string) (memberBeats, error) {
		members, err := stableGroup(ctx, c, group, groupSize{1, smallGroup.partitions})
		if err != nil {
			return memberBeats{}, err
		}
		return memberBeats{members[0].FullHeartbeatRequest(), members[0].HeartbeatRequest()}, nil
	})
	if err != nil {
		return err
	}
	if err := e.flushDisk(ctx); err != nil {
		return err
	}
	if err := consumerMemory(ctx, e); err != nil {
		return err
	}
	return consumerRebalances(ctx, e)
}

// consumerRebalances compares both sides with their defaults. The daemon's heartbeat interval is the shorter one, so a second daemon
// shows what is left of the gain with Kafka's.
func consumerRebalances(ctx context.Context, e *env) error {
	onDaemon := func(args ...string) ([]rebalanceTimes, error) {
		d, err := e.daemon(ctx, args...)
		if err != nil {
			return nil, err
		}
		defer d.Kill()
		return timeGroups(ctx, e, d.Bootstrap)
	}
	ours, err := onDaemon()
	if err != nil {
		return fmt.Errorf("ours: %w", err)
	}
	slow, err := onDaemon("--group.consumer.heartbeat.interval.ms", "5000")
	if err != nil {
		return fmt.Errorf("ours with Kafka's interval: %w", err)
	}
	kafka, err := timeGroups(ctx, e, e.kafka)
	if err != nil {
		return fmt.Errorf("kafka: %w", err)
	}
	for i, size := range groupSizes {
		for _, change := range []string{allStart, oneLeaves, oneJoins} {
			theirs := kafka[i][change]
			ratio := ours[i][change].median() / theirs.median()
			what := fmt.Sprintf("%d members, %s, s until stable", size.members, change)
			e.table.add(row{what, ours[i][change].String(), theirs.String(), fmt.Sprintf("%.2f", ratio), "<= 0.3 x", verdictIf(ratio <= 0.3)})
			e.table.add(row{
				what: "  with Kafka's heartbeat interval of 5 s", ours: slow[i][change].String(),
				ratio: fmt.Sprintf("%.2f", slow[i][change].median()/theirs.median()),
			})
		}
	}
	return nil
}

// timeGroups returns the times of each of groupSizes. The groups run side by side, since they mostly wait.
func timeGroups(ctx context.Context, e *env, addr string) ([]rebalanceTimes, error) {
	all := make([]rebalanceTimes, len(groupSizes))
	work, ctx := errgroup.WithContext(ctx)
	for i, size := range groupSizes {
		work.Go(func() (err error) {
			if all[i], err = timeGroup(ctx, addr, size, e.rounds(3)); err != nil {
				return fmt.Errorf("%d members: %w", size.members, err)
			}
			e.say("consumer group of %d members at %s: %v s", size.members, addr, all[i])
			return nil
		})
	}
	return all, work.Wait()
}

// timeGroup makes each change as soon as the group is stable. A member has just sent a heartbeat then, so the change waits for a whole
// interval: the worst case, on both sides.
func timeGroup(ctx context.Context, addr string, size groupSize, rounds int) (rebalanceTimes, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	g := &consumerGroup{addr: addr, name: groupAt(addr, size.topic()), topic: size.topic(), fail: cancel, owners: newOwnership(size.partitions)}
	defer g.running.Wait()
	defer cancel(nil)
	took, err := g.join(ctx, size.members)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", allStart, err)
	}
	times := rebalanceTimes{allStart: {took.Seconds()}}
	for range rounds {
		if took, err = g.leave(ctx); err != nil {
			return nil, fmt.Errorf("%s: %w", oneLeaves, err)
		}
		times[oneLeaves] = append(times[oneLeaves], took.Seconds())
		if took, err = g.join(ctx, 1); err != nil {
			return nil, fmt.Errorf("%s: %w", oneJoins, err)
		}
		times[oneJoins] = append(times[oneJoins], took.Seconds())
	}
	return times, nil
}

// consumerMemory measures how much a daemon grows by members in stable groups, without their connections.
func consumerMemory(ctx context.Context, e *env) error {
	const groups = 100
	// Members of a finished group send no more heartbeats, and must not expire before the last group is formed.
	s, err := e.server("--pprof", "--group.consumer.session.timeout.ms", "600000")
	if err != nil {
		return err
	}
	d, err := s.Start(ctx)
	if err != nil {
		return err
	}
	defer d.Kill()
	empty, err := footprintOf(ctx, s, d)
	if err != nil {
		return err
	}
	var work errgroup.Group
	for g := range groups {
		work.Go(func() error {
			c, err := load.Dial(d.Bootstrap)
			if err != nil {
				return err
			}
			defer c.Close()
			_, err = stableGroup(ctx, c, fmt.Sprintf("memory-%d", g), mediumGroup)
			return err
		})
	}
	if err := work.Wait(); err != nil {
		return err
	}
	full, err := footprintOf(ctx, s, d)
	if err != nil {
		return err
	}
	members := int64(groups * mediumGroup.members)
	e.table.add(row{what: fmt.Sprintf("%d members in %d consumer groups, live heap, bytes a member", members, groups), ours: fmt.Sprint((full.heap - empty.heap) / members)})
	e.table.add(row{what: "  resident memory without page cache, bytes a member", ours: fmt.Sprint((full.own - empty.own) / members)})
	return nil
}
