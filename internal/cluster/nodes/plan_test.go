package nodes

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func node(id uint64) Node {
	return Node{ID: id, Host: "h", Bootstrap: uint16(1000 * id), FirstPort: uint16(1000*id + 1), LastPort: uint16(1000*id + 99)}
}

// members are the nodes with these ids, each with the same presence.
func members(p Presence, ids ...uint64) (out []Member) {
	for _, id := range ids {
		out = append(out, Member{id, p})
	}
	return out
}

// places tells, by broker id from 0, the node.
func places(im *Image) (out []uint64) {
	for i, p := range im.Placement {
		if p.Broker != int32(i) {
			panic("the ids do not go up from 0")
		}
		out = append(out, p.Node)
	}
	return out
}

func brokers(n int32) (out []int32) {
	for i := range n {
		out = append(out, i)
	}
	return out
}

// three is a cluster of three nodes in which each has one of three brokers.
func three(t *testing.T) *Image {
	t.Helper()
	im := (&Image{}).With(node(1)).With(node(2)).With(node(3)).Plan(members(Stable, 1, 2, 3), brokers(3), nil)
	require.Equal(t, []uint64{1, 2, 3}, places(im))
	return im
}

func TestIDsLeaveWhoHasGoneAndComeBackToWhoStays(t *testing.T) {
	im := three(t)
	gone := im.Plan([]Member{{1, Stable}, {2, Gone}, {3, Stable}}, brokers(3), nil)
	require.NotContains(t, places(gone), uint64(2))
	require.Equal(t, uint64(1), places(gone)[0])
	require.Equal(t, uint64(3), places(gone)[2], "only what must move moves")

	back := gone.With(node(2))
	for _, p := range []Presence{Unsure, Back} {
		require.True(t, back.Plan([]Member{{1, Stable}, {2, p}, {3, Stable}}, brokers(3), nil).Same(back))
	}
	settled := back.Plan(members(Stable, 1, 2, 3), brokers(3), nil)
	require.Equal(t, []uint64{1, 2, 3}, places(settled), "each has what it had before")
	require.True(t, settled.Plan(members(Unsure, 1, 2, 3), brokers(3), nil).Same(settled), "a leader that has heard nobody yet moves nothing")
}

func TestIDsLeaveADrainingNodeAtOnce(t *testing.T) {
	im := three(t)
	for round := range 3 {
		for id := uint64(1); id <= 3; id++ {
			stop := node(id)
			stop.Draining = true
			im = im.With(stop).Plan(members(Stable, 1, 2, 3), brokers(3), nil)
			require.NotContains(t, places(im), id, "round %d", round)
			require.Len(t, slices.Compact(sorted(places(im))), 2, "the one that is just back takes its part")
			// Back before any of those that stopped earlier has been there for long.
			im = im.With(node(id)).Plan(members(Back, 1, 2, 3), brokers(3), nil)
			require.Len(t, im.Placement, 3)
		}
	}
	require.Equal(t, []uint64{1, 2, 3}, sorted(places(im.Plan(members(Stable, 1, 2, 3), brokers(3), nil))))
}

// When a cluster starts for the first time, nothing moves from one to the next as they come.
func TestTheFirstPlacementWaitsForAll(t *testing.T) {
	im := &Image{}
	seen := members(Back, 1, 2, 3)
	for id := uint64(1); id <= 3; id++ {
		require.Empty(t, im.Placement)
		im = im.With(node(id)).Plan(seen, brokers(3), nil)
	}
	require.Equal(t, []uint64{1, 2, 3}, places(im))
	for _, p := range im.Placement {
		require.Empty(t, p.Trail)
	}
	seen[2].Presence = Stable
	im = (&Image{}).With(node(1)).With(node(2)).Plan(seen, brokers(3), nil)
	require.Len(t, im.Placement, 3, "one has said nothing for long")
}

// A client that looks a coordinator up is told an id whose every address, new or old, leads to somebody who serves.
func TestReachableIDs(t *testing.T) {
	reachable := func(im *Image) (out []int32) {
		for _, b := range brokers(3) {
			if im.Reachable(b) {
				out = append(out, b)
			}
		}
		return out
	}
	im := three(t)
	require.Equal(t, brokers(3), reachable(im))
	require.False(t, im.Reachable(7))
	stop := node(1)
	stop.Draining = true
	im = im.With(stop).Plan(members(Stable, 1, 2, 3), brokers(3), nil)
	require.Equal(t, []int32{1, 2}, reachable(im), "some clients look for 0 at node 1 still")
	im = im.With(node(1))
	require.Equal(t, brokers(3), reachable(im), "where they find somebody again")
	im = im.Plan(members(Stable, 1, 2, 3), brokers(3), nil)
	require.Equal(t, []uint64{1, 2, 3}, places(im))
	between := im.Placement[0].Trail
	require.Len(t, between, 1)
	seen := members(Stable, 1, 2, 3)
	seen[between[0]-1].Presence = Gone
	gone := im.Plan(seen, brokers(3), nil)
	require.NotContains(t, reachable(gone), int32(0), "where it was meanwhile nobody serves")
	require.Contains(t, reachable(gone.Forget(0, between...)), int32(0), "nobody looks for it there any more")
}

