package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// plainPace measures one ordinary consumer on a backlog, behind the same daemon.
func plainPace(ctx context.Context, e *env, addr string, law keyLaw, records int) (pace, error) {
	topic, err := e.speedTopic(ctx)
	if err != nil {
		return pace{}, err
	}
	if err := backlog(ctx, e.kafka, topic, law, records); err != nil {
		return pace{}, err
	}
	return consumers(ctx, addr, 1, records, kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
}

// shareBatch is how many records a member of a share group is given at a time: few enough that a partition keeps all of
// them busy, as the broker holds at most 2,000 of its records given out.
const shareBatch = 100

// sharePace measures members of a share group of the real Kafka. They get records in no order, so any of them may work on
// any key.
func sharePace(ctx context.Context, e *env, law keyLaw, members, records int) (pace, error) {
	topic, err := e.speedTopic(ctx)
	if err != nil {
		return pace{}, err
	}
	if err := backlog(ctx, e.kafka, topic, law, records); err != nil {
		return pace{}, err
	}
	if err := shareFromStart(ctx, e.kafka, topic); err != nil {
		return pace{}, err
	}
	return consumers(ctx, e.kafka, members, records, kgo.ShareGroup(topic), kgo.ConsumeTopics(topic),
		kgo.ShareMaxRecords(shareBatch), kgo.ShareMaxRecordsStrict())
}

// shareFromStart lets a share group begin with the oldest record.
func shareFromStart(ctx context.Context, addr, group string) error {
	return setGroupConfig(ctx, addr, group, "share.auto.offset.reset", "earliest")
}

func setGroupConfig(ctx context.Context, addr, group, name, value string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		return err
	}
	defer client.Close()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeGroupConfig, group
	c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	c.Name, c.Op, c.Value = name, kmsg.IncrementalAlterConfigOpSet, &value
	r.Configs = append(r.Configs, c)
	req.Resources = append(req.Resources, r)
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return fmt.Errorf("the offset that share group %s begins at: %w", group, err)
		}
	}
	return nil
}

// consumers lets ordinary consumers handle a backlog, one record at a time each.
func consumers(ctx context.Context, addr string, members, records int, opts ...kgo.Opt) (p pace, err error) {
	t := newTally(records)
	var waits waiters
	defer func() { err = errors.Join(err, waits.close()) }()
	read := &reading{}
	life, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	var run errgroup.Group
	for i := range members {
		client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(addr), kgo.WithHooks(read)}, opts...)...)
		if err != nil {
			cancel()
			return pace{}, err
		}
		run.Go(func() error {
			defer client.Close()
			for life.Err() == nil {
				fetches := client.PollFetches(life)
				if err := fetches.Err0(); err != nil && life.Err() == nil {
					return err
				}
				for _, r := range fetches.Records() {
					if life.Err() != nil {
						return nil
					}
					h, err := waits.handle(fmt.Sprint(i), r, speedCost)
					if err != nil {
						return err
					}
					t.add(h)
				}
			}
			return nil
		})
	}
	failed := make(chan error, 1)
	go func() {
		failed <- run.Wait()
		close(ended)
	}()
	err = t.await(ctx, ended)
	cancel()
	if e := <-failed; e != nil {
		err = e
	}
	if err != nil {
		return pace{}, err
	}
	return t.pace(members, read.bytes.Load()), nil
}
