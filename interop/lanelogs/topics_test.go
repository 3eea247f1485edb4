package lanelogs

import (
	"os/exec"
	"testing"

	"github.com/coordinatord/coordinatord/internal/test/lab"
	"github.com/coordinatord/coordinatord/internal/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

func TestATopicGrows(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{})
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
		grown, err := r.admin.UpdatePartitions(t.Context(), step.count, r.topic)
		require.NoError(t, err)
		require.NoError(t, grown.Error())
		r.awaitPartitions(step.count)
		producer := r.producer(kgo.DisableIdempotentWrite())
		for _, partition := range step.written {
			log = append(log, r.produce(producer, recordsOf(partition, "k", spread, 3))...)
		}
		r.expect(log)
	}
}

// The new log is longer than the old one, so a position that outlived its topic would skip records.
func TestATopicIsRecreated(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{})
	r.split(2, []driver{{client: "java-4.4"}, {client: "kcat"}, {client: "sarama"}})
	rounds := int(r.end)/spread + 2
	_, err := r.admin.DeleteTopic(t.Context(), r.topic)
	require.NoError(t, err)
	r.createTopic(setup{})
	r.direct = r.producer(kgo.DisableIdempotentWrite()) // franz-go keeps a topic's id
	r.expect(r.write("new", spread, rounds))
	r.forget()
	r.awaitLanes(firstLane)
	r.expect(r.write("split", spread, 3))
}

// The members may read the topic, and the daemon's own user may not, until it is granted that.
func TestNothingIsSplitWithoutRead(t *testing.T) {
	t.Parallel()
	secured, err := realkafka.Start(t.Context(), realkafka.Options{
		Heap: "512m", SASL: &realkafka.SASL{Users: map[string]string{"app": "app", "daemon": "daemon"}},
		Properties: map[string]string{
			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"super.users":           "User:app;User:ANONYMOUS", // the broker does not log in to itself
		},
	})
	require.NoError(t, err)
	t.Cleanup(func() { secured.Close() })
	login := kgo.SASL(plain.Auth{User: "app", Pass: "app"}.AsMechanism())
	r := &rig{t: t, topic: "t"}
	r.direct = newClient(t, secured.Bootstrap(), login, kgo.DefaultProduceTopic(r.topic), kgo.UnknownTopicRetries(-1), kgo.DisableIdempotentWrite())
	r.admin = kadm.NewClient(r.direct)
	r.createTopic(setup{})
	allow := func(operation kadm.ACLOperation) {
		created, err := r.admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:daemon").Topics("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(operation))
		require.NoError(t, err)
		require.NoError(t, created[0].Err)
	}
	allow(kadm.OpDescribe)
	r.daemons = lab.StartForTest(t, lab.Options{Mode: lab.Single, Bin: *binary, Kafka: secured.Bootstrap(), FirstBroker: 1, Args: []string{
		lab.NoInitialDelay, "--lanes-groups=g", "--kafka-security-protocol=SASL_PLAINTEXT", "--kafka-sasl-mechanism=PLAIN",
		"--kafka-sasl-username=daemon", "--kafka-sasl-password=daemon",
	}})

	g := r.joinInProcess(login)
	log := r.write("k", spread, 2)
	r.await("the reason is shown", func(c *assert.CollectT) {
		out, err := exec.CommandContext(t.Context(), *binary, "lanes", "list", "--bootstrap", r.daemons.Bootstrap(),
			"--kafka-security-protocol=SASL_PLAINTEXT", "--kafka-sasl-mechanism=PLAIN", "--kafka-sasl-username=app", "--kafka-sasl-password=app").CombinedOutput()
		require.NoError(c, err, "%s", out)
		require.Contains(c, string(out), "READ")
	})
	log = append(log, r.write("k", spread, 2)...)
	r.expectIn(g, log)
	require.False(t, g.hasHadLanes())

	allow(kadm.OpRead)
	r.await("the partition is split", func(c *assert.CollectT) {
		log = append(log, r.write("k", spread, 1)...)
		require.True(c, g.hasHadLanes())
	})
	r.expectIn(g, log)
}

// The Kafka of `coordinatord dev` serves the leader's lookups too.
func TestQuietLanesOfDev(t *testing.T) {
	t.Parallel()
	r := &rig{t: t, topic: "t"}
	r.daemons = lab.StartForTest(t, lab.Options{Mode: lab.Dev, Bin: *binary, Args: []string{lab.NoInitialDelay, "--lanes-groups=g"}})
	r.direct = newClient(t, r.daemons.Bootstrap(), kgo.DefaultProduceTopic(r.topic))
	_, err := kadm.NewClient(r.direct).CreateTopic(t.Context(), 1, 1, nil, r.topic)
	require.NoError(t, err)
	r.joinInProcess()
	r.probe("the partition is split", (*group).hasHadLanes)
	r.expect(r.write("alone", 1, 100))
	r.requireLanes()
	r.awaitLowWatermark()
}
