package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/test/lab"
)

const (
	batchSeconds = 3 // for the records of one partition or lane in a response, however many
	batchMembers = 3
	// batchRecords fill 40 responses of 1 MiB.
	batchRecords = 40 << 20 / (backlogValue + 20)
)

// laneBatches compares members on lanes that pay for each batch, as for a bulk insert, with one such member on Kafka.
func laneBatches(ctx context.Context, e *env) error {
	d, err := laneDaemon(ctx, e)
	if err != nil {
		return err
	}
	defer d.Kill()
	sides, err := laneSides(ctx, e, d, 1)
	if err != nil {
		return err
	}
	var times [2]time.Duration
	both, ctx := errgroup.WithContext(ctx)
	for i, members := range [...]int{batchMembers, 1} {
		both.Go(func() (err error) {
			times[i], err = drainInBatches(ctx, e, sides[i], members)
			return err
		})
	}
	if err := both.Wait(); err != nil {
		return err
	}
	ratio := times[0].Seconds() / times[1].Seconds()
	e.table.add(row{
		what: "lanes: 3 members that pay for each batch drain a backlog, s", ours: fmt.Sprintf("%.1f", times[0].Seconds()),
		theirs: fmt.Sprintf("%.1f", times[1].Seconds()), ratio: fmt.Sprintf("%.2f", ratio), target: "<= 1 x", holds: verdictIf(ratio <= 1),
	})
	e.table.note("batches: %v for each partition or lane of a response; %d records come at once when the group has settled. Kafka's column is one member.",
		e.seconds(batchSeconds), e.few(batchRecords))
	return nil
}

// drainInBatches returns the time from the arrival of a backlog until a settled group has handled it.
func drainInBatches(ctx context.Context, e *env, side laneSide, members int) (_ time.Duration, err error) {
	t := newTally(e.few(batchRecords))
	g := newPlainGroup(ctx, side.addr, side.topic, nil)
	g.run = func(_ int, client *kgo.Client) error {
		for {
			fetches := client.PollFetches(g.life)
			if err := errors.Join(g.life.Err(), fetches.Err()); err != nil {
				return err
			}
			fetches.EachPartition(func(p kgo.FetchTopicPartition) {
				if len(p.Records) > 0 {
					lab.Pause(g.life, e.seconds(batchSeconds))
				}
				for _, r := range p.Records {
					t.add(handling{offset: r.Offset})
				}
			})
			_ = client.CommitUncommittedOffsets(g.life) // a refused commit costs the time of its repeats
			client.AllowRebalance()
		}
	}
	defer func() { err = errors.Join(err, g.close()) }()
	if err := g.add(members); err != nil {
		return 0, err
	}
	if err := g.settle(ctx); err != nil {
		return 0, err
	}
	if err := backlog(ctx, e.kafka, side.topic, evenKeys, t.want); err != nil {
		return 0, err
	}
	begin := time.Now()
	err = t.await(ctx, g.life.Done())
	return time.Since(begin), err
}
