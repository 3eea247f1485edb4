package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// backlogGroup settles with its fetches paused, and then reads whole topics at full speed. Its members commit after each poll and before
// a rebalance, so none reads a record twice.
type backlogGroup struct {
	*plainGroup
	topics []*filledTopic
	names  []string
	left   atomic.Int64 // records
}

func newBacklogGroup(ctx context.Context, addr, name string, topics ...*filledTopic) *backlogGroup {
	g := &backlogGroup{plainGroup: newPlainGroup(ctx, addr, name, nil), topics: topics}
	for _, t := range topics {
		g.names = append(g.names, t.name)
		g.left.Add(int64(t.records()))
	}
	g.options = []kgo.Opt{kgo.ConsumeTopics(g.names...), kgo.ClientID(name), kgo.HeartbeatInterval(time.Second)}
	g.paused, g.run = true, g.poll
	g.calm = 6 * time.Second // as in measureFastGroup
	return g
}

func (g *backlogGroup) join(members int) error {
	for _, t := range g.topics {
		if err := commitStart(g.addr, g.topic, t.name, t.partitions); err != nil {
			return err
		}
	}
	if err := g.add(members); err != nil {
		return err
	}
	return g.settle(g.life)
}

func (g *backlogGroup) poll(_ int, client *kgo.Client) error {
	for {
		fetches := client.PollFetches(g.life)
		if err := errors.Join(g.life.Err(), fetches.Err()); err != nil {
			return err
		}
		records := fetches.NumRecords()
		if err := client.CommitUncommittedOffsets(g.life); err != nil {
			return fmt.Errorf("a commit has failed, so records may be counted twice: %w", err)
		}
		g.left.Add(-int64(records))
		client.AllowRebalance()
	}
}

func (g *backlogGroup) drain() error {
	g.resume()
	for g.left.Load() > 0 {
		if err := pause(g.life); err != nil {
			return fmt.Errorf("the group has stopped with %d records left: %w", g.left.Load(), err)
		}
	}
	return nil
}
