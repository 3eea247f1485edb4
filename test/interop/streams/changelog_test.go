package streams

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// counters are the changelogs of the stores that every order changes.
func (g *scaleOut) counters() []string {
	return []string{g.name + "-counts-changelog", g.name + "-digits-changelog"}
}

// alterCounters sets topic configs, given as NAME=VALUE.
func (g *scaleOut) alterCounters(configs ...string) {
	g.t.Helper()
	var changes []kadm.AlterConfig
	for _, c := range configs {
		name, value, _ := strings.Cut(c, "=")
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	altered, err := g.lab.kafka.AlterTopicConfigs(g.t.Context(), changes, g.counters()...)
	require.NoError(g.t, err)
	for _, topic := range altered {
		require.NoError(g.t, topic.Err, topic.ErrMessage)
	}
}

// ended returns the present ends of the counters, once every key has a later record.
func (g *scaleOut) ended() kadm.ListedOffsets {
	g.t.Helper()
	ends, err := g.lab.kafka.ListEndOffsets(g.t.Context(), g.counters()...)
	require.NoError(g.t, err)
	require.NoError(g.t, ends.Error())
	g.advances("every key has a later record")
	return ends
}

// compact turns the log cleaner on until it has removed all present records of the counts by customer.
func (g *scaleOut) compact() {
	g.t.Helper()
	g.alterCounters("segment.ms=1000", "min.cleanable.dirty.ratio=0", "min.compaction.lag.ms=0")
	topic := g.counters()[0]
	ends := g.ended()[topic]
	until(g.t, "the changelog is compacted", func(ctx context.Context) (bool, error) {
		client, err := kgo.NewClient(kgo.SeedBrokers(g.lab.cluster.Bootstrap()), kgo.ConsumeTopics(topic))
		if err != nil {
			return false, err
		}
		defer client.Close()
		first := map[int32]int64{}
		for len(first) < len(ends) {
			fetches := client.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				return false, err
			}
			for _, r := range fetches.Records() {
				if r.Offset < ends[r.Partition].Offset {
					return false, nil
				}
				if _, ok := first[r.Partition]; !ok {
					first[r.Partition] = r.Offset
				}
			}
		}
		g.t.Logf("compacted: the first records are at %v", first)
		return true, nil
	})
	g.alterCounters("min.compaction.lag.ms=3600000")
}

// trim deletes all present records of the counters, which costs no state.
func (g *scaleOut) trim() {
	g.t.Helper()
	g.alterCounters("cleanup.policy=compact,delete")
	deleted, err := g.lab.kafka.DeleteRecords(g.t.Context(), g.ended().Offsets())
	require.NoError(g.t, err)
	require.NoError(g.t, deleted.Error())
	for _, p := range deleted[g.counters()[0]] {
		require.Greater(g.t, p.LowWatermark, int64(ordersOfATask))
		g.t.Logf("trimmed: partition %d starts at %d", p.Partition, p.LowWatermark)
	}
}

// Changelogs lose records before a warm-up, and again ahead of its position, so that offsets say little about what is left to restore.
func TestChangelogsShrinkUnderAWarmUp(t *testing.T) {
	for name, shrink := range map[string]func(*scaleOut){"compacted": (*scaleOut).compact, "trimmed": (*scaleOut).trim} {
		t.Run(name, func(t *testing.T) {
			g := newScaleOut(t, replicated(t), "warm-"+name, ledgerTasks, name == "compacted")
			shrink(g)
			g.burst(2 * g.tasks * ordersOfATask)
			g.next = g.startSlow(2)
			g.warming("before the changelogs shrink")
			shrink(g)
			g.warming("afterwards")
			g.finishes()
		})
	}
}

// The client updates its lag only when it restores a record. Behind the last record of a table is an aborted transaction, so that lag stays.
func TestAWarmUpEndsBeforeAbortedRecords(t *testing.T) {
	g := newScaleOut(t, replicated(t), "warm-aborted", ledgerTasks, false)
	zombie, err := kgo.NewClient(kgo.SeedBrokers(g.lab.cluster.Bootstrap()), kgo.TransactionalID(g.name+"-zombie"), kgo.DefaultProduceTopic(g.table),
		kgo.ProducerBatchMaxBytes(16384))
	require.NoError(t, err)
	defer zombie.Close()
	var records []*kgo.Record
	for n, customer := range Rounds(g.customers, 500) {
		records = append(records, &kgo.Record{Key: []byte(customer), Value: fmt.Append(nil, "aborted name ", n)})
	}
	require.NoError(t, zombie.BeginTransaction())
	require.NoError(t, zombie.ProduceSync(t.Context(), records...).FirstErr())
	require.NoError(t, zombie.EndTransaction(t.Context(), kgo.TryAbort))
	g.next = g.startSlow(2)
	g.warming("at first")
	g.finishes()
}