func sorted(ids []uint64) []uint64 { return slices.Sorted(slices.Values(ids)) }

func TestTheLastOneKeepsItsIDs(t *testing.T) {
	im := (&Image{}).With(node(1)).Plan(members(Stable, 1), brokers(2), nil)
	stop := node(1)
	stop.Draining = true
	im = im.With(stop).Plan(members(Stable, 1), brokers(2), nil)
	require.Equal(t, []uint64{1, 1}, places(im))
}

func TestARemovedNodeIsForgotten(t *testing.T) {
	im := three(t).Plan(members(Stable, 1, 3), brokers(3), nil)
	_, ok := im.Node(2)
	require.False(t, ok)
	require.NotContains(t, places(im), uint64(2))
}

func TestABrokerThatRestartsMovesNothing(t *testing.T) {
	im := (&Image{}).With(node(1)).With(node(2)).Plan(members(Stable, 1, 2), brokers(5), nil)
	for _, away := range brokers(5) {
		without := slices.DeleteFunc(brokers(5), func(id int32) bool { return id == away })
		require.True(t, im.Plan(members(Stable, 1, 2), without, nil).Same(im), "without broker %d", away)
	}
	require.True(t, im.Plan(members(Stable, 1, 2), nil, nil).Same(im), "Kafka is away")
	// When something has to move anyway, those that Kafka does not list are forgotten.
	moved := im.Plan([]Member{{1, Stable}, {2, Gone}}, brokers(4), nil)
	require.Equal(t, []uint64{1, 1, 1, 1}, places(moved))
}

// Plan against its definition: every id on one node that takes ids, the numbers differ by one at most, no placement with
// these properties moves fewer, and a second look changes nothing.
func TestPlanIsBalancedAndMovesLeast(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		im := &Image{}
		var all []uint64
		for id := range uint64(rapid.IntRange(1, 4).Draw(t, "nodes")) {
			im.Nodes = append(im.Nodes, node(id+1))
			all = append(all, id+1)
		}
		ids := brokers(int32(rapid.IntRange(0, 6).Draw(t, "brokers")))
		for _, b := range ids {
			if n := rapid.SampledFrom(append([]uint64{0}, all...)).Draw(t, "place"); n != 0 {
				im.Placement = append(im.Placement, BrokerNode{Broker: b, Node: n})
			}
		}
		var seen []Member
		var eligible []uint64
		for i, id := range all {
			p := rapid.SampledFrom([]Presence{Stable, Stable, Gone, Back}).Draw(t, "presence")
			im.Nodes[i].Draining = rapid.IntRange(0, 4).Draw(t, "draining") == 0
			seen = append(seen, Member{id, p})
			if p != Gone && !im.Nodes[i].Draining {
				eligible = append(eligible, id)
			}
		}
		next := im.Plan(seen, ids, nil)
		if !next.Plan(seen, ids, nil).Same(next) {
			t.Fatalf("a second look changes\n%+v to\n%+v", next, next.Plan(seen, ids, nil))
		}
		if len(eligible) == 0 {
			return
		}
		if len(next.Placement) != len(ids) {
			t.Fatalf("%d of %d ids have a place", len(next.Placement), len(ids))
		}
		least := len(ids)
		eachPlacement(len(ids), eligible, func(p []uint64) {
			if balanced(p, eligible) {
				least = min(least, moves(im, p))
			}
		})
		got := places(next)
		if !balanced(got, eligible) {
			t.Fatalf("%v is not balanced over %v", got, eligible)
		}
		if n := moves(im, got); n != least {
			t.Fatalf("%d ids move where %d would do", n, least)
		}
	})
}

// eachPlacement calls f with every way to put n ids on the nodes.
func eachPlacement(n int, among []uint64, f func([]uint64)) {
	p := make([]uint64, n)
	var fill func(i int)
	fill = func(i int) {
		if i == n {
			f(p)
			return
		}
		for _, id := range among {
			p[i] = id
			fill(i + 1)
		}
	}
	fill(0)
}

func balanced(p, among []uint64) bool {
	count := map[uint64]int{}
	for _, n := range p {
		count[n]++
	}
	for _, n := range among {
		if c := count[n]; c < len(p)/len(among) || c > (len(p)+len(among)-1)/len(among) {
			return false
		}
		delete(count, n)
	}
	return len(count) == 0
}

// moves counts the ids that clients are told another node for.
func moves(before *Image, p []uint64) (n int) {
	for i, node := range p {
		if before.placeOrDefault(int32(i)).Node != node {
			n++
		}
	}
	return n
}
