package lanelogs

import (
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

func TestATopicGrows(t *testing.T) {
	t.Parallel()
	r := startRig(t, testbed.Options{})
	r.split(3, []driver{{client: "java-4.4"}, {client: "franz-go"}, {client: "kcat"}, {client: "sarama"}})
	var log []*kgo.Record
	for _, step := range []struct {
		count   int
		written []int32
	}{
		{2, []int32{0, 1}}, // into a blank number
		{firstLane + 12, []int32{0, 1, 2, firstLane, firstLane + 1, firstLane + 5, firstLane + 11}}, // over the numbers of lanes
	} {
		t.Logf("to %d partitions", step.count)
		log = append(log, r.write("k", spread, 5)...)
		grown, err := r.Admin().UpdatePartitions(t.Context(), step.count, r.Topic)
		require.NoError(t, err)
		require.NoError(t, grown.Error())
		r.AwaitPartitions(r.Admin(), r.Topic, step.count)
		producer := r.plainProducer()
		for _, partition := range step.written {
			log = append(log, r.Produce(producer, recordsOf(partition, "k", spread, 3))...)
		}
		r.expect(log)
	}
}

// The new log is longer than the old one, so a position that outlived its topic would skip records.
func TestATopicIsRecreated(t *testing.T) {
	t.Parallel()
	r := startRig(t, testbed.Options{})
	r.split(2, []driver{
		{client: "java-4.4"},
		{client: "java-4.4", variant: "consumer"},
		{client: "confluent-kafka", variant: "cooperative"},
		{client: "confluent-kafka", variant: "consumer"},
		{client: "kcat"},
		{client: "sarama"},
	})
	rounds := int(r.End)/spread + 2
	r.recreateTopic(1)
	r.expect(r.write("new", spread, rounds))
	r.forget()
	r.awaitLanes(firstLane)
	r.expect(r.write("split", spread, 3))
}

// The members may read the topic, and the daemon's own user may not, until it is granted that.
func TestNothingIsSplitWithoutRead(t *testing.T) {
	t.Parallel()
	secured := testbed.StartWithACLs(t, realkafka.Options{Heap: "512m"}, "daemon")
	testbed.Allow(t, secured, "daemon", kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic, "*")
	testbed.Allow(t, secured, "daemon", kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeGroup, "*")
	r := &rig{Bed: testbed.Start(t, testbed.Options{
		Kafka: secured, Name: "t", User: testbed.SuperUser, DaemonUser: "daemon", Args: []string{"--lanes-groups=.*", "--mirror-offsets=false"},
	})}

	g := r.joinInProcess(testbed.Login(testbed.SuperUser))
	log := r.write("k", spread, 2)
	r.Await("the reason is shown", func(c *assert.CollectT) {
		out, err := r.Cmd("lanes", "list").CombinedOutput()
		require.NoError(c, err, "%s", out)
		require.Contains(c, string(out), "READ")
	})
	log = append(log, r.write("k", spread, 2)...)
	r.expectIn(g, log)
	require.False(t, g.hasHadLanes())

	testbed.Allow(t, secured, "daemon", kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, "*")
	r.Await("the partition is split", func(c *assert.CollectT) {
		log = append(log, r.write("k", spread, 1)...)
		require.True(c, g.hasHadLanes())
	})
	r.expectIn(g, log)
}

// The Kafka of `coordinatord dev` serves the leader's lookups too.
func TestQuietLanesOfDev(t *testing.T) {
	t.Parallel()
	r := &rig{Bed: &testbed.Bed{T: t, Topic: "t"}}
	r.Daemons = lab.StartForTest(t, lab.Options{Mode: lab.Dev, Bin: testbed.Binary(), Args: []string{lab.NoInitialDelay, "--lanes-groups=.*"}})
	r.Direct = testbed.NewClient(t, r.Daemons.Bootstrap(), kgo.DefaultProduceTopic(r.Topic))
	_, err := kadm.NewClient(r.Direct).CreateTopic(t.Context(), 1, 1, nil, r.Topic)
	require.NoError(t, err)
	r.joinInProcess()
	r.probe("the partition is split", (*group).hasHadLanes)
	r.expect(r.write("alone", 1, 100))
	r.requireLanes()
	r.awaitLowWatermark()
}
