package e2e

import (
	"context"
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/lab"
)

// All daemons crash after a member was told the chosen offset, and one of them starts without a quorum, and so without its latest state.
func TestAChallengeRepeatsNothingAcrossACrashOfTheCluster(t *testing.T) {
	t.Parallel()
	const committed = 300
	c := newCluster(t, 3, 1)
	c.start(1, 2, 3)
	d := c.node(c.leader(1, 2, 3))
	direct := kafkaClient(t, c.kafka.ListenAddrs()[0])
	topic, err := kadm.NewClient(direct).CreateTopic(testContext(t), 1, 1, nil, "orders")
	require.NoError(t, err)
	var records []*kgo.Record
	for i := range committed + 100 {
		records = append(records, &kgo.Record{Topic: "orders", Key: fmt.Append(nil, i)})
	}
	require.NoError(t, direct.ProduceSync(testContext(t), records...).FirstErr())
	consumeGroup(t, d.Bootstrap, "g", "orders", committed)
	d.awaitOutput("lanes enable g", "^Lanes are on")

	told, restarted := make(chan int64, 1), make(chan struct{})
	var once sync.Once
	var members []*kgo.Client
	for range 2 {
		members = append(members, kafkaClient(t, d.Bootstrap, kgo.ClientID("member"), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"),
			kgo.DisableAutoCommit(), kgo.HeartbeatInterval(100*time.Millisecond),
			kgo.AdjustFetchOffsetsFn(func(ctx context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
				if at, ok := offsets["orders"][0]; ok && at.EpochOffset().Offset != committed {
					once.Do(func() { told <- at.EpochOffset().Offset })
					select { // without a fetch the challenge goes on
					case <-restarted:
					case <-ctx.Done():
					}
				}
				return offsets, nil
			})))
	}
	lab.Until(t, func() bool { return len(told) > 0 })
	chosen := <-told
	require.Less(t, chosen, int64(committed))

	for _, n := range c.nodes {
		n.signal(syscall.SIGKILL)
	}
	for _, n := range c.nodes {
		_, _ = n.Daemon().ExitCode(testContext(t))
	}
	d.launch().logged("no leader is known")
	reader := kafkaClient(t, d.Bootstrap, kgo.ClientID("member"))
	bytesAt := func(offset int64) (size int) {
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.FetchOffset, partition.PartitionMaxBytes = offset, 1<<20
		req := kmsg.NewPtrFetchRequest()
		req.Topics = []kmsg.FetchRequestTopic{{Topic: "orders", TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
		lab.Await(t, func(a *lab.Attempt) {
			resp, err := req.RequestWith(testContext(t), reader.SeedBrokers()[0])
			require.NoError(a, err)
			require.Zero(a, resp.Topics[0].Partitions[0].ErrorCode)
			size = len(resp.Topics[0].Partitions[0].RecordBatches)
		})
		return size
	}
	require.Zero(t, bytesAt(chosen))
	lab.Until(t, func() bool { return bytesAt(chosen+10) > 0 }) // other readers go on; a fetch that does not wait may be empty
	require.Zero(t, bytesAt(chosen))

	close(restarted)
	for _, n := range c.nodes {
		if n != d {
			n.launch()
		}
	}
	for _, member := range members {
		lab.Await(t, func(a *lab.Attempt) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			onLane := false
			member.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				require.GreaterOrEqual(t, r.Offset, int64(committed), "a committed record has come again")
				onLane = onLane || r.Partition > 0
			})
			require.True(a, onLane)
		})
	}
}
