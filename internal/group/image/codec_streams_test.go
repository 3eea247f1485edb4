package image

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

func streamsSamples(id TopicID, others map[string]Record) map[string]Record {
	task := func(subtopology string, partition int32) tasks.ID {
		return tasks.ID{Subtopology: subtopology, Partition: partition}
	}
	topo := &topology.Topology{Epoch: 2, Subtopologies: []topology.Subtopology{
		{ID: "0", Sources: []string{"orders"}, RepartitionSinks: []string{"billing-r"}},
		{
			ID: "1", Sources: []string{"a", "customers"},
			Changelogs:         []topology.InternalTopic{{Name: "billing-c", ReplicationFactor: -1, Configs: []topology.Config{{Key: "cleanup.policy", Value: "compact"}}}},
			RepartitionSources: []topology.InternalTopic{{Name: "billing-r", Partitions: 300, ReplicationFactor: 3}},
			Copartitions:       []topology.Copartition{{Sources: []int16{1}, RepartitionSources: []int16{0}}},
		},
	}}
	members := []StreamsMember{{
		Member:  MemberImage{MemberID: "a", InstanceID: new("i"), Client: Client{ID: "a", Host: "/127.0.0.1"}, SessionTimeout: 45000, RebalanceTimeout: 300000},
		Process: "p", Rack: "r1", Endpoint: &Endpoint{"host", math.MaxUint16}, Tags: []ClientTag{{"zone", "z1"}}, TopologyEpoch: 1, Away: true,
		Epoch: 5, Previous: 3, Since: []int32{2, 5},
		Target:   tasks.Roles{{task("", 0), task("0", 0), task("1", math.MaxInt32)}, {task("1", 1)}, {task("1", 2)}},
		Assigned: tasks.Roles{{task("0", 0)}, {task("1", 1)}, {task("1", 2)}},
		Revoking: tasks.Roles{{task("1", 1)}, {task("1", 3)}, {task("1", 4)}},
	}, {Member: MemberImage{MemberID: "b"}, Epoch: 6}}
	state := StreamsState{
		Epoch: 7, TargetEpoch: 6, TopicsHash: math.MaxUint64,
		Settings:      StreamsSettings{Standbys: 1, Warmups: 2, AcceptableLag: 10000, RackTags: []string{"zone"}},
		Inputs:        []StreamsInput{{Topic: "billing-r", ID: TopicID{2}, Former: TopicID{1}, Since: 7}, {Topic: "orders", ID: id}},
		EndpointEpoch: 9, EndpointsHash: 1 << 40, ShutdownBy: "b",
	}
	active, split := *others["staged_image"].(*GroupImage), *others["split_image"].(*GroupImage)
	active.Meta.ProtocolType, active.Meta.Protocol = StreamsProtocolType, tasks.AssignorName
	active.Meta.Leader, active.Meta.Members = "", []MemberImage{members[0].Member, members[1].Member}
	active.Streams, split.Streams = &Streams{StreamsState: state, Topology: topo, Members: members}, &Streams{Topology: topo}
	return map[string]Record{
		"streams_update_begin": &StreamsUpdate{Group: "billing", Sequence: 1, Time: 1764442800123, Begin: true, Topology: topo},
		"streams_update":       &StreamsUpdate{Group: "billing", Sequence: 301, StreamsState: state, Removed: []string{"c"}, Members: members},
		"streams_image":        &active,
		"streams_image_split":  &split,
	}
}

// The machine indexes by these values, so a record that has wrong ones must not be applied.
func TestInconsistentStreamsRecordsAreDamage(t *testing.T) {
	for name, damage := range map[string]func(*Streams){
		"an active task without its epoch": func(s *Streams) { s.Members[0].Since = []int32{2} },
		"tasks out of order":               func(s *Streams) { s.Members[0].Target[tasks.Active][0].Subtopology = "9" },
		"an index out of range":            func(s *Streams) { s.Topology.Subtopologies[1].Copartitions[0].Sources[0] = 2 },
	} {
		g := samples()["streams_image"].(*GroupImage)
		damage(g.Streams)
		_, err := DecodeRecord(AppendRecord(nil, g))
		require.Error(t, err, name)
	}
}

func TestStreamsUpdatesAreCheckedAndCopied(t *testing.T) {
	all, st := samples(), New(func(string, *Group) {})
	begin, update := all["streams_update_begin"].(*StreamsUpdate), all["streams_update"].(*StreamsUpdate)
	update.Sequence = 1
	require.True(t, st.Apply(update).Stale, "not a streams group")
	require.True(t, st.Apply(&StreamsUpdate{Group: "billing", Sequence: 1, Begin: true}).Stale, "no topology")
	require.False(t, st.Apply(begin).Stale)
	require.True(t, st.Apply(update).Stale, "an old sequence")
	update.Sequence = 2
	require.False(t, st.Apply(update).Stale)
	require.NoError(t, st.Check())

	hash, m := st.Hash(), &update.Members[0]
	begin.Topology.Subtopologies[1].Changelogs[0].Configs[0].Value = "delete"
	update.Inputs[0].Since, update.Settings.RackTags[0] = 1, "x"
	m.Endpoint.Port, m.Tags[0].Value, m.Since[0] = 1, "x", 1
	m.Target[tasks.Warmup][0].Partition, m.Assigned[tasks.Active][0].Partition, m.Revoking[tasks.Standby][0].Partition = 9, 9, 9
	require.Equal(t, hash, st.Hash(), "the image shares no memory with the records")
	st.Group("billing").Streams.ShutdownBy = ""
	require.NotEqual(t, hash, st.Hash())

	st.Apply(&GroupMeta{Group: "classic", Sequence: 1, Phase: PhaseStable, Leader: "m", Members: []MemberImage{{MemberID: "m"}}})
	begin.Group, begin.Sequence = "classic", 2
	require.True(t, st.Apply(begin).Stale, "the group has members")
}
