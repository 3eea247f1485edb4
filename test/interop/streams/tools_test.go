package streams

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// rawRequest sends a request that franz-go cannot route.
func rawRequest(t *testing.T, addr string, req kmsg.Request) kmsg.Response {
	t.Helper()
	conn, err := load.Dial(addr)
	require.NoError(t, err)
	defer conn.Close()
	resp, err := conn.Request(req)
	require.NoError(t, err)
	return resp
}

// kafka-streams-groups prints the same for a group on Kafka and for one on the daemon.
func TestStreamsGroupsTool(t *testing.T) {
	const topic = "tooled"
	l := open(t)
	require.NoError(t, l.CreateTopic(t.Context(), topic, 2))
	orders := Rounds(Customers(2, 5), 1)
	require.NoError(t, orders.Produce(t.Context(), l.cluster.Bootstrap(), topic, 0, len(orders)))
	sides := []struct{ group, brokers string }{{"tool-a", l.cluster.Bootstrap()}, {"tool-b", l.daemon.Bootstrap()}}
	tool := func(brokers string, args ...string) string {
		out, err := realkafka.Tool(t.Context(), "kafka-streams-groups", append([]string{"--bootstrap-server", brokers}, args...)...)
		if err != nil {
			out += " (failed)"
		}
		return strings.Join(strings.Fields(out), " ")
	}
	address := regexp.MustCompile(`127\.0\.0\.1:\d+`)
	compare := func(says, args string) {
		var outs []string
		for _, s := range sides {
			out := tool(s.brokers, append(strings.Fields(args), "--group", s.group)...)
			outs = append(outs, address.ReplaceAllString(strings.ReplaceAll(out, s.group, "GROUP"), "COORDINATOR"))
		}
		assert.Regexp(t, says, outs[0], args)
		assert.Equal(t, outs[0], outs[1], args)
	}
	beat := func(brokers string, r *kmsg.StreamsGroupHeartbeatRequest) *kmsg.StreamsGroupHeartbeatResponse {
		return rawRequest(t, brokers, r).(*kmsg.StreamsGroupHeartbeatResponse)
	}

	topics, err := l.kafka.ListTopics(t.Context(), topic)
	require.NoError(t, err)
	for _, s := range sides {
		committed := request(t, s.brokers, &kmsg.OffsetCommitRequest{Group: s.group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: topic, TopicID: topics[topic].ID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 0, Offset: 1}, {Partition: 1, Offset: 1}},
		}}})
		for _, p := range committed.(*kmsg.OffsetCommitResponse).Topics[0].Partitions {
			require.Zero(t, p.ErrorCode)
		}
		l.configure(t, s.group, "streams.session.timeout.ms=60000")
		join := &kmsg.StreamsGroupHeartbeatRequest{
			Group: s.group, MemberID: "member", ProcessID: new("process"), RebalanceTimeoutMillis: 60_000,
			ActiveTasks: []kmsg.TaskIDs{}, StandbyTasks: []kmsg.TaskIDs{}, WarmupTasks: []kmsg.TaskIDs{},
			Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
				SubtopologyID: "0", SourceTopics: []string{topic}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: s.group + "-counts-changelog"}},
			}}},
		}
		until(t, s.group+" has tasks", func(context.Context) (bool, error) {
			return len(beat(s.brokers, join).ActiveTasks) > 0, nil
		})
	}
	keepAlive := func() {
		for _, s := range sides {
			d := rawRequest(t, s.brokers, &kmsg.StreamsGroupDescribeRequest{Groups: []string{s.group}}).(*kmsg.StreamsGroupDescribeResponse).Groups[0]
			require.Zero(t, beat(s.brokers, &kmsg.StreamsGroupHeartbeatRequest{Group: s.group, MemberID: "member", MemberEpoch: d.Epoch, RebalanceTimeoutMillis: -1}).ErrorCode)
		}
	}
	assert.Subset(t, strings.Fields(tool(l.daemon.Bootstrap(), "--list")), []string{"tool-a", "tool-b"}, "Kafka's own groups are listed too")
	for _, c := range [][2]string{
		{`GROUP COORDINATOR \(1\) .*Stable 1`, "--describe --state"},
		{`member process .*ACTIVE: 0:\[0,1\]`, "--describe --members"},
		{`GROUP tooled 0 1 .*5 4`, "--describe --offsets --verbose"},
		{`not empty|NonEmpty|NotEmpty`, "--delete"},
	} {
		keepAlive()
		compare(c[0], c[1])
	}
	for _, s := range sides {
		require.Zero(t, beat(s.brokers, &kmsg.StreamsGroupHeartbeatRequest{Group: s.group, MemberID: "member", MemberEpoch: -1}).ErrorCode)
	}
	compare(`GROUP tooled \d 3`, "--reset-offsets --input-topic tooled --to-offset 3 --execute")
	compare(`GROUP tooled \d 4`, "--reset-offsets --input-topic tooled --shift-by 1 --dry-run")
	compare(`tooled 0 Successful`, "--delete-offsets --input-topic tooled:0")
	compare(`successful`, "--delete --delete-all-internal-topics")
	until(t, "the internal topics are deleted", func(ctx context.Context) (bool, error) {
		topics, err := l.kafka.ListTopics(ctx, "tool-a-counts-changelog", "tool-b-counts-changelog")
		return !topics.Has("tool-a-counts-changelog") && !topics.Has("tool-b-counts-changelog"), err
	})
}
