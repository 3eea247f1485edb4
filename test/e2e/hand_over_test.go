package e2e

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
)

func (d *node) awaitDescribed(group, pattern string) {
	d.t.Helper()
	lab.Await(d.t, func(a *lab.Attempt) {
		_, described := d.get("/v1/groups/" + group)
		require.Regexp(a, pattern, described)
	})
}

func TestAStopLeavesNoGuardMemberInAnEmptyGroup(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	kafka.commit("g", "t", 3)
	member, record := daemon.join("g")
	kafka.awaitMembers("g", 1)
	require.NoError(t, member.CommitRecords(testContext(t), record))
	member.Close()
	require.Zero(t, d.terminate())
	described, err := kafka.DescribeGroups(testContext(t), "g")
	require.NoError(t, err)
	require.Empty(t, described["g"].Members)
	require.EqualValues(t, 4, kafka.offset("g"))
}

func TestAGroupReturnsAndIsTakenOverAfterARestart(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	kafka.commit("g", "t", 3)
	brisk := kgo.HeartbeatInterval(200 * time.Millisecond)
	member, record := daemon.join("g", brisk)
	require.Zero(t, d.terminate())
	d.launch().serving()
	d.awaitDescribed("g", `"phase": ?"guarded"`)
	require.NoError(t, member.CommitRecords(testContext(t), record))

	newcomer := kafkaClient(t, kafka.addr, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(), brisk)
	d.awaitDescribed("g", "1 of its 2 members connect to Kafka directly")
	require.EqualValues(t, 4, kafka.offset("g"))
	newcomer.Close()
	d.awaitDescribed("g", `"phase": ?"guarded"`)
	daemon.awaitMembers("g", 1)
	require.EqualValues(t, 4, daemon.offset("g"))
}

func TestAnAbandonedTakeoverPinsAPartitionWithoutACommit(t *testing.T) {
	t.Parallel()
	_, d, kafka, _ := bothSides(t)
	ends, err := kafka.ListEndOffsets(testContext(t), "t")
	require.NoError(t, err)
	_, err = kafka.DeleteRecords(testContext(t), ends.Offsets()) // the start of an empty log is never in doubt
	require.NoError(t, err)
	join := func(addr string, opts ...kgo.Opt) *kgo.Client {
		return kafkaClient(t, addr, append(opts, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.HeartbeatInterval(200*time.Millisecond))...)
	}
	old := join(kafka.addr)
	kafka.awaitMembers("g", 1)
	revoking, revoke := context.WithCancel(testContext(t))
	defer revoke()
	join(d.Bootstrap, kgo.OnPartitionsRevoked(func(_ context.Context, _ *kgo.Client, revoked map[string][]int32) {
		if len(revoked) > 0 {
			revoke()
			<-t.Context().Done()
		}
	}))
	kafka.awaitMembers("g", 2)
	old.Close()
	<-revoking.Done()
	join(kafka.addr)
	kafka.await("g", ends["t"][0].Offset)
}

// streamsBalancer passes for the assignor of Kafka Streams.
type streamsBalancer struct{ kgo.GroupBalancer }

func (streamsBalancer) ProtocolName() string { return "stream" }

func TestKafkaStreamsStaysOnKafkaUntilItIsEmpty(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	opts := []kgo.Opt{kgo.Balancers(streamsBalancer{kgo.RangeBalancer()}), kgo.HeartbeatInterval(200 * time.Millisecond)}
	old, record := kafka.join("g", opts...)
	require.NoError(t, old.CommitRecords(testContext(t), record))
	next := kafkaClient(t, d.Bootstrap, append(opts, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())...)
	kafka.awaitMembers("g", 2)
	old.Close()
	d.awaitDescribed("g", "until it is next empty: it is a Kafka Streams application")
	next.Close()
	d.awaitDescribed("g", `"phase": ?"unguarded"`)
	member, record := daemon.join("g", opts...)
	require.EqualValues(t, 1, record.Offset)
	require.NoError(t, member.CommitRecords(testContext(t), record))
	kafka.await("g", 2)
	kafka.awaitMembers("g", 1) // its guard member
	member.Close()
	kafka.awaitMembers("g", 0)
}
