package lanelogs

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// TestTable changes a log in one way for each row. The cells of a row are groups on the topic, a view, lanes and key ranges: with a daemon
// that stays up or is dead during the change, and with members that run on or resume after it. Two plain consumers on Kafka itself are the
// controls. They skip no record, so no cell may.
func TestTable(t *testing.T) {
	t.Run("one broker", func(t *testing.T) {
		proxy := testbed.StartProxy(t)
		options := kafkaOptions(1)
		options.Listeners = []realkafka.Listener{proxy.Listener}
		o := testbed.Options{Kafka: testbed.StartKafka(t, options)}
		t.Run("shrunken log", func(t *testing.T) { shrunkenLog(t, o) }) // restarts the broker
		t.Run("slow broker", func(t *testing.T) { slowBroker(t, o, proxy) })
	})
	t.Run("shared broker", func(t *testing.T) {
		o := testbed.Options{Kafka: testbed.SharedKafka(t)}
		for name, play := range map[string]func(*testing.T, testbed.Options){
			"retention":        retention,
			"unread retention": unreadRetention,
			"compaction":       compaction,
			"aborted tail":     abortedTail,
			"open transaction": openTransaction,
			"recreated topic":  recreatedTopic,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				play(t, o)
			})
		}
	})
	t.Run("three brokers", func(t *testing.T) {
		o := testbed.Options{Kafka: testbed.StartKafka(t, kafkaOptions(3)), Topic: testbed.Topic{Replicas: []int32{2, 3}}}
		t.Run("clean election", func(t *testing.T) { cleanElection(t, o) })
		t.Run("unclean election", func(t *testing.T) { uncleanElection(t, o) })
		t.Run("regrown log", func(t *testing.T) { regrownLog(t, o) })
	})
}

// The log start passes the last commits for all quiet keys. A needless OFFSET_OUT_OF_RANGE would send a member to the log end.
func retention(t *testing.T, o testbed.Options) {
	r := newRow(t, o, kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	r.begin()
	r.send(r.Direct, 1, 300)
	r.rest("one busy key")
	r.change(func() {
		r.DeleteRecords(r.End)
		r.send(r.Direct, spread, 3)
	})
	r.end()
}

// The log start passes records that stopped groups have not read, and comes to lie within a batch.
func unreadRetention(t *testing.T, o testbed.Options) {
	r := newRow(t, o)
	r.begin()
	r.change(func() {
		unread := r.send(r.Direct, spread, 6)
		setFate(unread[:200], optional)
		r.DeleteRecords(unread[200].Offset)
	})
	r.end()
}

// Compaction erases the records at and around the committed offsets.
func compaction(t *testing.T, o testbed.Options) {
	o.Topic.Configs = map[string]string{"segment.ms": "100", "min.cleanable.dirty.ratio": "0"}
	r := newRow(t, o)
	r.begin()
	r.change(func() {
		for range 3 {
			setFate(r.send(r.Direct, spread, 2), optional)
		}
		kept := r.send(r.Direct, spread, 1)
		setFate(kept[:1], optional) // its key rolls the segments
		r.Configure("cleanup.policy", "compact")
		r.Await("the log is compacted", func(c *assert.CollectT) {
			setFate(r.send(r.Direct, 1, 1), optional)
			require.Equal(c, kept[1].Offset, r.readLog()[0].Offset)
		})
		r.send(r.Direct, 1, 1)
	})
	r.rest("compacted")
	r.Configure("cleanup.policy", "delete") // further records must not erase unread ones
	r.end()
}

// The last records of all quiet keys are aborted, and so are the last of the log.
func abortedTail(t *testing.T, o testbed.Options) {
	r := newRow(t, o)
	producer := r.transactionalProducer()
	abort := func() {
		require.NoError(t, producer.BeginTransaction())
		setFate(r.send(producer, spread, 1), forbidden)
		require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryAbort))
	}
	r.begin()
	r.change(func() {
		abort()
		r.send(r.Direct, 1, 300)
		abort()
	})
	r.end()
}

// No offset may pass the first record of a transaction that commits later.
func openTransaction(t *testing.T, o testbed.Options) {
	r := newRow(t, o)
	producer := r.transactionalProducer()
	r.begin()
	var unstable []*entry
	r.change(func() {
		r.send(r.Direct, 1, 100)
		require.NoError(t, producer.BeginTransaction())
		unstable = slices.Concat(r.send(producer, spread, 2), r.send(r.Direct, 1, 100))
	})
	setFate(unstable, forbidden)
	r.rest("while it is open")
	r.await("only stable records", func() {}, func(_ context.Context, c *cell) error { return r.judge(c).Err() })
	r.change(func() { require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit)) })
	setFate(unstable, required)
	r.end()
}

// The new log is longer than the old one, so a position that outlived its topic would skip records.
func recreatedTopic(t *testing.T, o testbed.Options) {
	r := newRow(t, o)
	r.begin()
	r.change(func() {
		r.DeleteTopic(r.Topic)
		r.CreateTopic(r.Topic, o.Topic)
		r.Direct = r.plainProducer() // franz-go keeps a topic's id
		r.send(r.Direct, spread, int(r.End)/spread+2)

		// A view waits for its operator.
		require.NoError(t, r.restarted.Daemons.Start(t.Context()))
		leave(r.cellsWith(func(c *cell) bool { return c.reader == onView }))
		r.views("update", r.view)
	})
	r.end()
}

