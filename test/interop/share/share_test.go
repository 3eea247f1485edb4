package share

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestShareGroups runs its steps in order, on one Kafka.
func TestShareGroups(t *testing.T) {
	r := startRig(t)
	step := func(name string, f func(*testing.T)) { require.True(t, t.Run(name, f)) }

	step("the console consumer is the first group of a new Kafka", func(t *testing.T) {
		r.produce(t)
		r.fromStart(t, "console")
		out := r.tool(t, "kafka-console-share-consumer", "--topic", topic, "--group", "console", "--max-messages", strconv.Itoa(batch))
		require.ElementsMatch(t, r.produced, regexp.MustCompile(`job-\d+`).FindAllString(out, -1), out)
	})
	step("a view is refused", r.testView)
	step("a streams group of Kafka's own moves to the daemons", r.testKafkasStreamsGroup)

	consumers := []*consumer{r.startJava(t, topic, r.groupAt(t, "java", 1))}
	for broker := range int32(brokers) {
		consumers = append(consumers, r.startFranz(t, r.groupAt(t, "franz", broker+1)))
	}
	step("groups at each broker", func(t *testing.T) { r.deliver(t, consumers...) })
	step("tools", func(t *testing.T) { r.testTools(t, consumers) })
	step("the daemon in front of a coordinator is killed", func(t *testing.T) {
		victim, err := r.Daemons.Advertised(t.Context(), 1)
		require.NoError(t, err)
		victim.Kill()
		r.testHeartbeats(t, consumers)
	})
	step("the broker of a coordinator is killed", func(t *testing.T) {
		r.Kafka.Broker(1).Kill()
		r.deliver(t, consumers...)
		r.testHeartbeats(t, consumers)
	})
}

// testHeartbeats adds a partition. Members fetch without a coordinator, but only a heartbeat gets them the new partition.
func (r *rig) testHeartbeats(t *testing.T, consumers []*consumer) {
	resp, err := (&kmsg.CreatePartitionsRequest{TimeoutMillis: int32(patience.Milliseconds()), Topics: []kmsg.CreatePartitionsRequestTopic{{
		Topic: topic, Count: r.partitions + 1, Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: []int32{2, 3, 1}}},
	}}}).RequestWith(t.Context(), r.Direct)
	require.NoError(t, err)
	require.Zero(t, resp.Topics[0].ErrorCode)
	r.partitions++
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		r.Direct.ForceMetadataRefresh()
		leader, _, err := r.Direct.PartitionLeader(topic, r.partitions-1)
		require.NoError(c, err)
		require.Positive(c, leader)
	}, patience, interval)
	r.deliver(t, consumers...)
}

func (r *rig) testView(t *testing.T) {
	_, err := kadm.NewClient(r.client(t)).CreateTopic(t.Context(), -1, -1, map[string]*string{"view.of": new(topic), "view.factor": new("2")}, "jobs.x2")
	require.NoError(t, err)
	// The tool may never exit: Java can hold a fatal error back until the timeout of poll, and the tool sets none.
	c := r.startJava(t, "jobs.x2", "viewer")
	require.Eventually(t, func() bool { return strings.Contains(c.String(), "jobs.x2 is a view, which share groups cannot read") }, patience, interval)
}

func (r *rig) testTools(t *testing.T, consumers []*consumer) {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, 1, -1)
	require.NoError(t, kadm.NewClient(r.client(t)).CommitAllOffsets(t.Context(), "billing", offsets))
	groups := []string{"console"}
	for _, c := range consumers {
		groups = append(groups, c.group)
	}
	tool := func(args ...string) string { return r.tool(t, "kafka-share-groups", args...) }

	require.ElementsMatch(t, groups, strings.Fields(tool("--list")))
	listed, described := r.tool(t, "kafka-groups", "--list"), tool("--describe", "--all-groups")
	require.Regexp(t, `billing +Classic`, listed)
	for _, group := range groups {
		require.Regexp(t, group+` +Share +share`, listed)
		require.Regexp(t, group+` +jobs +2 +\d+`, described)
	}
	require.Equal(t, []string{"billing"}, strings.Fields(r.tool(t, "kafka-consumer-groups", "--list")))
	require.Regexp(t, `jobs:0,1,2`, tool("--describe", "--members", "--group", consumers[0].group))

	fresh := r.groupAt(t, "fresh", 2)
	require.Regexp(t, fresh+` +jobs +2 +0`, tool("--reset-offsets", "--to-earliest", "--execute", "--topic", topic, "--group", fresh))
	require.Contains(t, tool("--delete-offsets", "--topic", topic, "--group", "console"), "Successful")
	out := tool("--delete", "--group", "console", "--group", fresh)
	require.EventuallyWithT(t, func(c *assert.CollectT) { // until the consumer group is mirrored
		left, err := kadm.NewClient(r.Direct).ListGroups(t.Context())
		require.NoError(c, err)
		require.ElementsMatch(c, append([]string{"billing"}, groups[1:]...), left.Groups(), out)
	}, patience, interval)

	// Java follows the redirect to Kafka's coordinator, which has no such group either.
	require.Contains(t, r.tool(t, "kafka-consumer-groups", "--delete", "--group", r.groupAt(t, "ghost", 3)), "GroupIdNotFoundException")
}
