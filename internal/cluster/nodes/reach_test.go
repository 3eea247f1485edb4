package nodes

import (
	"cmp"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// cutOff is a node that does not reach some of the known brokers.
func cutOff(id uint64, known []int32, from ...int32) Node {
	n := node(id)
	n.Settings = append(Unreachable(from, known), Setting{Key: "group.max.size", Value: "5"})
	slices.SortFunc(n.Settings, func(a, b Setting) int { return cmp.Compare(a.Key, b.Key) })
	return n
}

func TestABrokerLeavesANodeThatIsCutOffFromIt(t *testing.T) {
	all := members(Stable, 1, 2, 3)
	im := three(t).With(cutOff(1, brokers(3), 0)).Plan(all, brokers(3), nil)
	require.Equal(t, []uint64{2, 2, 3}, places(im))
	require.True(t, im.Stale(0), "clients may remember the old address")
	require.False(t, im.Reachable(0))
	require.Equal(t, map[int32]bool{2001: true, 3001: true}, ports(im.Serving(0)), "an alias must lead to the broker")

	healed := im.With(node(1)).Plan(all, brokers(3), nil)
	require.Equal(t, []uint64{1, 2, 3}, places(healed))
	require.False(t, healed.Stale(0))

	nobody := three(t).With(cutOff(1, brokers(3), 0)).With(cutOff(2, brokers(3), 0)).With(cutOff(3, brokers(3), 0))
	require.Equal(t, []uint64{1, 2, 3}, places(nobody.Plan(all, brokers(3), nil)))

	require.NotContains(t, places(three(t).With(cutOff(1, brokers(3), 0, 1, 2)).Plan(all, brokers(6), nil)), uint64(1), "nor does it reach new brokers")
}

func ports(seq func(func(string, int32) bool)) map[int32]bool {
	found := map[int32]bool{}
	for _, port := range seq {
		found[port] = true
	}
	return found
}

// A difference would end the daemon.
func TestUnreachableBrokersAreAValidAnnouncement(t *testing.T) {
	known := brokers(1000)
	for _, from := range [][]int32{{1}, {1, 2}, known[:maxUnreachable], known[:999], known} {
		a, b := cutOff(1, known, from...), cutOff(2, known, 1, 3)
		require.NoError(t, a.Validate())
		require.Empty(t, Differences(&a, &b))
		require.False(t, slices.ContainsFunc(from, a.Reaches))
	}
}

func TestPlacementAroundCutsIsCompleteAndStable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		known, all := brokers(rapid.Int32Range(1, 9).Draw(t, "brokers")), members(Stable, 1, 2, 3)
		im := (&Image{}).With(node(1)).With(node(2)).With(node(3)).Plan(all, known, nil)
		for range 6 {
			from := rapid.SliceOfDistinct(rapid.SampledFrom(known), rapid.ID).Draw(t, "from")
			im = im.With(cutOff(rapid.Uint64Range(1, 3).Draw(t, "node"), known, from...)).Plan(all, known, nil)
			require.Len(t, im.Placement, len(known))
			for _, b := range known {
				n, _ := im.Advertiser(b)
				require.Equal(t, slices.ContainsFunc(im.Nodes, func(n Node) bool { return n.Reaches(b) }), n.Reaches(b))
			}
			require.True(t, im.Plan(all, known, nil).Same(im))
		}
	})
}

func TestOthers(t *testing.T) {
	others := func(im *Image) []int32 { return slices.Sorted(maps.Keys(ports(im.Others(1, 0)))) }
	require.Equal(t, []int32{2001, 3001}, others(three(t)))
	require.Equal(t, []int32{3001}, others(three(t).Anticipate([]uint64{2}, brokers(3), nil)))
	require.Equal(t, []int32{2001, 3001}, others(three(t).Anticipate([]uint64{2, 3}, brokers(3), nil)), "a firewall may refuse only this node")
	same := node(1)
	same.ID = 2
	require.Empty(t, others((&Image{}).With(node(1)).With(same)))
}
