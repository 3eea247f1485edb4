package lanelogs

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/interop/testbed"
)

// An election moves the members to another of the three daemons. Broker 1 has no replica, and always runs.
func TestElections(t *testing.T) {
	t.Parallel()
	kafka := testbed.StartKafka(t, kafkaOptions(3))
	r := startRig(t, testbed.Options{Kafka: kafka, Daemons: 3, Topic: testbed.Topic{Replicas: []int32{2, 3}}})
	r.split(2, []driver{{client: "java-4.4"}, {client: "franz-go"}, {client: "kcat"}, {client: "kafkajs"}})

	t.Log("clean elections repeat nothing")
	var log []*kgo.Record
	for _, replicas := range [][]int32{{3, 2}, {2, 3}} {
		log = append(log, r.write("clean", spread, 20)...)
		r.elect(kadm.ElectPreferredReplica, replicas, 2)
		log = append(log, r.write("clean", spread, 20)...)
		for _, g := range r.groups {
			assert.Zero(t, r.expectIn(g, log), "repeats of %s", g.name)
		}
	}
	r.requireLanes()

	t.Log("after an unclean election the log regrows past the members before any daemon looks")
	require.NoError(t, kafka.Broker(3).Stop(t.Context()))
	r.awaitLeader(2, 1)
	truncatedTo := r.End
	r.expect(r.write("lost", spread, 5))
	r.awaitLowWatermark()
	kafka.Broker(2).Kill()
	require.NoError(t, kafka.Broker(3).Start(t.Context()))
	r.awaitLeader(-1, 0)
	r.forget()
	producer := r.Producer(append(producerOptions, kgo.DisableIdempotentWrite())...)
	for _, n := range r.Daemons.Nodes {
		require.NoError(t, n.Hang())
	}
	r.elect(kadm.ElectLiveReplica, []int32{3, 2}, 1)
	regrown := r.Produce(producer, recordsOf(0, "new", spread, 10))
	require.Equal(t, truncatedTo, regrown[0].Offset, "the log was not truncated")
	for _, n := range r.Daemons.Nodes {
		require.NoError(t, n.Wake())
	}
	r.expect(regrown)
	r.expect(slices.Concat(regrown, r.write("new", spread, 2)))
	r.awaitLowWatermark()
}

// elect makes the first of the replicas the leader.
func (r *rig) elect(how kadm.ElectLeadersHow, replicas []int32, inSync int) {
	r.T.Helper()
	r.Await("the election", func(c *assert.CollectT) {
		if how == kadm.ElectPreferredReplica {
			_, err := r.Admin().AlterPartitionAssignments(r.T.Context(), kadm.AlterPartitionAssignmentsReq{r.Topic: {0: replicas}})
			require.NoError(c, err)
		}
		req := kmsg.ElectLeadersRequest{ElectionType: int8(how), TimeoutMillis: 5000, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: r.Topic, Partitions: []int32{0}}}}
		_, err := req.RequestWith(r.T.Context(), r.Direct.Broker(1))
		require.NoError(c, err)
		r.requireLeader(c, replicas[0], inSync)
	})
}

func (r *rig) awaitLeader(leader int32, inSync int) {
	r.T.Helper()
	r.Await("the leader", func(c *assert.CollectT) { r.requireLeader(c, leader, inSync) })
}

// requireLeader asks broker 1, which always runs. Without a leader, the in-sync replicas do not count.
func (r *rig) requireLeader(c require.TestingT, leader int32, inSync int) {
	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &r.Topic}}}
	resp, err := req.RequestWith(r.T.Context(), r.Direct.Broker(1))
	require.NoError(c, err)
	p := resp.Topics[0].Partitions[0]
	if require.Equal(c, leader, p.Leader); leader >= 0 {
		require.Len(c, p.ISR, inSync)
	}
}
