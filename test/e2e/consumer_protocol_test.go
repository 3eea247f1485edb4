package e2e

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/topicregex"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
)

// rawConsumer is the one member of the group g, request by request. It claims no partitions, so it always has its target.
type rawConsumer struct {
	t        *testing.T
	client   *kgo.Client
	epoch    int32
	interval int32
	held     []int // partitions of each topic
}

func (m *rawConsumer) beat(t require.TestingT, req kmsg.ConsumerGroupHeartbeatRequest) {
	req.Group, req.MemberID, req.MemberEpoch, req.Topics = "g", "m", m.epoch, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	resp, err := req.RequestWith(testContext(m.t), seedOf(m.client))
	require.NoError(t, err)
	require.NoError(m.t, kerr.ErrorForCode(resp.ErrorCode))
	require.Zero(m.t, resp.UnknownTags.Len(), "notes stay among the daemons")
	m.epoch, m.interval = resp.MemberEpoch, resp.HeartbeatIntervalMillis
	if resp.Assignment != nil {
		m.held = nil
		for _, topic := range resp.Assignment.Topics {
			m.held = append(m.held, len(topic.Partitions))
		}
	}
}

func (m *rawConsumer) await(req kmsg.ConsumerGroupHeartbeatRequest, interval int32, held ...int) {
	m.t.Helper()
	lab.Await(m.t, func(a *lab.Attempt) {
		m.beat(a, req)
		require.ElementsMatch(a, held, m.held)
		require.Equal(a, interval, m.interval)
	})
}

func TestConsumerProtocolInACluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	require.NoError(t, c.kafka.CreateTopic("t", 1, nil))
	require.NoError(t, c.kafka.CreateTopic("other", 7, nil))
	c.start(1, 2, 3)
	leader := c.leader(1, 2, 3)
	first, second := c.node(others(leader)[0]), c.node(others(leader)[1])
	m := &rawConsumer{t: t, client: kafkaClient(t, first.Bootstrap)}
	sideAt(t, first.Bootstrap).createView("t.x4", "4")
	m.await(kmsg.ConsumerGroupHeartbeatRequest{SubscribedTopicRegex: new("t.*"), SubscribedTopicNames: []string{"later"}}, 1000, 1)

	var short, forged kmsg.ConsumerGroupHeartbeatRequest
	topicregex.Note{Regex: "t.*", Topics: []string{"other"}}.Put(&forged.UnknownTags)
	m.beat(t, forged)
	require.Equal(t, []int{1}, m.held, "a client's own note is ignored")

	epoch := m.epoch
	c.node(leader).Kill()
	m.client = kafkaClient(t, second.Bootstrap) // this daemon has never seen the regex
	m.await(short, 1000, 1)
	require.Equal(t, epoch, m.epoch)

	require.NoError(t, c.kafka.CreateTopic("t2", 2, nil))
	require.NoError(t, c.kafka.CreateTopic("later", 3, nil))
	altered, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "consumer.heartbeat.interval.ms", Value: new("7000")}},
	}}}).RequestWith(testContext(t), seedOf(m.client))
	require.NoError(t, err)
	require.Zero(t, altered.Resources[0].ErrorCode)
	m.await(short, 7000, 1, 2, 3)

	m.await(kmsg.ConsumerGroupHeartbeatRequest{SubscribedTopicRegex: new(""), SubscribedTopicNames: []string{"t.x4"}}, 7000, 4)

	produce(t, first.Bootstrap, "t", 0, 1)
	side := sideAt(t, first.Bootstrap)
	client, record := side.join("franz", kgo.ServerSideBalancer())
	require.NoError(t, client.CommitRecords(testContext(t), record))
	described, err := side.DescribeConsumerGroups(testContext(t), "franz")
	require.NoError(t, err)
	require.Len(t, described["franz"].Members, 1)
}

func TestConsumerProtocolForOperators(t *testing.T) {
	t.Parallel()
	kafka := sideAt(t, runKafka(t, freePort(t), "one").ListenAddrs()[0]).fill()
	kafka.commit("g", "t", 5)
	args := serveBeside(t, kafka.addr, "--adopt-offsets", "--mirror-offsets")
	d := start(t, args...)
	daemon := sideAt(t, d.Bootstrap)
	run := func(code int, args ...string) string {
		t.Helper()
		r := runCommand(t, nil, append(args, "--daemon", d.Bootstrap)...)
		require.Equal(t, code, r.code, r.stderr)
		return r.stdout + r.stderr
	}
	client, record := daemon.join("g", kgo.ServerSideBalancer())
	require.EqualValues(t, 5, record.Offset, "adopted")
	require.NoError(t, client.CommitRecords(testContext(t), record))
	kafka.await("g", 6)

	require.Regexp(t, `g +Stable +consumer +consumer +partitions`, run(exitOK, "groups", "list"))
	require.Regexp(t, `(?s)Stable, 1 member.*epoch 2, assignor uniform, lag of 14 .* t:0 +t:0 +2 +consumer`, run(exitOK, "groups", "describe", "g", "--verbose"))
	id, _ := client.GroupMetadata()
	var key httpapi.Key
	_, body := d.get("/v1/groups/g/key?topic=t&key=k")
	require.NoError(t, json.Unmarshal([]byte(body), &key))
	require.Equal(t, id, key.Range.MemberID)

	daemon.createView("t.x2", "2")
	reset := []string{"groups", "reset-offsets", "g", "--all-topics", "--to-earliest", "--execute"}
	require.Contains(t, run(exitFailed, reset...), "has 1 member (Stable)")
	require.Contains(t, run(exitFailed, "views", "move", "--group", "g", "--to", "t.x2"), "has 1 member (Stable)")
	require.Contains(t, run(exitFailed, "groups", "export", "--to", kafka.addr, "--group", "g"), "has members on the daemon")
	client.Close()
	d.awaitEmpty("g")
	run(exitOK, reset...)
	require.Zero(t, daemon.offset("g"))

	away := &rawConsumer{t: t, client: kafkaClient(t, d.Bootstrap)}
	away.await(kmsg.ConsumerGroupHeartbeatRequest{InstanceID: new("i"), SubscribedTopicNames: []string{"t"}}, 1000, 1)
	away.epoch = -2
	away.beat(t, kmsg.ConsumerGroupHeartbeatRequest{InstanceID: new("i")})
	_, metrics := d.get("/metrics")
	require.Contains(t, metrics, `coordinatord_groups{state="Reconciling"} 1`)
	require.Contains(t, metrics, `coordinatord_group_requests_total{api="ConsumerGroupHeartbeat",code="0"}`)
	d.Kill()
	require.Regexp(t, `g +Reconciling +\d+ +1 +1`, runCommand(t, nil, "inspect", "--data-dir", lab.Flag(args, "--data-dir")).stdout)
}
