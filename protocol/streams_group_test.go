package protocol

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/streamsproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

var joinedTopology = &topology.Topology{Epoch: 1, Subtopologies: []topology.Subtopology{
	{
		ID: "1", Sources: []string{"b", "a"}, RepartitionSources: []topology.InternalTopic{{Name: "r"}},
		Changelogs:   []topology.InternalTopic{{Name: "c", ReplicationFactor: 3, Configs: []topology.Config{{Key: "k", Value: "v"}}}},
		Copartitions: []topology.Copartition{{Sources: []int16{1}, RepartitionSources: []int16{0}}},
	},
	{ID: "0", Sources: []string{"in"}, RepartitionSinks: []string{"r"}},
}}

// transmitted returns a response as a client decodes it.
func transmitted[T kmsg.Response](t *testing.T, resp kmsg.Response) T {
	out := kmsg.ResponseForKey(resp.Key())
	out.SetVersion(resp.GetVersion())
	require.NoError(t, out.ReadFrom(resp.AppendTo(nil)))
	return out.(T)
}

func TestStreamsHeartbeatKeepsNullsAndNoBuffer(t *testing.T) {
	body := (&kmsg.StreamsGroupHeartbeatRequest{
		Group: "g", MemberID: "m", ProcessID: new("p"), Topology: streamsproto.Request(joinedTopology),
		ActiveTasks: []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: []int32{2, 1}}}, StandbyTasks: []kmsg.TaskIDs{{SubtopologyID: "0"}}, WarmupTasks: []kmsg.TaskIDs{},
		UserEndpoint: &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "h", Port: 1}, ClientTags: []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: "a"}},
		TaskOffsets: []kmsg.TaskOffset{{SubtopologyID: "1", Offset: 7}}, TaskEndOffsets: []kmsg.TaskOffset{},
	}).AppendTo(nil)
	var msg kmsg.StreamsGroupHeartbeatRequest
	require.NoError(t, msg.UnsafeReadFrom(body))
	ev := newStreamsHeartbeat(&msg, image.Client{}).Event(1).(*event.StreamsHeartbeat)
	clear(body)
	require.True(t, joinedTopology.Equal(ev.Topology))
	ev.Topology = nil
	require.Equal(t, &event.StreamsHeartbeat{
		Req: 1, Group: "g", MemberID: "m", Process: new("p"), Lists: [3]int{1, 1, 0},
		Owned:    &tasks.Roles{{{Subtopology: "0", Partition: 1}, {Subtopology: "0", Partition: 2}}},
		Endpoint: &image.Endpoint{Host: "h", Port: 1}, Tags: []image.ClientTag{{Key: "zone", Value: "a"}},
		Offsets: []tasks.Offset{{Task: tasks.ID{Subtopology: "1"}, Sum: 7}}, EndOffsets: []tasks.Offset{},
	}, ev)

	short := newStreamsHeartbeat(&kmsg.StreamsGroupHeartbeatRequest{StandbyTasks: []kmsg.TaskIDs{}}, image.Client{}).Event(0)
	require.Equal(t, &event.StreamsHeartbeat{Lists: [3]int{-1, 0, -1}}, short)
}

// To a client, null means "as before".
func TestStreamsHeartbeatResponsesTellNullFromEmpty(t *testing.T) {
	respond := func(epoch int32, r *event.StreamsHeartbeatResult) *kmsg.StreamsGroupHeartbeatResponse {
		h := newStreamsHeartbeat(&kmsg.StreamsGroupHeartbeatRequest{Version: 1, MemberEpoch: epoch}, image.Client{})
		resp := transmitted[*kmsg.StreamsGroupHeartbeatResponse](t, h.Answer(r))
		require.NotNil(t, resp.Status)
		return resp
	}
	nulls := func(r *kmsg.StreamsGroupHeartbeatResponse) []bool {
		return []bool{r.ActiveTasks == nil, r.StandbyTasks == nil, r.WarmupTasks == nil, r.PartitionsByUserEndpoint == nil}
	}
	require.NotContains(t, nulls(respond(1, &event.StreamsHeartbeatResult{Interval: time.Second})), false)
	require.NotContains(t, nulls(respond(1, &event.StreamsHeartbeatResult{Tasks: &tasks.Roles{}, Endpoints: []event.EndpointPartitions{}})), true)
	left := respond(-1, &event.StreamsHeartbeatResult{MemberID: "m", Epoch: -1})
	require.Equal(t, []any{"m", int32(-1), int64(-1)}, []any{left.MemberID, left.MemberEpoch, left.AcceptableRecoveryLag})
	refused := respond(1, &event.StreamsHeartbeatResult{Code: image.InvalidRequest, Message: strings.Repeat("é", 20_000)})
	require.Less(t, len(*refused.ErrorMessage), 1<<15, "Java reads no longer string")
}

func TestStreamsDescribeHasTheStoredTopologyOnRequest(t *testing.T) {
	describe := func(req *kmsg.StreamsGroupDescribeRequest, internalPartitions int32) *kmsg.StreamsGroupDescribeResponseGroup {
		plan, _ := joinedTopology.Resolve(func(name string) topology.Topic {
			if name == "r" || name == "c" {
				return topology.Topic{Partitions: internalPartitions}
			}
			return topology.Topic{Partitions: 4}
		})
		resp := newStreamsDescribe(req, image.Client{}).Answer(event.DescribeResult{Groups: []event.DescribedGroup{{Streams: &event.StreamsDescription{Topology: joinedTopology, Plan: plan}}}})
		return &transmitted[*kmsg.StreamsGroupDescribeResponse](t, resp).Groups[0]
	}
	var req kmsg.StreamsGroupDescribeRequest
	require.Zero(t, describe(&req, 0).Topology.Subtopologies[1].StateChangelogTopics[0].NumPartitions, "not ready")
	g := describe(&req, 4)
	require.Equal(t, []string{"a", "b"}, g.Topology.Subtopologies[1].SourceTopics)
	require.EqualValues(t, 4, g.Topology.Subtopologies[1].StateChangelogTopics[0].NumPartitions)
	require.Zero(t, g.UnknownTags.Len())

	streamsproto.RequestStored(&req)
	require.True(t, joinedTopology.Equal(streamsproto.Stored(describe(&req, 4))))
}
