package observe

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

func TestOnlyAMembersOffsetFetchCounts(t *testing.T) {
	for asker, silent := range map[string]bool{"predecessor": false, "replacement": false, "exporter": true} {
		st := image.New(func(string, *image.Group) {})
		im := &image.Group{Sequence: 1, Phase: image.PhaseStable, ProtocolType: consumerproto.Type, Members: []image.MemberImage{{
			MemberID: "m", InstanceID: new("i"), Client: image.Client{ID: "predecessor"},
			Assignment: consumerproto.EncodeAssignment([]consumerproto.PartitionSet{{Topic: "t", Partitions: []int32{0}}}),
		}}}
		for _, atJoin := range []*image.Group{im, {}} { // the predecessor may not be stored yet
			var g Group
			g.Rejoins(atJoin, "i", "replacement")
			g.Rejoins(atJoin, "j", "other")
			g.Changed(st, atJoin, true, 1)
			g.Changed(st, im, true, 1)
			g.Told(st, im, asker, nil, 2)
			require.Equal(t, silent, g.IsSilent(), asker)
		}
	}
}

func TestOnlyPresentMembersShowTheResetPolicy(t *testing.T) {
	var g Group
	members := []image.MemberImage{{MemberID: "silent"}, {MemberID: "earliest"}, {MemberID: "latest"}}
	keep := func(n int) { g.followMembers(&image.Group{Members: members[:n]}, 0) }
	begin := func(m *member) {
		seen := event.Reading{FirstKnown: true}
		h := &holding{topic: "t", Reading: seen, member: m, told: true, high: -1}
		found := &event.Holding{Reading: seen}
		found.FromStart = m.id == "earliest"
		g.takePolicy(h, found)
	}
	expect := func(want ...bool) {
		t.Helper()
		atStart, known := g.BeginsAtStart("t")
		require.Equal(t, want, []bool{atStart, known})
	}
	keep(3)
	latest := g.members["latest"]
	begin(latest)
	begin(g.members["earliest"])
	expect(false, true)
	keep(2)
	begin(latest)
	expect(true, true)
	keep(1)
	expect(false, false)
}

func TestAReadingWithoutAFetchFollowsAGoneDaemon(t *testing.T) {
	var g Group
	h := &holding{member: new(member)}
	for _, gone := range []bool{true, false} {
		g.takeReading(h, &event.Holding{DaemonGone: gone}, 0)
		require.Equal(t, gone, h.DaemonGone)
	}
}

func TestLanesEnabledInARebalanceDoNotBlameAMemberForItsPredecessor(t *testing.T) {
	st := image.New(func(string, *image.Group) {})
	stable := &image.Group{Sequence: 2, Phase: image.PhaseStable, ProtocolType: consumerproto.Type, Members: []image.MemberImage{{
		MemberID: "m", Client: image.Client{ID: "app"},
		Assignment: consumerproto.EncodeAssignment([]consumerproto.PartitionSet{{Topic: "t", Partitions: []int32{0}}}),
	}}}
	joined := &image.Group{Sequence: 1, Phase: image.PhaseCompleting, ProtocolType: consumerproto.Type, Members: []image.MemberImage{{MemberID: "m"}}}
	const lastFetch, grant, inspection = 10 * time.Second, 15 * time.Second, 16 * time.Second

	var g Group
	g.Changed(st, joined, false, grant-time.Second)
	g.Changed(st, stable, true, grant)
	in := g.Inspect(st, stable, inspection)
	in.Holdings[0].FirstKnown = inspection-in.Holdings[0].Age <= lastFetch
	g.Take(&in)
	require.Empty(t, g.Findings())

	// An assignment from before that rebalance may have been kept, and so its grant was not seen.
	g = Group{}
	g.Changed(st, stable, false, 0)
	g.Changed(st, joined, false, grant-time.Second)
	g.Changed(st, stable, true, grant)
	require.Greater(t, g.Inspect(st, stable, inspection).Holdings[0].Age, lookBack)
}
