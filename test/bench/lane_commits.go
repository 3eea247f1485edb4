package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
)

const (
	laneCommitRecords = 50_000
	laneCommitRounds  = 7
	laneCommitSeconds = 4
)

// laneCommits measures what the fence costs the commits of lanes in a cluster of three. It takes the worst case: each commit follows a
// response of its own, which a follower has served. The other side is the binary of -baseline, or else this one with --force.
func laneCommits(ctx context.Context, e *env) error {
	against := cmp.Or(e.baseline, "--force")
	for _, members := range []int{2, 16} {
		ours, theirs, err := compareLaneCommits(ctx, e, members)
		if err != nil {
			return err
		}
		e.table.addRate(fmt.Sprintf("lanes, three nodes: commits/s of %d members, each after a fetch", members), ours, theirs, 0.8)
	}
	e.table.note("The commits of lanes are compared with %s.", against)
	return nil
}

func compareLaneCommits(ctx context.Context, e *env, members int) (ours, theirs figures, err error) {
	sides := []*committingGroup{{bin: e.bin}, {bin: cmp.Or(e.baseline, e.bin)}}
	if e.baseline == "" {
		sides[1].flags = []string{"--force"}
	}
	for _, s := range sides {
		defer func() { err = errors.Join(err, s.close()) }()
		if err := s.start(ctx, e, members); err != nil {
			return ours, theirs, err
		}
	}
	for round := range e.rounds(laneCommitRounds) {
		for _, s := range turns(sides, round) {
			if err := s.measure(e.seconds(laneCommitSeconds)); err != nil {
				return ours, theirs, err
			}
		}
	}
	return sides[0].figures, sides[1].figures, nil
}

// committingGroup is a group on lanes, with a cluster of its own.
type committingGroup struct {
	bin     string
	flags   []string // of lanes enable
	figures figures

	daemons *lab.Cluster
	group   *plainGroup
	active  atomic.Bool
	commits atomic.Int64
}

func (c *committingGroup) start(ctx context.Context, e *env, members int) (err error) {
	topic, err := e.speedTopic(ctx)
	if err != nil {
		return err
	}
	if c.daemons, err = e.startDaemons(ctx, e.dir, lab.Options{Bin: c.bin}); err != nil {
		return err
	}
	follower, err := c.daemons.Follower(ctx, 1)
	if err != nil {
		return err
	}
	if err := enableLanes(ctx, c.bin, follower.Bootstrap, topic, c.flags...); err != nil {
		return err
	}
	c.group = newPlainGroup(ctx, follower.Bootstrap, topic, nil)
	c.group.options = []kgo.Opt{kgo.FetchMaxPartitionBytes(1)} // the smallest responses
	c.group.run = c.run
	if err := c.group.add(members); err != nil {
		return err
	}
	if err := c.group.settle(ctx); err != nil {
		return err
	}
	return backlog(ctx, e.kafka, topic, evenKeys, e.few(laneCommitRecords))
}

// run commits after each response, while the group is active. A lane begins again before its records run out.
func (c *committingGroup) run(_ int, client *kgo.Client) error {
	life := c.group.life
	for life.Err() == nil {
		if !c.active.Load() {
			lab.Pause(life, 10*time.Millisecond)
			continue
		}
		fetches := client.PollFetches(life)
		if err := fetches.Err(); err != nil {
			return err
		}
		if client.CommitUncommittedOffsets(life) == nil {
			c.commits.Add(1)
		}
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			if n := len(p.Records); n > 0 && p.Records[n-1].Offset > p.HighWatermark*9/10 {
				client.SetOffsets(map[string]map[int32]kgo.EpochOffset{p.Topic: {p.Partition: {Epoch: -1}}})
			}
		})
		client.AllowRebalance()
	}
	return life.Err()
}

func (c *committingGroup) measure(span time.Duration) error {
	c.active.Store(true)
	defer c.active.Store(false)
	lab.Pause(c.group.life, span/4)
	before, began := c.commits.Load(), time.Now()
	lab.Pause(c.group.life, span)
	c.figures.rate = append(c.figures.rate, float64(c.commits.Load()-before)/time.Since(began).Seconds())
	return context.Cause(c.group.life)
}

func (c *committingGroup) close() (err error) {
	if c.group != nil {
		err = c.group.close()
	}
	if c.daemons != nil {
		c.daemons.Close()
	}
	return err
}
