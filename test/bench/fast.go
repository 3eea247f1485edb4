package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/load"
)

// fastLanes compares a group on the lanes of one partition with one on eight partitions, and the daemon's processor time with its floor.
// The members do no work.
func fastLanes(ctx context.Context, e *env) error {
	var costs, floors spread
	lanes := pass{shape: onePartition, group: true}
	lanes.then = func(r passResult) error {
		floor, err := e.floorPerGB(ctx, r.topic)
		costs, floors = append(costs, r.cpuPerGB()), append(floors, floor)
		return err
	}
	err := e.compareRates(ctx, []rateSide{
		{"", pass{shape: eightPartitions, group: true}, 0, 0},
		{"eight fast consumers on lanes, records/s", lanes, 0, 0.55},
	})
	if err != nil {
		return err
	}
	ratio := costs.over(floors)
	e.table.add(row{
		"… the daemon's processor seconds for each GB", fmt.Sprintf("%.2f", costs.median()), fmt.Sprintf("%.2f (floor)", floors.median()),
		ratio.String(), "<= 3 x", verdictIf(ratio.median() <= 3),
	})
	return nil
}

// fastViews does the same for a view, also on data that is costly to compress.
func fastViews(ctx context.Context, e *env) error {
	numbers := func(s topicShape) topicShape {
		s.ratio, s.numbers = 2, true
		return s
	}
	return e.compareRates(ctx, []rateSide{
		{"", pass{shape: eightPartitions}, 0, 0},
		{"eight fast consumers on a view, records/s", pass{shape: onePartition, factor: viewFactor}, 0, 0.55},
		{"", pass{shape: numbers(eightPartitions)}, 0, 0},
		{"… on data that compresses 2:1", pass{shape: numbers(onePartition), factor: viewFactor}, 2, 0.55},
		{"… the same with " + uncompressedViews, pass{shape: numbers(onePartition), factor: viewFactor, args: []string{uncompressedViews}}, 2, 0.55},
	})
}

// measureFastGroup lets a group of eight settle with its fetches paused, and then measures how it reads a backlog. A paused member
// answers no challenge, so lanes are forced.
func (d *viewDaemon) measureFastGroup(ctx context.Context, bin string, b workload, lanes bool) (_ usage, err error) {
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	group := fmt.Sprint("fast-", d.Pid()) // the guard member of an earlier pass is still in its group at Kafka
	if err := commitStart(d.Bootstrap, group, b.topic); err != nil {
		return usage{}, err
	}
	if lanes {
		if err := enableLanes(ctx, bin, d.Bootstrap, group, "--force"); err != nil {
			return usage{}, err
		}
	}
	var left atomic.Int64
	left.Store(int64(b.merged().shares[0].records))
	done := make(chan struct{})
	finish := sync.OnceFunc(func() { close(done) })
	g := newPlainGroup(ctx, d.Bootstrap, b.topic, nil)
	g.options = []kgo.Opt{kgo.ConsumerGroup(group), kgo.HeartbeatInterval(500 * time.Millisecond), kgo.FetchIsolationLevel(kgo.ReadUncommitted())}
	g.paused = true
	g.calm = 6 * time.Second // a member fetches a new lane after its next Metadata request, and franz-go leaves 5 s between two
	g.run = func(_ int, client *kgo.Client) error {
		for {
			fetches := client.PollFetches(g.life)
			if err := errors.Join(g.life.Err(), fetches.Err()); err != nil {
				return err
			}
			if left.Add(-int64(fetches.NumRecords())) <= 0 {
				finish()
			}
			client.AllowRebalance()
		}
	}
	defer func() { err = errors.Join(err, g.close()) }()
	if err := g.add(viewFactor); err != nil {
		return usage{}, err
	}
	if err := g.settle(ctx); err != nil {
		return usage{}, err
	}
	return d.measure(ctx, func() error {
		began := time.Now()
		g.resume()
		select {
		case <-done:
			g.mu.Lock()
			defer g.mu.Unlock()
			if g.changed.After(began) {
				return errors.New("the group has rebalanced, so records may have been counted twice")
			}
			return nil
		case <-g.life.Done():
			return fmt.Errorf("the group has stopped with %d records left", left.Load())
		}
	})
}

// commitStart commits offset 0 of partition 0. A partition with records is not split before a commit.
func commitStart(addr, group, topic string) error {
	conn, err := load.Dial(addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.Retry = true
	resp, err := conn.Request(load.CommitRequest(group, topic, 1, 0))
	if err != nil {
		return err
	}
	return load.CheckCommit(resp)
}
