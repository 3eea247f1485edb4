package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
)

func TestInspectShowsAStreamsGroup(t *testing.T) {
	m := image.StreamsMember{Member: image.MemberImage{MemberID: "m"}, Epoch: 2, Assigned: tasks.Roles{tasks.Warmup: {{Subtopology: "0", Partition: 1}}}}
	state := image.StreamsState{Epoch: 3, TargetEpoch: 3}
	g := inspectedGroup(&image.GroupImage{
		Meta:    image.GroupMeta{Phase: image.PhaseStable, Members: []image.MemberImage{m.Member}},
		Streams: &image.Streams{StreamsState: state, Members: []image.StreamsMember{m}},
	})
	require.Equal(t, "Reconciling", g.State)
	require.Equal(t, "warm-up{0_1}", g.Members[0].Tasks)
	require.Equal(t, `StreamsUpdate group="g" sequence=4 epoch=3 target=3 begin=false topology=false members=0 removed=1`,
		recordText(&image.StreamsUpdate{Group: "g", Sequence: 4, StreamsState: state, Removed: []string{"m"}}))
}
