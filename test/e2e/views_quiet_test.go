package e2e

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
)

// TestAGroupWithLatestKeepsItsQuietVirtualPartitions: it reads through a follower, and stops right after its first commit.
func TestAGroupWithLatestKeepsItsQuietVirtualPartitions(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.start(1, 2, 3)
	through := c.node(c.leader(1, 2, 3)%3 + 1).Bootstrap
	writer := kafkaClient(t, through, kgo.AllowAutoTopicCreation(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	write := func(key, value string) error {
		return writer.ProduceSync(testContext(t), &kgo.Record{Topic: "orders", Key: []byte(key), Value: []byte(value)}).FirstErr()
	}
	const keys = 40
	for key := range keys {
		require.NoError(t, write(fmt.Sprint(key), "old"))
	}
	r := runCommand(t, nil, "views", "create", "orders.x4", "--of", "orders", "--factor", "4", "--bootstrap", through)
	require.Equal(t, exitOK, r.code, r.stderr)
	member := func() *kgo.Client {
		return kafkaClient(t, through, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders.x4"), kgo.DisableAutoCommit(),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	}

	first := member()
	lab.Await(t, func(a *lab.Attempt) {
		require.NoError(a, write("0", "early"))
		require.NotZero(a, first.BufferedFetchRecords())
	})
	require.NoError(t, first.CommitRecords(testContext(t), first.PollRecords(testContext(t), 1).Records()...))
	first.Close()

	for key := range keys {
		require.NoError(t, write(fmt.Sprint(key), "new"))
	}
	second, ctx := member(), testContext(t)
	for got := 0; got < keys; {
		fetches := second.PollFetches(ctx)
		require.NoError(t, fetches.Err(), "after %d records", got)
		for _, r := range fetches.Records() {
			if string(r.Value) == "new" {
				got++
			}
			require.GreaterOrEqual(t, r.Offset, int64(keys-1), "the history is delivered")
		}
	}
}
