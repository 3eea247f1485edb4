package rollout

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/kafka/pins"
	"github.com/coordinatord/coordinatord/worker"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The broker's disk is copied after copiedRecords. lostRecords follow, and then the broker returns from the copy and gets refilledRecords.
const copiedRecords, lostRecords, refilledRecords = 500, 500, 800

// reader is a group that notes the values of the records that it handles. Each value is a number of its own.
type reader struct {
	bed         *testbed.Bed
	name, topic string
	bootstrap   string
	options     []kgo.Opt
	members     int  // 0: one
	workers     bool // its members are workers
	runsInCopy  bool // it runs while the disk is copied, so the copy has its guard member
	late        bool // it begins after the copy, which so has none of its offsets
	stopped     bool // it is stopped during the restore

	stops   []func()
	clients []*kgo.Client

	mu      sync.Mutex
	handled map[int]int
}

func (g *reader) group() string { return g.bed.GroupID(g.name) }

func (g *reader) note(r *kgo.Record) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.handled == nil {
		g.handled = make(map[int]int)
	}
	n, _ := strconv.Atoi(string(r.Value))
	g.handled[n]++
}

// counts returns how many values of a range have not been handled, and how many more than once.
func (g *reader) counts(from, n int) (missing, repeated int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for value := from; value < from+n; value++ {
		if g.handled[value] == 0 {
			missing++
		} else if g.handled[value] > 1 {
			repeated++
		}
	}
	return missing, repeated
}

func (g *reader) start(background *testbed.Background) {
	if g.workers {
		c, err := worker.New(worker.Config{
			Brokers: g.bed.Daemons.Addrs(), Group: g.group(), Topics: []string{g.topic}, Workers: worker.Workers("w", 2),
			Handler: func(_ context.Context, r *kgo.Record) error { g.note(r); return nil },
		})
		require.NoError(g.bed.T, err)
		g.stops = append(g.stops, background.Go(func(ctx context.Context) { assert.NoError(g.bed.T, c.Run(ctx)) }))
		return
	}
	for range max(g.members, 1) {
		client := testbed.NewClient(g.bed.T, g.bootstrap, append([]kgo.Opt{
			kgo.ClientID(g.group()), kgo.ConsumerGroup(g.group()), kgo.ConsumeTopics(g.topic), kgo.FetchMaxWait(500 * time.Millisecond),
			kgo.HeartbeatInterval(time.Second), kgo.AutoCommitMarks(), kgo.AutoCommitInterval(500 * time.Millisecond),
		}, g.options...)...)
		g.clients = append(g.clients, client)
		g.stops = append(g.stops, background.Go(func(ctx context.Context) {
			for ctx.Err() == nil {
				for _, r := range client.PollFetches(ctx).Records() {
					g.note(r)
					client.MarkCommitRecords(r)
				}
			}
		}), client.Close)
	}
}

func (g *reader) stop() {
	for _, stop := range g.stops {
		stop()
	}
	g.stops, g.clients = nil, nil
}

// awaitMirrored waits until Kafka has an offset of the group.
func (g *reader) awaitMirrored(offset int64) {
	g.bed.Await(fmt.Sprintf("Kafka has the offset %d of %s", offset, g.group()), func(c *assert.CollectT) {
		offsets, err := g.bed.Admin().FetchOffsets(g.bed.T.Context(), g.group())
		require.NoError(c, err)
		require.Equal(c, offset, offsets[g.bed.Topic][0].At)
	})
}

func produceValues(bed *testbed.Bed, from, n int) {
	var records []*kgo.Record
	for value := from; value < from+n; value++ {
		records = append(records, &kgo.Record{Key: fmt.Append(nil, value%50), Value: fmt.Append(nil, value)})
	}
	bed.Produce(bed.Producer(), records) // a new client, which knows nothing of the lost log
}

// readersOf returns a group of each kind.
func readersOf(bed *testbed.Bed) []*reader {
	view := bed.Topic + "-view"
	bed.Command(bed.T, "views", "create", view, "--of", bed.Topic, "--factor", "4")
	groups := []*reader{
		{name: "classic"},
		{name: "consumer", options: []kgo.Opt{kgo.ServerSideBalancer()}},
		{name: "classic-in-copy", runsInCopy: true},
		{name: "consumer-in-copy", runsInCopy: true, options: []kgo.Opt{kgo.ServerSideBalancer()}},
		{name: "late", late: true},
		{name: "stopped", stopped: true},
		{name: "view", topic: view},
		{name: "lanes", members: 2},
		{name: "workers", workers: true},
	}
	for _, g := range groups {
		g.bed, g.bootstrap = bed, bed.Daemons.Bootstrap()
		if g.topic == "" {
			g.topic = bed.Topic
		}
	}
	return groups
}

