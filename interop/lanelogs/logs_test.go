package lanelogs

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// All lanes but one fall quiet. The clients would go to the log end after OFFSET_OUT_OF_RANGE; kafkajs takes no markers, so its positions
// stay behind.
func TestQuietLanes(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{})
	r.split(2, []driver{
		{client: "java-4.4", env: []string{"INTEROP_SETTINGS=auto.offset.reset=latest"}},
		{client: "kcat", args: []string{"-X", "auto.offset.reset=latest"}},
		{client: "kafkajs", variant: "defaults"},
		{client: "aiokafka", variant: "defaults"},
	})

	t.Log("retention passes them, and they get records while the daemon that has read the log is down")
	r.expect(r.write("busy", 1, 300))
	r.deleteRecords()
	require.NoError(t, r.daemons.Stop())
	late := r.write("late", spread, 3)
	require.NoError(t, r.daemons.Start(t.Context()))
	r.expect(late)
	r.requireLanes()

	t.Log("they do not hold the low watermark back")
	r.expect(r.write("alone", 1, 300))
	r.awaitLowWatermark()
	r.requireLanes()

	t.Log("so the whole partition goes on within the log")
	r.deleteRecords()
	r.leave(2)
	whole := r.write("whole", spread, 3)
	for _, g := range r.groups {
		r.join(g, 1)
	}
	r.expect(whole)
}

// deleteRecords moves the log start to the end, as retention does.
func (r *rig) deleteRecords() {
	r.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(r.topic, 0, r.end, -1)
	deleted, err := r.admin.DeleteRecords(r.t.Context(), offsets)
	require.NoError(r.t, err)
	require.NoError(r.t, deleted.Error())
}

func TestCompaction(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{configs: map[string]string{"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0"}})
	r.split(2, []driver{{client: "franz-go"}, {client: "kcat"}, {client: "kafka-go"}, {client: "sarama"}}, "--no-merge")
	r.leave(2)
	require.NoError(t, r.daemons.Stop()) // its cache may serve erased records for a minute

	kept := r.write("once", spread, 1)
	for range 5 {
		r.write("often", spread, 5)
	}
	kept = append(kept, r.write("often", spread, 1)...)
	r.await("the log is compacted", func(c *assert.CollectT) {
		r.write("roll", 1, 1)
		require.Len(c, slices.DeleteFunc(r.readLog(), func(r *kgo.Record) bool { return !strings.HasPrefix(string(r.Key), "often") }), spread)
	})
	require.NoError(t, r.daemons.Start(t.Context()))
	for _, g := range r.groups {
		r.join(g, 2)
	}
	r.expect(kept)
	r.requireLanes()
	r.awaitLowWatermark()
}

// readLog reads partition 0 at Kafka itself.
func (r *rig) readLog() (records []*kgo.Record) {
	r.t.Helper()
	client := newClient(r.t, r.kafka.Broker(1).Addr, kgo.ConsumeTopics(r.topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer client.Close()
	for len(records) == 0 || records[len(records)-1].Offset < r.end-1 {
		fetches := client.PollFetches(r.t.Context())
		require.NoError(r.t, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

func TestAbortedTransactions(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{})
	readCommitted := []string{"--isolation", "read_committed"}
	r.split(2, []driver{{client: "franz-go"}, {client: "java-4.4", args: readCommitted}, {client: "kafkajs"}, {client: "kcat"}})
	committed := slices.DeleteFunc(slices.Clone(r.groups), func(g *group) bool { return g.client == "franz-go" })
	producer := r.producer(kgo.TransactionalID(r.topic), kgo.TransactionTimeout(5*patience))
	var all, visible []*kgo.Record
	for _, outcome := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort} {
		require.NoError(t, producer.BeginTransaction())
		within, beside := r.produce(producer, recordsOf(0, "k", spread, 2)), r.write("k", spread, 1)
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
