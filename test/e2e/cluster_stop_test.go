package e2e

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/worker"
)

// trafficKeys is the number of keys that the producer of a traffic uses in turn.
const trafficKeys = 6

// traffic is a producer of numbered records, and groups of one member each that consume and commit them.
type traffic struct {
	t        *testing.T
	ctx      context.Context
	stop     context.CancelFunc
	running  sync.WaitGroup
	seeds    []string
	produced atomic.Int64
	readers  []*reader
}

// reader is a member of a classic group, or a worker.
type reader struct {
	progress
	name      string
	committed atomic.Int64 // records that were handled at its last acknowledged commit; a worker counts them as they are handled
}

func (c *testCluster) seeds() (seeds []string) {
	for _, d := range c.nodes {
		seeds = append(seeds, d.Bootstrap)
	}
	return seeds
}

// startTraffic starts the producer and the members, each with the whole list of daemons.
func (c *testCluster) startTraffic(members int) *traffic {
	c.t.Helper()
	require.NoError(c.t, c.kafka.CreateTopic("orders", 3, nil))
	l := &traffic{t: c.t, seeds: c.seeds()}
	l.ctx, l.stop = context.WithCancel(c.t.Context())
	c.t.Cleanup(l.running.Wait)
	producer := kafkaClient(c.t, l.seeds[0], kgo.SeedBrokers(l.seeds...))
	l.running.Go(func() {
		for n, pace := uint64(0), time.Tick(100*time.Millisecond); l.ctx.Err() == nil; n++ {
			r := &kgo.Record{Topic: "orders", Key: fmt.Append(nil, n%trafficKeys), Value: binary.BigEndian.AppendUint64(nil, n/trafficKeys)}
			if err := producer.ProduceSync(l.ctx, r).FirstErr(); l.ctx.Err() == nil && assert.NoError(c.t, err) {
				l.produced.Add(1)
			}
			<-pace
		}
	})
	for i := range members {
		l.startMember(fmt.Sprint("member-", i))
	}
	return l
}

func (l *traffic) newReader(name string) *reader {
	r := &reader{name: name, next: map[string]uint64{}}
	l.readers = append(l.readers, r)
	return r
}

func (l *traffic) startMember(group string) {
	r := l.newReader(group)
	client := kafkaClient(l.t, l.seeds[0], kgo.SeedBrokers(l.seeds...), kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	l.running.Go(func() {
		for l.ctx.Err() == nil {
			fetches := client.PollFetches(l.ctx)
			fetches.EachRecord(r.handle)
			// franz-go gives up a commit whose coordinator cannot be dialled, as it does with Kafka.
			if handled, _, _ := r.seen(); fetches.NumRecords() > 0 && client.CommitRecords(l.ctx, fetches.Records()...) == nil {
				r.committed.Store(int64(handled))
			}
		}
	})
}

// startWorker returns a count of the times that the worker has lost key ranges.
func (l *traffic) startWorker() (lost *atomic.Int64) {
	r, lost := l.newReader("workers"), new(atomic.Int64)
	client, err := worker.New(worker.Config{
		Brokers: l.seeds, Group: r.name, Topics: []string{"orders"}, SessionTimeout: 2 * lab.Timeout,
		Handler: func(_ context.Context, record *kgo.Record) error {
			r.handle(record)
			handled, _, _ := r.seen()
			r.committed.Store(int64(handled))
			return nil
		},
		OnLost: func([]worker.Range) { lost.Add(1) },
		Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(l.t, err)
	l.running.Go(func() { _ = client.Run(l.ctx) }) // its orderly end is not the subject
	return lost
}

// awaitProgress waits until each reader has committed more records than are produced now. None may be skipped or out of key order.
func (l *traffic) awaitProgress() {
	l.t.Helper()
	goal := l.produced.Load() + 1
	for _, r := range l.readers {
		lab.Await(l.t, func(a *lab.Attempt) {
			_, _, wrong := r.seen()
			require.Empty(l.t, wrong, r.name)
			require.Greater(a, r.committed.Load(), goal, r.name)
		})
	}
}

// startSteady starts two groups of a raw client, which rejoins only when the coordinator demands it. The returned function requires that
// they commit again, have never had to rejoin, and have lost no commit.
func (c *testCluster) startSteady() (undisturbed func()) {
	c.t.Helper()
	steady := lab.StartSteady(c.t.Context(), 2, load.SteadyConfig{Group: "steady", Topic: "orders", Partitions: 3, Addrs: c.seeds(), Pace: 100 * time.Millisecond})
	c.t.Cleanup(func() { _ = steady.Stop() })
	undisturbed = func() {
		c.t.Helper()
		_, err := steady.Served(testContext(c.t))
		require.NoError(c.t, err)
		require.Zero(c.t, steady.Tally().Joins, "the coordinator demanded a rebalance")
	}
	undisturbed()
	return undisturbed
}

// TestRollingRestart: the three daemons are stopped and started one after another. Clients go on without a loss, and the coordinator
// demands no rebalance. Whether a client library rejoins on its own depends on its backoff; make rolling measures that.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	for _, brokers := range []int{3, 1} {
		t.Run(fmt.Sprint(brokers), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3, brokers)
			c.start(1, 2, 3)
			l := c.startTraffic(3)
			defer l.stop()
			lost, undisturbed := l.startWorker(), c.startSteady()
			l.awaitProgress()
			for _, d := range c.nodes {
				require.Equal(t, exitOK, d.terminate())
				l.awaitProgress()
				undisturbed()
				c.start(d.ID)
			}
			l.awaitProgress()
			require.Zero(t, lost.Load(), "the worker lost its key ranges")
		})
	}
}

// TestMembersFindAnotherDaemon when one dies: those too whose group is looked for at one of its brokers, although they have no
// other reason to ask for the brokers.
func TestMembersFindAnotherDaemon(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 3)
	c.start(1, 2, 3)
	nodes := c.awaitAdvertised([]int{1, 2, 3}, onEach)
	l := c.startTraffic(9)
	defer l.stop()
	l.awaitProgress()
	for _, dead := range nodes[:2] {
		c.node(dead).Kill()
		l.awaitProgress()
		c.start(dead)
	}
}
