package demo

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// plainBatch is how many records a plain consumer handles between two polls. It commits beside that, as the workers do.
const plainBatch = 20

// plain is an ordinary consumer of a group: it knows partitions, and handles their records one after another.
type plain struct {
	name   string // in the trace
	client *kgo.Client
	quit   chan struct{}
	ended  chan struct{}
	err    error

	committing atomic.Bool
}

func startPlain(ctx context.Context, name, bootstrap, group, topic string, session time.Duration, h *simulatedHandler, failed func(error), opts ...kgo.Opt) (*plain, error) {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(bootstrap), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.Balancers(kgo.RangeBalancer()),
		kgo.SessionTimeout(session), kgo.HeartbeatInterval(heartbeat), kgo.RebalanceTimeout(10 * time.Second),
		kgo.AutoCommitMarks(), kgo.BlockRebalanceOnPoll(),
	}, opts...)...)
	if err != nil {
		return nil, err
	}
	p := &plain{name: name, client: client, quit: make(chan struct{}), ended: make(chan struct{})}
	go func() {
		defer close(p.ended)
		p.err = p.consume(ctx, h)
		if p.err != nil {
			failed(fmt.Errorf("the plain consumer ended: %w", p.err))
		}
	}()
	return p, nil
}

// consume handles records until leave is called.
func (p *plain) consume(ctx context.Context, h *simulatedHandler) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer p.client.CloseAllowingRebalance()
	polling, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		select {
		case <-p.quit:
		case <-polling.Done():
		}
		stop()
	}()
	for polling.Err() == nil {
		fetches := p.client.PollRecords(polling, plainBatch)
		if err := fetches.Err0(); err != nil && polling.Err() == nil {
			return err
		}
		for _, r := range fetches.Records() {
			if polling.Err() != nil {
				break
			}
			if err := h.handle(ctx, p.name, 0, r); err != nil {
				return err
			}
			p.client.MarkCommitRecords(r)
		}
		p.commit(ctx)
		p.client.AllowRebalance()
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return p.client.CommitMarkedOffsets(ctx)
}

// commit starts a commit unless one is in flight; autocommit makes up for a skipped or failed one. A short autocommit interval would
// not do: franz-go queues a commit at each tick, and on a slow disk a rebalance times out behind that queue.
func (p *plain) commit(ctx context.Context) {
	if p.committing.CompareAndSwap(false, true) {
		p.client.CommitOffsets(ctx, p.client.MarkedOffsets(), func(*kgo.Client, *kmsg.OffsetCommitRequest, *kmsg.OffsetCommitResponse, error) {
			p.committing.Store(false)
		})
	}
}

// leave lets the consumer finish its record, commit and leave.
func (p *plain) leave() error {
	close(p.quit)
	<-p.ended
	return p.err
}
