package image

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/home"
)

// positionSamples adds the records of positions to the others.
func positionSamples(id TopicID, others map[string]Record) map[string]Record {
	group := *others["group_image"].(*GroupImage)
	group.Positions = &Positions{Awaited: 2, Until: 1_700_000_060_000, List: []Position{
		{Topic: "orders", ID: id, Partition: 8, Start: 70, Exact: true, Since: 1_700_000_000_000, Resume: 69},
		{Topic: "orders", ID: id, Partition: 9, Member: group.Meta.Members[0].MemberID, Start: 5, Resume: -1, FromStart: true},
	}}
	begun := *others["group_image"].(*GroupImage)
	begun.ViewStarts = []ViewStart{{View: "orders.x4", ID: id, Partition: 1, Offset: 200}, {View: "orders.x4", ID: id, Partition: 2, Offset: 7, Earliest: true}}
	return map[string]Record{
		"pause_update": &PauseUpdate{Group: "g", Reason: "reset", Since: 1764442800123, Token: 7, Until: 1764442815123, Assignors: []string{"own"}},
		"pause_image": &GroupImage{Meta: GroupMeta{Group: "g", Sequence: 3}, Pause: &Pause{Reason: "migration", Since: 1764442800123}, ResetFence: 4, Reset: &Reset{
			Time: 1764442801123, Members: []string{"m"},
			Marks: []ResetMark{{Topic: "t", Partition: 1, From: 400, To: 10, Stage: CommitHeld, Offset: 800, Metadata: "x", Sender: "m", Due: 1764442861123}},
		}},
		"view_starts":       &ViewStarts{Group: "g", Starts: begun.ViewStarts},
		"view_starts_image": &begun,
		"lane_level":        &LaneLevel{Group: "g", Sequence: 7, Topic: "orders", ID: id, Partition: 8, From: []int64{68, 70}, To: 70},
		"position_update":   &PositionUpdate{Group: "g", HandOver: true, Positions: *group.Positions},
		"position_image":    &group,
	}
}

func TestPositionsEndWithTheirMembers(t *testing.T) {
	st := New(nil)
	setMembers := func(now int64, ids ...string) {
		meta := &GroupMeta{Group: "g", Sequence: st.Group("g").NextSequence(), StateTime: now}
		for _, id := range ids {
			meta.Phase, meta.Leader = PhaseStable, id
			meta.Members = append(meta.Members, MemberImage{MemberID: id})
		}
		require.Zero(t, st.Apply(meta))
	}
	left := func() int { return len(st.Group("g").Positions.Clone().List) }
	handOver := &PositionUpdate{Group: "g", HandOver: true, Awaited: 1, Until: 100, List: []Position{{Topic: "t"}}}
	own := &PositionUpdate{Group: "g", List: []Position{{Topic: "t"}, {Topic: "u", Member: "b"}}}

	require.True(t, st.Apply(own).Stale, "there are no members")
	st.Apply(handOver)
	setMembers(100, "a", "b")
	require.Equal(t, 1, left(), "the members have come in time")
	st.Apply(own)
	require.Equal(t, 2, left())
	setMembers(200, "a")
	require.Equal(t, 1, left())
	setMembers(200)
	require.Zero(t, left())

	st.Apply(handOver)
	setMembers(101, "a")
	require.Zero(t, left(), "this is a new start")

	st.Apply(&Home{Group: "g", Phase: home.Returning, Epoch: 1})
	st.Apply(handOver)
	require.True(t, st.Apply(own).Stale)
	setMembers(200)
	require.Equal(t, 1, left(), "a return removes the members itself")
}
