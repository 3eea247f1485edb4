package testbed

import (
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// OrderByKey is the flag of lanes enable that a group needs if its test chooses the partitions of keys itself.
const OrderByKey = "--order-by=key"

// Configure sets a config of the topic.
func (b *Bed) Configure(name, value string) {
	b.T.Helper()
	altered, err := b.Admin().AlterTopicConfigs(b.T.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, b.Topic)
	require.NoError(b.T, err)
	require.NoError(b.T, altered[0].Err)
}

// Elect makes the first of the replicas the leader.
func (b *Bed) Elect(how kadm.ElectLeadersHow, replicas []int32, inSync int) {
	b.T.Helper()
	b.Await("the election", func(c *assert.CollectT) {
		if how == kadm.ElectPreferredReplica {
			_, err := b.Admin().AlterPartitionAssignments(b.T.Context(), kadm.AlterPartitionAssignmentsReq{b.Topic: {0: replicas}})
			require.NoError(c, err)
		}
		req := kmsg.ElectLeadersRequest{ElectionType: int8(how), TimeoutMillis: 5000, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: b.Topic, Partitions: []int32{0}}}}
		_, err := req.RequestWith(b.T.Context(), b.Direct.Broker(1))
		require.NoError(c, err)
		b.requireLeader(c, replicas[0], inSync)
	})
	b.Await("the new leader has taken over", func(c *assert.CollectT) { b.requireLeading(c, replicas[0]) })
}

// requireLeading checks that a broker acts as the leader of partition 0. Until then it copies records that the former leader goes on to
// refuse, so a producer without idempotence would write them twice.
func (b *Bed) requireLeading(c require.TestingT, broker int32) {
	const earliest = -2
	req := kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: b.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: earliest}}},
	}}
	resp, err := req.RequestWith(b.T.Context(), b.Direct.Broker(int(broker)))
	require.NoError(c, err)
	require.NoError(c, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

// AwaitLeader waits until partition 0 has a leader (-1: none) and so many in-sync replicas.
func (b *Bed) AwaitLeader(leader int32, inSync int) {
	b.T.Helper()
	b.Await("the leader", func(c *assert.CollectT) { b.requireLeader(c, leader, inSync) })
}

// FirstPartition asks broker 1, which must run, for partition 0. It retries on a connection that a restart has closed.
func (b *Bed) FirstPartition(c require.TestingT) kmsg.MetadataResponseTopicPartition {
	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &b.Topic}}}
	resp, err := b.Direct.Broker(1).RetriableRequest(b.T.Context(), &req)
	require.NoError(c, err)
	metadata, ok := resp.(*kmsg.MetadataResponse)
	require.True(c, ok, "the response is a %T", resp)
	require.NotEmpty(c, metadata.Topics[0].Partitions)
	return metadata.Topics[0].Partitions[0]
}

// requireLeader checks the leader and, if there is one, the number of in-sync replicas.
func (b *Bed) requireLeader(c require.TestingT, leader int32, inSync int) {
	p := b.FirstPartition(c)
	if require.Equal(c, leader, p.Leader); leader >= 0 {
		require.Len(c, p.ISR, inSync)
	}
}
