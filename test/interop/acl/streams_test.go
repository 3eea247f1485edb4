package acl

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// streamsJoin is the join of a member whose one sub-topology reads topics and has stores with these changelogs.
func streamsJoin(group string, sources []string, changelogs ...string) *kmsg.StreamsGroupHeartbeatRequest {
	sub := kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{SubtopologyID: "0", SourceTopics: sources}
	for _, name := range changelogs {
		sub.StateChangelogTopics = append(sub.StateChangelogTopics, kmsg.TopicInfo{Topic: name})
	}
	return &kmsg.StreamsGroupHeartbeatRequest{
		Version: 1, Group: group, MemberID: "m", RebalanceTimeoutMillis: 60_000, ProcessID: new("p"),
		Topology:    &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{sub}},
		ActiveTasks: []kmsg.TaskIDs{}, StandbyTasks: []kmsg.TaskIDs{}, WarmupTasks: []kmsg.TaskIDs{},
	}
}

// streamsBeat has an epoch that no member has, so it changes nothing. With sources it has a topology.
func streamsBeat(version int16, group string, sources ...string) func(topics) kmsg.Request {
	return func(topics) kmsg.Request {
		r := streamsJoin(group, sources)
		r.Version, r.MemberEpoch = version, 99
		if sources == nil {
			r.Topology = nil
		}
		return r
	}
}

func streamsDescribe(groups ...string) func(topics) kmsg.Request {
	return func(topics) kmsg.Request {
		return &kmsg.StreamsGroupDescribeRequest{Version: 1, Groups: groups, IncludeAuthorizedOperations: true}
	}
}

func beatStreams(t *testing.T, c *client, r *kmsg.StreamsGroupHeartbeatRequest) *kmsg.StreamsGroupHeartbeatResponse {
	t.Helper()
	resp, err := c.ask(r)
	require.NoError(t, err)
	return resp.(*kmsg.StreamsGroupHeartbeatResponse)
}

func shortBeat(group string, epoch int32) *kmsg.StreamsGroupHeartbeatRequest {
	return &kmsg.StreamsGroupHeartbeatRequest{Version: 1, Group: group, MemberID: "m", MemberEpoch: epoch, RebalanceTimeoutMillis: -1}
}

// streamsGroups has every user describe a group, heartbeat for its member and join as that member. The topology has payments
// as a source, as a changelog, or not at all.
func streamsGroups(t *testing.T, plain, through *target) {
	for _, join := range []*kmsg.StreamsGroupHeartbeatRequest{
		streamsJoin(own, []string{orders}), streamsJoin(own, []string{payments}), streamsJoin(own, []string{orders}, payments),
	} {
		var epoch int32
		for _, g := range []*target{plain, through} {
			g.removeOwn()
			joined := beatStreams(t, g.admin, join)
			require.Len(t, joined.ActiveTasks, 1)
			change := shortBeat(own, joined.MemberEpoch) // Kafka describes the changelog's partitions only after a change
			change.RackID = new("rack")
			epoch = beatStreams(t, g.admin, change).MemberEpoch
		}
		for _, u := range users {
			atKafka, atDaemon := as(t, plain.addr, u.name), as(t, through.addr, u.name)
			req := streamsDescribe(own)(nil)
			assert.Equal(t, show(atKafka.ask(req)), show(atDaemon.ask(req)), u.name)
			for _, beat := range []*kmsg.StreamsGroupHeartbeatRequest{shortBeat(own, epoch), join} {
				want, got := beatStreams(t, atKafka, beat), beatStreams(t, atDaemon, beat)
				assert.Equal(t, []any{want.ErrorCode, want.ErrorMessage, want.ActiveTasks}, []any{got.ErrorCode, got.ErrorMessage, got.ActiveTasks}, u.name)
			}
		}
		for _, g := range []*target{plain, through} {
			require.Zero(t, beatStreams(t, g.admin, shortBeat(own, -1)).ErrorCode)
			g.removeOwn()
			g.reset()
		}
	}
}

// internalTopics shows that topics are created with the member's permissions, all or none. The daemon's own user may create none.
func internalTopics(t *testing.T, g *target, side string) {
	first, second := "t-"+side+"-first", "t-"+side+"-second"
	exists := func(name string) bool {
		resp, err := g.admin.ask(&kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}})
		require.NoError(t, err)
		return resp.(*kmsg.MetadataResponse).Topics[0].ErrorCode == 0
	}
	grant := func(name string) {
		_, err := g.admin.ask(acls([]user{{"prefixed", []rule{{topic, name, literal, kmsg.ACLOperationCreate, false, ""}}}}))
		require.NoError(t, err)
	}
	g.removeOwn()
	grant(first)
	c := as(t, g.addr, "prefixed")
	last := beatStreams(t, c, streamsJoin(own, []string{orders}, first, second))
	beat := func() {
		last = beatStreams(t, c, shortBeat(own, last.MemberEpoch))
		require.Zero(t, last.ErrorCode)
	}
	await(t, side+" to name the missing permission", func() bool {
		beat()
		require.Len(t, last.Status, 1)
		return strings.HasSuffix(last.Status[0].StatusDetail, "; Unauthorized to CREATE on topics "+second+".")
	})
	require.False(t, exists(first), side)
	grant(second)
	await(t, side+" to assign the task", func() bool {
		beat()
		return len(last.ActiveTasks) == 1
	})
	require.True(t, exists(first) && exists(second), side)
	beatStreams(t, c, shortBeat(own, -1))
	g.removeOwn()
	g.reset()
}
