package lanelogs

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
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
		r.Elect(kadm.ElectPreferredReplica, replicas, 2)
		log = append(log, r.write("clean", spread, 20)...)
		for _, g := range r.groups {
			assert.Zero(t, r.expectIn(g, log), "repeats of %s", g.name)
		}
	}
	r.requireLanes()

	t.Log("after an unclean election the log regrows past the members before any daemon looks")
	require.NoError(t, kafka.Broker(3).Stop(t.Context()))
	r.AwaitLeader(2, 1)
	truncatedTo := r.End
	r.expect(r.write("lost", spread, 5))
	r.awaitLowWatermark()
	r.loseLeader()
	r.forget()
	for _, n := range r.Daemons.Nodes {
		require.NoError(t, n.Hang())
	}
	r.Elect(kadm.ElectLiveReplica, []int32{3, 2}, 1)
	regrown := r.write("new", spread, 10)
	require.Equal(t, truncatedTo, regrown[0].Offset, "the log was not truncated")
	for _, n := range r.Daemons.Nodes {
		require.NoError(t, n.Wake())
	}
	r.expect(regrown)
	r.expect(slices.Concat(regrown, r.write("new", spread, 2)))
	r.awaitLowWatermark()
}

// loseLeader kills broker 2 and starts broker 3, which is not in sync.
func (r *rig) loseLeader() {
	r.T.Helper()
	r.Kafka.Broker(2).Kill()
	require.NoError(r.T, r.Kafka.Broker(3).Start(r.T.Context()))
	r.AwaitLeader(-1, 0)
	r.Direct = r.plainProducer() // the old one would first try the dead broker
}

// startBrokers starts the brokers that an earlier test has stopped.
func (r *rig) startBrokers() {
	r.T.Helper()
	for _, broker := range r.Kafka.Brokers() {
		if !broker.Running() {
			require.NoError(r.T, broker.Start(r.T.Context()))
		}
	}
}

// Partition 1 loses its only broker. A member that starts then must find the leader of each lane of partition 0.
func TestAnOfflinePartitionStopsNoOther(t *testing.T) {
	kafka := testbed.StartKafka(t, kafkaOptions(2))
	r := startRig(t, testbed.Options{Kafka: kafka, Topic: testbed.Topic{Replicas: []int32{1}}})
	grow := kmsg.CreatePartitionsRequest{TimeoutMillis: int32(testbed.Patience.Milliseconds()), Topics: []kmsg.CreatePartitionsRequestTopic{
		{Topic: r.Topic, Count: 2, Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: []int32{2}}}},
	}}
	_, err := grow.RequestWith(t.Context(), r.Direct)
	require.NoError(t, err)
	r.AwaitPartitions(r.Admin(), r.Topic, 2)
	r.Produce(r.plainProducer(), recordsOf(1, "k", spread, 1))
	for _, client := range []string{"confluent-kafka", "franz-go"} {
		g := &group{name: r.GroupID(client), client: client}
		r.groups = append(r.groups, g)
		r.lanes("enable", g.name)
		r.join(g, 4)
	}
	r.probe("partition 0 is split", func(g *group) bool {
		return slices.ContainsFunc(g.deliveries(), func(d delivery) bool { return d.number >= firstLane && strings.HasPrefix(d.key, "probe") })
	})

	require.NoError(t, kafka.Broker(2).Stop(t.Context()))
	r.leave(1)
	for _, g := range r.groups {
		r.join(g, 1)
	}
	for range 20 { // through both rebalances
		r.expect(r.write(fmt.Sprint("k", r.End), spread, 1))
		lab.Pause(t.Context(), heartbeat)
	}
	r.awaitLowWatermark()
}
