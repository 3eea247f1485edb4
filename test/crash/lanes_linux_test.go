package crash

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/test/lab"
)

// fetchLane returns the error of a fetch at one daemon, once it has the error or the bounds of the log.
func fetchLane(t *testing.T, n *lab.Node, number int32, offset int64) (result error) {
	t.Helper()
	client := clientOf(t, n.Bootstrap, kgo.ClientID("member"), kgo.MaxVersions(kversion.V2_8_0()))
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset = number, offset
	p.PartitionMaxBytes = 1 << 20
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	eventually(t, "the lane is served", func(ct *assert.CollectT) {
		resp, err := req.RequestWith(t.Context(), client.SeedBrokers()[0])
		require.NoError(ct, err)
		require.NotEmpty(ct, resp.Topics)
		got := resp.Topics[0].Partitions[0]
		result = kerr.ErrorForCode(got.ErrorCode)
		require.True(ct, got.ErrorCode == kerr.OffsetOutOfRange.Code || got.ErrorCode == kerr.NotLeaderForPartition.Code || got.LogStartOffset > offset, "%+v", got)
	})
	return result
}

// A consumer with auto.offset.reset=latest would skip the records that have come since the deletion.
func TestOutdatedCommitsOfAFollowerDoNotPutALaneOutOfRange(t *testing.T) {
	t.Parallel()
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, topic))
	require.NoError(t, err)
	t.Cleanup(kafka.Close)
	c := lab.StartForTest(t, lab.Options{
		Faults: []lab.Fault{lab.Cuttable}, Kafka: kafka.ListenAddrs()[0],
		// Each new leader waits for the clients' metadata before it splits, so its lease must outlast a stall of the machine.
		Args: []string{"--lanes-groups=g", "--relay-timeout=1s", "--raft-heartbeat-timeout=3s", lab.NoInitialDelay},
	})
	serving, err := c.Advertised(t.Context(), 0)
	require.NoError(t, err)
	require.NoError(t, c.Transfer(t.Context(), serving))
	direct, admin := clientOf(t, kafka.ListenAddrs()[0]), kadm.NewClient(clientOf(t, serving.Bootstrap))
	write := func(keys int) (end int64) {
		var records []*kgo.Record
		for i := range 64 {
			records = append(records, &kgo.Record{Topic: topic, Key: fmt.Append(nil, i%keys)})
		}
		require.NoError(t, direct.ProduceSync(t.Context(), records...).FirstErr())
		return records[len(records)-1].Offset + 1
	}
	awaitCommit := func(end int64) int64 {
		eventually(t, "all is committed", func(ct *assert.CollectT) {
			offsets, err := admin.FetchOffsets(t.Context(), "g")
			require.NoError(ct, err)
			require.Equal(ct, end, offsets[topic][0].At)
		})
		return end
	}
	deleteBelow := func(offset int64) int64 {
		_, err := kadm.NewClient(direct).DeleteRecords(t.Context(), kadm.Offsets{topic: {0: {Topic: topic, At: offset}}})
		require.NoError(t, err)
		return offset
	}
	var busy, quiet atomic.Int32 // the lane of key 0, and another
	var stuck atomic.Bool
	for range 2 {
		member := clientOf(t, serving.Bootstrap, kgo.ClientID("member"), kgo.ConsumerGroup("g"), kgo.ConsumeTopics(topic),
			kgo.HeartbeatInterval(100*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond), kgo.DisableAutoCommit())
		go func() {
			for fetches := member.PollFetches(t.Context()); t.Context().Err() == nil && !stuck.Load(); fetches = member.PollFetches(t.Context()) {
				fetches.EachPartition(func(p kgo.FetchTopicPartition) {
					if slices.ContainsFunc(p.Records, func(r *kgo.Record) bool { return string(r.Key) == "0" }) {
						busy.Store(p.Partition)
					} else if len(p.Records) > 0 && busy.Load() > 0 && busy.Load() != p.Partition {
						quiet.Store(p.Partition)
					}
				})
				_ = member.CommitRecords(t.Context(), fetches.Records()...) // awaitCommit checks
			}
		}()
	}
	lab.Await(t, func(a *lab.Attempt) {
		write(64)
		require.Positive(a, quiet.Load())
	})
	position, follower := awaitCommit(write(64)), c.Others(serving)[0]
	require.NoError(t, c.CatchUp(t.Context(), follower))

	heal := c.CutOff(follower)
	start := deleteBelow(awaitCommit(write(1)))
	require.ErrorIs(t, fetchLane(t, follower, quiet.Load(), position), kerr.NotLeaderForPartition, "it can tell neither way, so the client tries again")

	heal()
	require.NoError(t, c.CatchUp(t.Context(), follower))
	judged := func(offset int64) (err error) {
		lab.Await(t, func(a *lab.Attempt) {
			err = fetchLane(t, follower, quiet.Load(), offset)
			require.NotErrorIs(a, err, kerr.NotLeaderForPartition)
		})
		return err
	}
	require.NoError(t, judged(position))
	stuck.Store(true)
	deleteBelow(write(64))
	require.ErrorIs(t, judged(start), kerr.OffsetOutOfRange, "a real loss")
}