// The broker starts from the copied state twice, and so reaches the same leader epoch twice. No consumer fetches before the log has regrown,
// so none can tell. One daemon runs throughout, and the other is down until the log has regrown.
func TestRestoredBrokers(t *testing.T) {
	if !selected("restored-brokers", false) {
		return
	}
	cluster := testbed.StartKafka(t, kafkaOptions(1))
	watching, away := testbed.Start(t, testbed.Options{Kafka: cluster}), testbed.Start(t, testbed.Options{Kafka: cluster})
	control := &reader{bed: watching, name: "on-kafka", topic: watching.Topic, bootstrap: cluster.Bootstrap()}
	groups, background := append(append(readersOf(watching), readersOf(away)...), control), testbed.NewBackground(t)
	each := func(f func(*reader)) {
		for _, g := range groups {
			f(g)
		}
	}
	produce := func(from, n int) {
		produceValues(watching, from, n)
		produceValues(away, from, n)
	}

	produce(0, copiedRecords)
	each(func(g *reader) {
		if !g.late {
			g.start(background)
		}
	})
	each(func(g *reader) {
		if !g.late {
			g.awaitMirrored(copiedRecords)
		}
		if !g.runsInCopy {
			g.stop()
		}
	})
	broker, data, saved := cluster.Broker(1), filepath.Join(cluster.Dir(), "1", "data"), filepath.Join(t.TempDir(), "data")
	require.NoError(t, broker.Stop(t.Context()))
	require.NoError(t, os.CopyFS(saved, os.DirFS(data)))
	require.NoError(t, broker.Start(t.Context()))

	each(func(g *reader) {
		if !g.runsInCopy {
			g.start(background)
		}
	})
	for _, bed := range []*testbed.Bed{watching, away} {
		bed.Await("the group has lanes", func(c *assert.CollectT) { bed.Command(c, "lanes", "enable", bed.GroupID("lanes"), testbed.OrderByKey) })
	}
	produce(copiedRecords, lostRecords)
	each(func(g *reader) {
		g.awaitMirrored(copiedRecords + lostRecords)
		if g.stopped {
			g.stop()
		}
		for _, client := range g.clients {
			client.PauseFetchTopics(g.topic)
		}
	})

	away.Daemons.Kill()
	broker.Kill()
	require.NoError(t, os.RemoveAll(data))
	require.NoError(t, os.CopyFS(data, os.DirFS(saved)))
	require.NoError(t, broker.Start(t.Context()))
	produce(copiedRecords+lostRecords, refilledRecords)
	require.NoError(t, away.Daemons.Start(t.Context()))

	each(func(g *reader) {
		for _, client := range g.clients {
			client.ResumeFetchTopics(g.topic)
		}
		if g.stopped {
			g.start(background)
		}
	})
	assert.EventuallyWithT(t, func(c *assert.CollectT) {
		each(func(g *reader) {
			missing, _ := g.counts(copiedRecords+lostRecords, refilledRecords)
			assert.Zero(c, missing, "new records that %s has skipped", g.group())
		})
	}, *patience, testbed.Interval)
	if t.Failed() {
		return
	}
	each(func(g *reader) { g.awaitMirrored(copiedRecords + refilledRecords) })
}

// Kafka accepts the offsets of a transaction that names no member, even beside the guard member.
func TestAStrayCommitRewindsNobody(t *testing.T) {
	if !selected("stray-commit", false) {
		return
	}
	const before, after = 500, 100
	bed := testbed.Start(t, testbed.Options{})
	groups, background := readersOf(bed)[:2], testbed.NewBackground(t)
	produceValues(bed, 0, before)
	for _, g := range groups {
		g.start(background)
	}
	for i, g := range groups {
		g.awaitMirrored(before)
		var stray kadm.Offsets
		stray.AddOffset(bed.Topic, 0, int64(i*before/2), -1)
		bed.Await("Kafka takes the stray commit", func(c *assert.CollectT) {
			require.NoError(c, pins.CommitIf(t.Context(), bed.Direct, g.group(), g.group(), stray, func() error { return nil }))
		})
	}
	produceValues(bed, before, after)
	for _, g := range groups {
		g.awaitMirrored(before + after)
		missing, repeated := g.counts(0, before+after)
		require.Zero(t, missing)
		require.Zero(t, repeated)
	}
}