// Each request of the daemons and the controls takes longer than a second, until all groups are at rest.
func slowBroker(t *testing.T, o testbed.Options, proxy *testbed.Proxy) {
	o.Via = proxy.Listener.Advertised
	r := newRow(t, o)
	r.begin()
	r.change(func() { proxy.SetDelay(1200 * time.Millisecond) })
	for range 20 {
		r.send(r.Direct, spread, 1)
		lab.Pause(t.Context(), heartbeat)
	}
	r.send(r.Direct, 1, 100)
	r.rest("while it is slow")
	proxy.SetDelay(0)
	r.end()
}

// Kafka is restored from a snapshot of its disk. It starts from that state twice, and so reaches the same leader epoch twice.
func shrunkenLog(t *testing.T, o testbed.Options) {
	r := newRow(t, o)
	for _, c := range r.cells {
		// With an epoch that has not ended, franz-go would resume at the log end, from any coordinator that still has the offset.
		c.adjust = func(record *kgo.Record) { record.LeaderEpoch = -1 }
	}
	broker, data := o.Kafka.Broker(1), filepath.Join(o.Kafka.Dir(), "1", "data")
	snapshot := filepath.Join(t.TempDir(), "data")
	r.send(r.Direct, spread, 2)
	restoredEnd := r.End
	require.NoError(t, broker.Stop(t.Context()))
	require.NoError(t, os.CopyFS(snapshot, os.DirFS(data)))
	require.NoError(t, broker.Start(t.Context()))
	r.send(r.Direct, spread, 10)
	r.begin()
	formerEnd, formerEpoch := r.End, r.FirstPartition(t).LeaderEpoch
	var truncated time.Time
	r.change(func() {
		broker.Kill()
		require.NoError(t, os.RemoveAll(data))
		require.NoError(t, os.CopyFS(data, os.DirFS(snapshot)))
		require.NoError(t, broker.Start(t.Context()))
		truncated = time.Now()
		r.replace(restoredEnd, 2)
		require.Equal(t, formerEpoch, r.FirstPartition(t).LeaderEpoch)
	})
	r.rest("while the log is shorter")
	r.replaceOwners(truncated)
	r.send(r.Direct, spread, int(formerEnd)/spread)
	r.end()
}

func cleanElection(t *testing.T, o testbed.Options) {
	r := newRow(t, o)
	r.begin()
	r.change(func() {
		idempotent := r.Producer(producerOptions...) // a batch that meets an election is sent again
		for _, replicas := range [][]int32{{3, 2}, {2, 3}, {3, 2}} {
			r.send(idempotent, spread, 2)
			r.Elect(kadm.ElectPreferredReplica, replicas, 2)
		}
		r.send(idempotent, 1, 100)
	})
	r.end()
}

// The new leader's log stays shorter than the committed offsets until all groups have noticed.
func uncleanElection(t *testing.T, o testbed.Options) {
	r := newRow(t, o)
	replicated := r.outrunFollower()
	r.change(func() {
		r.loseLeader()
		r.Elect(kadm.ElectLiveReplica, []int32{3, 2}, 1)
		r.replace(replicated, 1)
	})
	r.rest("while the log is shorter")
	r.send(r.Direct, spread, 10)
	r.end()
}

// The new leader's log grows past the committed offsets before either daemon looks.
func regrownLog(t *testing.T, o testbed.Options) {
	r := newRow(t, o)
	replicated := r.outrunFollower()
	r.change(func() {
		r.loseLeader()
		require.NoError(t, r.Daemons.Nodes[0].Hang())
		r.Elect(kadm.ElectLiveReplica, []int32{3, 2}, 1)
		r.replace(replicated, 10)
		require.NoError(t, r.Daemons.Nodes[0].Wake())
	})
	r.end()
}

// replaceOwners gives the lanes to new members, which begin at offsets that the lost log had too. They must not be taken for its readers,
// which get no records for a while.
func (r *row) replaceOwners(truncated time.Time) {
	r.T.Helper()
	leave(r.cellsWith(func(c *cell) bool { return c.reader == onLanes }))
	r.joinAll()
	r.share()
	assert.Less(r.T, time.Since(truncated), lane.WithholdFor, "the new owners have waited like readers of the lost log")
}

// outrunFollower stops broker 3 and returns its log end, once all groups are at rest beyond it. Some virtual partitions, lanes and ranges
// get there by their own records, and the others by an advance.
func (r *row) outrunFollower() (replicated int64) {
	r.startBrokers()
	r.Elect(kadm.ElectPreferredReplica, []int32{2, 3}, 2)
	r.begin()
	require.NoError(r.T, r.Kafka.Broker(3).Stop(r.T.Context()))
	r.AwaitLeader(2, 1)
	replicated = r.End
	r.send(r.Direct, 2, 150)
	r.rest("without the follower")
	return replicated
}
