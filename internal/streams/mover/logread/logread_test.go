package logread

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch/scan"
)

const testTopic = "changelog"

// A transaction has so many records, with values of so many bytes.
type transaction struct {
	records, valueBytes int
	end                 kgo.TransactionEndTry
}

// clientWithLog writes the transactions to a new topic, in batches that fit the smallest fetch.
func clientWithLog(t *testing.T, transactions ...transaction) *kgo.Client {
	t.Helper()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, testTopic))
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.DefaultProduceTopic(testTopic), kgo.TransactionalID("writer"),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(minFetchBytes), kgo.ManualFlushing(), kgo.MaxBufferedRecords(1<<20))
	require.NoError(t, err)
	t.Cleanup(client.Close)
	for _, txn := range transactions {
		require.NoError(t, client.BeginTransaction())
		value := make([]byte, txn.valueBytes)
		for range txn.records {
			client.Produce(t.Context(), &kgo.Record{Value: value}, nil)
		}
		require.NoError(t, client.Flush(t.Context()))
		require.NoError(t, client.EndTransaction(t.Context(), txn.end))
	}
	return client
}

// largestPage reads the log from an offset on. It returns the memory of the largest page, and the number of all records.
func largestPage(t *testing.T, client *kgo.Client, from int64) (bytes int64, count int) {
	t.Helper()
	logs, err := CommittedExtents(t.Context(), client, testTopic, 1)
	require.NoError(t, err)
	err = EachPage(t.Context(), client, testTopic, 0, Extent{from, logs[0].End}, scan.ReadCommitted, func(records []*kgo.Record, _ int64) error {
		bytes = max(bytes, MemoryOf(records))
		count += len(records)
		return nil
	})
	require.NoError(t, err)
	return bytes, count
}

func TestAnUntypicalBeginningDoesNotInflatePages(t *testing.T) {
	const entries = 80_000
	for name, c := range map[string]struct {
		first   transaction
		from    int64
		records int
	}{
		"one large record":       {transaction{1, 100_000, kgo.TryCommit}, 0, entries + 1},
		"an aborted transaction": {transaction{50, 100_000, kgo.TryAbort}, 0, entries},
		"the end of a batch":     {transaction{1000, 1, kgo.TryCommit}, 999, entries + 1},
	} {
		t.Run(name, func(t *testing.T) {
			client := clientWithLog(t, c.first, transaction{entries, 1, kgo.TryCommit})
			bytes, count := largestPage(t, client, c.from)
			require.Equal(t, c.records, count)
			require.Less(t, bytes, int64(2*pageMemory))
		})
	}
}

func TestFetchesOfLargeRecordsGrow(t *testing.T) {
	bytes, count := largestPage(t, clientWithLog(t, transaction{100, 100_000, kgo.TryCommit}), 0)
	require.Equal(t, 100, count)
	require.Greater(t, bytes, int64(maxFetchBytes/2))
}
