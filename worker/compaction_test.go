package worker

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

// beside starts a daemon beside a real Kafka.
func beside(t *testing.T, kafka string, flags ...string) *dev {
	t.Helper()
	bootstrap := startDaemon(t, append([]string{"serve", "--kafka-brokers", kafka, "--first-broker-id", "1"}, flags...)...)
	cl, err := kgo.NewClient(kgo.SeedBrokers(bootstrap))
	require.NoError(t, err)
	t.Cleanup(cl.Close)
	return &dev{t, bootstrap, cl}
}

// write writes one record with a producer of its own.
func write(t *testing.T, kafka, key string, value []byte) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(kafka))
	require.NoError(t, err)
	defer cl.Close()
	require.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: []byte(key), Value: value}).FirstErr())
}

// TestCompactionBeforeAnOpenTransaction: what can be read of the log under read_committed is batches that compaction has
// emptied, and nothing else as long as a transaction is open. The low watermark does not wait for its end.
func TestCompactionBeforeAnOpenTransaction(t *testing.T) {
	if !withKafka {
		t.Skip("starts Apache Kafka, fetched from Maven Central: set COORDINATORD_KAFKA=1, as make interop does")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	cluster, err := realkafka.Start(ctx, realkafka.Options{Brokers: 1, Heap: "512m", Dir: t.TempDir(), Properties: map[string]string{
		"log.cleaner.backoff.ms": "200", "log.initial.task.delay.ms": "100",
	}})
	require.NoError(t, err)
	t.Cleanup(func() { _ = cluster.Close() })
	kafka := cluster.Bootstrap()

	admin, err := kadm.NewOptClient(kgo.SeedBrokers(kafka))
	require.NoError(t, err)
	defer admin.Close()
	_, err = admin.CreateTopic(ctx, 1, 1, map[string]*string{
		"cleanup.policy": new("compact"), "segment.ms": new("200"), "min.cleanable.dirty.ratio": new("0.0"),
		"delete.retention.ms": new("0"), "min.compaction.lag.ms": new("0"),
	}, "t")
	require.NoError(t, err)

	// A record, and one that deletes it; each begins a segment, and so does what is written in a transaction.
	write(t, kafka, "a", []byte("1"))
	time.Sleep(time.Second)
	write(t, kafka, "a", nil)
	time.Sleep(time.Second)
	tx, err := kgo.NewClient(kgo.SeedBrokers(kafka), kgo.TransactionalID("tx"), kgo.TransactionTimeout(10*time.Minute))
	require.NoError(t, err)
	defer tx.Close()
	require.NoError(t, tx.BeginTransaction())
	require.NoError(t, tx.ProduceSync(ctx, &kgo.Record{Topic: "t", Key: []byte("b"), Value: []byte("2")}).FirstErr())

	// The second time that a segment is cleaned what deletes goes too. It is cleaned again when it is not known to be clean.
	clean := func(records int) {
		t.Helper()
		for readable(t, kafka) != records {
			select {
			case <-ctx.Done():
				require.FailNow(t, "it is not compacted", "%d records are there", readable(t, kafka))
			case <-time.After(200 * time.Millisecond):
			}
		}
	}
	clean(1)
	broker := cluster.Brokers()[0]
	require.NoError(t, broker.Stop(ctx))
	points, err := filepath.Glob(filepath.Join(cluster.Dir(), "*", "data", "cleaner-offset-checkpoint"))
	require.NoError(t, err)
	require.NotEmpty(t, points)
	for _, file := range points {
		require.NoError(t, os.Remove(file))
	}
	require.NoError(t, broker.Start(ctx))
	clean(0)

	d := beside(t, kafka, "--group.keyrange.isolation", "read_committed")
	log := newRuns()
	c := start(t, d.config("g", log, "a", "b"))
	d.committed("g", "t", 0, 2)
	require.NoError(t, tx.EndTransaction(ctx, kgo.TryCommit))
	log.await(t, 1)
	d.committed("g", "t", 0, 4) // the record, and the marker
	require.NoError(t, c.stop())
	log.once(t)
}

// readable returns the number of records that can be read of the topic under read_committed.
func readable(t *testing.T, kafka string) int {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(kafka))
	require.NoError(t, err)
	defer cl.Close()
	f := &fetcher{cl: cl, committed: true}
	records := 0
	for at := int64(0); ; {
		to, more, err := f.recordAfter(t.Context(), scheduler.Part{Topic: "t"}, at)
		if err != nil { // The broker has just started.
			return -1
		}
		if !more {
			return records
		}
		records, at = records+1, to+1
	}
}
