package main

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker"
)

// traffic is members of groups that commit what somebody produces, all the time.
type traffic struct {
	t       *testing.T
	ctx     context.Context
	stop    context.CancelFunc
	clients []*kgo.Client
	harsh   atomic.Bool // daemons die: franz-go gives a commit up whose coordinator cannot be dialled, as it does with Kafka
	done    sync.WaitGroup
	members []*groupMember
}

// groupMember is the only member of its group.
type groupMember struct {
	group             string
	commits, assigned atomic.Int64
	lost              atomic.Int64 // partitions that it did not give back by itself
}

func (c *trio) seeds() (seeds []string) {
	for _, d := range c.daemons {
		seeds = append(seeds, d.bootstrap)
	}
	return seeds
}

// newTraffic starts members and a producer, each with the whole list of daemons, and waits until all have committed.
func (c *trio) newTraffic(topic string, members int) *traffic {
	c.t.Helper()
	seeds := c.seeds()
	produce(c.t, seeds[0], topic, 0, 1)
	ctx, cancel := context.WithCancel(context.Background())
	l := &traffic{t: c.t, ctx: ctx, stop: cancel}
	c.t.Cleanup(l.end)
	producer := l.client(seeds, kgo.DefaultProduceTopic(topic))
	l.done.Go(func() {
		// Clusters are tested side by side: as much as there is time for would be no more than enough for one of them.
		for pace := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-pace {
			if err := producer.ProduceSync(ctx, &kgo.Record{Value: []byte("v")}).FirstErr(); err != nil && ctx.Err() == nil {
				c.t.Errorf("a record was not produced: %v", err)
			}
		}
	})
	for i := range members {
		m := &groupMember{group: fmt.Sprint("member-", i)}
		l.members = append(l.members, m)
		client := l.client(seeds, kgo.ConsumerGroup(m.group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
			kgo.FetchMaxWait(100*time.Millisecond),
			kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { m.assigned.Add(1) }),
			kgo.OnPartitionsLost(func(context.Context, *kgo.Client, map[string][]int32) { m.lost.Add(1) }))
		l.done.Go(func() {
			for ctx.Err() == nil {
				fetches := client.PollFetches(ctx)
				if fetches.NumRecords() == 0 {
					continue
				}
				if err := client.CommitRecords(ctx, fetches.Records()...); err != nil && ctx.Err() == nil {
					if l.harsh.Load() {
						continue
					}
					c.t.Errorf("%s: a commit failed: %v", m.group, err)
				}
				m.commits.Add(1)
			}
		})
	}
	l.goOn()
	return l
}

// goOn waits until every member has committed anew.
func (l *traffic) goOn() {
	l.t.Helper()
	for _, m := range l.members {
		n := m.commits.Load()
		require.Eventually(l.t, func() bool { return m.commits.Load() > n+1 }, 60*time.Second, 5*time.Millisecond, m.group)
	}
}

// end may come when no daemon runs any more.
func (l *traffic) end() {
	l.stop()
	for _, client := range l.clients {
		client.CloseAllowingRebalance()
	}
	l.done.Wait()
}

func (l *traffic) client(seeds []string, opts ...kgo.Opt) *kgo.Client {
	l.t.Helper()
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(seeds...))...)
	require.NoError(l.t, err)
	l.clients = append(l.clients, client)
	return client
}

// rangeWorker is a worker of a range group.
type rangeWorker struct {
	handled, lost atomic.Int64
}

func (l *traffic) worker(seeds []string, topic string) *rangeWorker {
	l.t.Helper()
	w := &rangeWorker{}
	client, err := worker.New(worker.Config{
		Brokers: seeds, Group: "workers", Topics: []string{topic},
		Handler: func(context.Context, *kgo.Record) error { w.handled.Add(1); return nil },
		OnLost:  func([]worker.Range) { w.lost.Add(1) },
		Logger:  slog.New(slog.DiscardHandler),
	})
	require.NoError(l.t, err)
	l.done.Go(func() { _ = client.Run(l.ctx) }) // that it gives everything back at the end matters to nobody
	return w
}

// TestRollingRestart: all three daemons are stopped and started anew, one after another, and no client notices more than an ended
// connection.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	for _, brokers := range []int{3, 1} {
		t.Run(fmt.Sprint(brokers), func(t *testing.T) {
			t.Parallel()
			rollingRestart(t, brokers)
		})
	}
}

func rollingRestart(t *testing.T, brokers int) {
	c := newTrioBeside(t, 3, brokers)
	c.start(1, 2, 3)
	c.awaitAdvertised([]int{1, 2, 3}, func(nodes []int) bool { return len(nodes) == brokers })
	l := c.newTraffic("orders", 6)
	defer l.end()
	w := l.worker(c.seeds(), "orders")
	require.Eventually(t, func() bool { return w.handled.Load() > 0 }, 60*time.Second, 5*time.Millisecond)
	for id := 1; id <= 3; id++ {
		require.Equal(t, exitOK, c.daemons[id-1].terminate())
		l.goOn()
		n := w.handled.Load()
		require.Eventually(t, func() bool { return w.handled.Load() > n }, 60*time.Second, 5*time.Millisecond)
		c.start(id)
	}
	l.goOn()
	require.Zero(t, w.lost.Load(), "a worker lost its key ranges")
	for _, m := range l.members {
		require.Equal(t, int64(1), m.assigned.Load(), "%s: there was a rebalance", m.group)
	}
}

// TestMembersFindAnotherDaemon when one dies: those too whose group is looked for at one of its brokers, although they have no
// other reason to ask for the brokers.
func TestMembersFindAnotherDaemon(t *testing.T) {
	t.Parallel()
	c := newTrioBeside(t, 3, 3)
	c.start(1, 2, 3)
	nodes := c.awaitAdvertised([]int{1, 2, 3}, onEach)
	l := c.newTraffic("orders", 9)
	defer l.end()
	l.harsh.Store(true)
	for _, dead := range nodes[:2] {
		c.daemons[dead-1].kill()
		l.goOn()
		c.start(dead)
	}
}
