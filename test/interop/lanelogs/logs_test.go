package lanelogs

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// All lanes but one fall quiet. The clients would go to the log end after OFFSET_OUT_OF_RANGE; kafkajs takes no markers, so its positions
// stay behind.
func TestQuietLanes(t *testing.T) {
	t.Parallel()
	r := startRig(t, testbed.Options{})
	r.split(2, []driver{
		{client: "java-4.4", env: []string{"INTEROP_SETTINGS=auto.offset.reset=latest"}},
		{client: "kcat", args: []string{"-X", "auto.offset.reset=latest"}},
		{client: "kafkajs", variant: "defaults"},
		{client: "aiokafka", variant: "defaults"},
	})

	t.Log("retention passes them, and they get records while the daemon that has read the log is down")
	r.expect(r.write("busy", 1, 300))
	r.DeleteRecords(r.End)
	require.NoError(t, r.Daemons.Stop())
	late := r.write("late", spread, 3)
	require.NoError(t, r.Daemons.Start(t.Context()))
	r.expect(late)
	r.requireLanes()

	t.Log("they do not hold the low watermark back")
	r.expect(r.write("alone", 1, 300))
	r.awaitLowWatermark()
	r.requireLanes()

	t.Log("so the whole partition goes on within the log")
	r.DeleteRecords(r.End)
	r.leave(2)
	whole := r.write("whole", spread, 3)
	for _, g := range r.groups {
		r.join(g, 1)
	}
	r.expect(whole)
}

func TestCompaction(t *testing.T) {
	t.Parallel()
	r := startRig(t, testbed.Options{Topic: testbed.Topic{Configs: map[string]string{"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0"}}})
	r.split(2, []driver{{client: "franz-go"}, {client: "kcat"}, {client: "kafka-go"}, {client: "sarama"}}, "--no-merge")
	r.leave(2)
	require.NoError(t, r.Daemons.Stop()) // its cache may serve erased records for a minute

	kept := r.write("once", spread, 1)
	for range 5 {
		r.write("often", spread, 5)
	}
	kept = append(kept, r.write("often", spread, 1)...)
	r.Await("the log is compacted", func(c *assert.CollectT) {
		r.write("roll", 1, 1)
		require.Len(c, slices.DeleteFunc(r.readLog(), func(r *kgo.Record) bool { return !strings.HasPrefix(string(r.Key), "often") }), spread)
	})
	require.NoError(t, r.Daemons.Start(t.Context()))
	for _, g := range r.groups {
		r.join(g, 2)
	}
	r.expect(kept)
	r.requireLanes()
	r.awaitLowWatermark()
}

// readLog reads partition 0 at Kafka itself.
func (r *rig) readLog() (records []*kgo.Record) {
	r.T.Helper()
	client := testbed.NewClient(r.T, r.Kafka.Broker(1).Addr, kgo.ConsumeTopics(r.Topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer client.Close()
	for len(records) == 0 || records[len(records)-1].Offset < r.End-1 {
		fetches := client.PollFetches(r.T.Context())
		require.NoError(r.T, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

func TestAbortedTransactions(t *testing.T) {
	t.Parallel()
	r := startRig(t, testbed.Options{})
	readCommitted := []string{"--isolation", "read_committed"}
	r.split(2, []driver{{client: "franz-go"}, {client: "java-4.4", args: readCommitted}, {client: "kafkajs"}, {client: "kcat"}})
	committed := slices.DeleteFunc(slices.Clone(r.groups), func(g *group) bool { return g.client == "franz-go" })
	producer := r.transactionalProducer()
	var all, visible []*kgo.Record
	for _, outcome := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort} {
		require.NoError(t, producer.BeginTransaction())
		within, beside := r.Produce(producer, recordsOf(0, "k", spread, 2)), r.write("k", spread, 1)
		all = slices.Concat(all, within, beside)
		if len(committed) < len(r.groups) {
			r.expectIn(r.groups[0], all)
		}
		for _, g := range committed {
			if visible != nil {
				r.expectIn(g, visible) // and nothing from the open transaction on
			}
		}
		require.NoError(t, producer.EndTransaction(t.Context(), outcome))
		if outcome == kgo.TryCommit {
			visible = append(visible, within...)
		}
		visible = append(visible, beside...)
		for _, g := range committed {
			r.expectIn(g, visible)
		}
	}
	r.requireLanes()
	r.write("last", 1, 1)
	r.awaitLowWatermark()
}

func TestDeletedUnreadRecordsAreAnError(t *testing.T) {
	t.Parallel()
	r := startRig(t, testbed.Options{})
	r.split(2, []driver{{client: "confluent-kafka"}}, "--no-merge")
	r.leave(2)
	r.DeleteRecords(r.write("k", spread, 10)[500].Offset)
	g := r.groups[0]
	g.env = []string{"INTEROP_SETTINGS=auto.offset.reset=error"}
	r.join(g, 2)
	r.awaitStderr(g, "Offset out of range")
	assert.Empty(t, g.deliveries())
}

// One member is frozen while retention passes its lane. A reset to the log end would skip the records that Kafka still has.
func TestASlowLaneGoesOnAtTheLogStart(t *testing.T) {
	t.Parallel()
	r := startRig(t, testbed.Options{})
	r.split(2, []driver{{client: "kcat", args: []string{"-X", "auto.offset.reset=latest", "-X", "session.timeout.ms=120000"}}}, "--no-merge")
	g := r.groups[0]
	require.NoError(t, g.members[0].Signal(syscall.SIGSTOP))
	awaitOtherLane := func(records []*kgo.Record) {
		r.Await("the other lane has read on", func(c *assert.CollectT) {
			require.True(c, slices.ContainsFunc(g.deliveries(), func(d delivery) bool { return d.offset >= records[len(records)-spread].Offset }))
		})
	}
	awaitOtherLane(r.write("prefetched", spread, 2)) // they answer the fetch that the frozen member has sent
	awaitOtherLane(r.write("deleted", spread, 5))
	kept := r.write("kept", spread, 5)
	awaitOtherLane(kept)
	client, delivered := testbed.NewClient(t, r.Daemons.Bootstrap()), g.deliveries()
	other := []int32{delivered[len(delivered)-1].number}
	r.Await("the other lane has committed", func(c *assert.CollectT) {
		req := &kmsg.OffsetFetchRequest{Group: g.name, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: r.Topic, Partitions: other}}}
		resp, err := req.RequestWith(t.Context(), client)
		require.NoError(c, err)
		require.Greater(c, resp.Topics[0].Partitions[0].Offset, kept[0].Offset)
	})
	r.DeleteRecords(kept[0].Offset)
	lab.Pause(t.Context(), cache.MaxStale)
	require.NoError(t, g.members[0].Signal(syscall.SIGCONT))
	r.expect(kept)
	assert.Positive(t, r.Metric(`coordinatord_gaps_passed_total{records="lost"}`))
}
