package share

import (
	"slices"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/internal/kafka/groupinfo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// testKafkasStreamsGroup follows a streams group that runs directly on Kafka, at another broker than the daemons name, until it has moved
// to the daemons.
func (r *rig) testKafkasStreamsGroup(t *testing.T) {
	group, daemons := r.groupAt(t, "streams", 2), r.client(t)
	beat := func(to kmsg.Requestor, member string, epoch int32) (resp *kmsg.StreamsGroupHeartbeatResponse) {
		req := &kmsg.StreamsGroupHeartbeatRequest{Group: group, MemberID: member, MemberEpoch: epoch}
		if epoch == 0 {
			req.ProcessID, req.RebalanceTimeoutMillis = new("process"), 60_000
			req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
			req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
				{SubtopologyID: "0", SourceTopics: []string{topic}},
			}}
		}
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			var err error
			resp, err = req.RequestWith(t.Context(), to)
			require.NoError(c, err)
			require.Zero(c, resp.ErrorCode)
		}, patience, interval)
		return resp
	}
	listed := func() (states []string) {
		for _, shard := range daemons.RequestSharded(t.Context(), &kmsg.ListGroupsRequest{TypesFilter: []string{"streams"}}) {
			require.NoError(t, shard.Err)
			for _, g := range shard.Resp.(*kmsg.ListGroupsResponse).Groups {
				require.Equal(t, group, g.Group)
				states = append(states, g.GroupState)
			}
		}
		return states
	}
	kafka := r.Direct.Broker(2)
	beat(kafka, "on-kafka", 0)
	beat(kafka, "on-kafka", -1)
	// No list has redirected the group yet, which the tool would ask for first.
	named := kadm.NewClient(daemons).FindGroupCoordinators(t.Context(), group)[group].NodeID
	for _, want := range []struct {
		broker int32
		code   int16
		state  string
	}{{named, 16, ""}, {2, 0, "Empty"}} {
		resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{group}}).RequestWith(t.Context(), daemons.Broker(int(want.broker)))
		require.NoError(t, err)
		require.Equal(t, []any{want.code, want.state}, []any{resp.Groups[0].ErrorCode, resp.Groups[0].State})
	}
	require.Regexp(t, group+` .*\(2\).* Empty +0`, r.tool(t, "kafka-streams-groups", "--describe", "--state", "--group", group))
	require.Equal(t, []string{"Empty"}, listed())

	for side, want := range map[*kgo.Client]bool{r.Direct: true, r.client(t, kgo.ClientID("coordinatord-cli-copy-test")): false} {
		names, err := groupinfo.Consuming(t.Context(), side)
		require.NoError(t, err)
		require.Equal(t, want, slices.Contains(names, group), "--all-groups imports it, and does not export it")
	}

	// Kafka describes these configs only for a group that has them set.
	altered, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "streams.acceptable.recovery.lag", Value: new("77")}, {Name: "streams.task.offset.interval.ms", Value: new("20000")},
		},
	}}}).RequestWith(t.Context(), daemons)
	require.NoError(t, err)
	require.Zero(t, altered.Resources[0].ErrorCode)
	require.Eventually(t, func() bool {
		resp := beat(daemons.Broker(int(named)), "on-the-daemons", 0)
		return resp.AcceptableRecoveryLag == 77 && resp.TaskOffsetIntervalMillis == 20_000
	}, patience, interval)
	require.EventuallyWithT(t, func(c *assert.CollectT) { // followers learn of the group a moment later
		states := listed()
		require.Len(c, states, 1)
		require.NotEqual(c, "Empty", states[0])
	}, patience, interval)
	beat(daemons.Broker(int(named)), "on-the-daemons", -1)

	// It stays hidden when the application goes on to the classic protocol.
	classic, err := kgo.NewClient(kgo.SeedBrokers(r.Daemons.Addrs()...), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic))
	require.NoError(t, err)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		groups, err := kadm.NewClient(daemons).ListGroupsByType(t.Context(), []string{"classic"}, "Stable")
		require.NoError(c, err)
		require.Contains(c, groups, group)
		require.Empty(c, listed())
	}, patience, interval)
	described, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{group}}).RequestWith(t.Context(), daemons.Broker(2))
	require.NoError(t, err)
	require.Equal(t, kerr.GroupIDNotFound.Code, described.Groups[0].ErrorCode)
	classic.Close()

	_, err = kadm.NewClient(daemons).DeleteGroup(t.Context(), group)
	require.NoError(t, err)
	require.EventuallyWithT(t, func(c *assert.CollectT) { // Kafka refuses until the guard member has left
		_, err := r.Admin().DeleteGroup(t.Context(), group)
		require.ErrorIs(c, err, kerr.GroupIDNotFound)
	}, patience, interval)

	// The guard member has made that group a classic one on Kafka. So it takes another to delete a streams group through the daemons.
	group = r.groupAt(t, "stopped-streams", 2)
	beat(kafka, "on-kafka", 0)
	beat(kafka, "on-kafka", -1)
	require.Equal(t, []string{"Empty"}, listed())
	_, err = kadm.NewClient(daemons).DeleteGroup(t.Context(), group)
	require.NoError(t, err)
	require.Empty(t, strings.TrimSpace(r.tool(t, "kafka-streams-groups", "--list")))
}
