package nodes

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func inRack(id uint64, rack string) Node {
	n := node(id)
	if rack != "" {
		n.Settings = []Setting{RackSetting(rack)}
	}
	return n
}

func TestRacksAndRolesAreNoDifferences(t *testing.T) {
	a, b := inRack(1, "a"), inRack(2, "b")
	b.Settings = append(b.Settings, DataSetting())
	require.NoError(t, b.Validate())
	require.Empty(t, Differences(&a, &b))
	require.Equal(t, []any{"a", false, "b", true}, []any{a.Rack(), a.Data(), b.Rack(), b.Data()})
	b.Settings = b.Settings[1:]
	require.Empty(t, b.Rack())
}

func TestBrokersStayInTheirRacks(t *testing.T) {
	racks, all := Racks{0: "c", 1: "a", 2: "b"}, members(Stable, 1, 2, 3)
	im := (&Image{}).With(inRack(1, "a")).With(inRack(2, "b")).With(inRack(3, "c")).Plan(all, brokers(3), racks)
	require.Equal(t, []uint64{3, 1, 2}, places(im))
	require.True(t, im.Plan(all, []int32{0, 2}, Racks{0: "c", 2: "b"}).Same(im), "a broker's restart moves nothing")

	without := im.Anticipate([]uint64{3}, brokers(3), racks)
	require.Equal(t, []uint64{1, 1, 2}, places(without))
	require.Equal(t, []uint64{3, 1, 2}, places(without.Plan(all, brokers(3), racks)))

	cut := inRack(3, "c")
	cut.Settings = append(cut.Settings, Unreachable([]int32{0}, brokers(3))...)
	require.Equal(t, []uint64{1, 1, 2}, places(im.With(cut).Plan(all, brokers(3), racks)), "reaching the broker comes first")
}

// The brokers of a rack that has daemons are balanced over those, all others over all daemons, and no such placement moves fewer.
func TestPlanWithRacksMovesLeast(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		im, racks := &Image{}, Racks{}
		var all []uint64
		local := map[string][]uint64{}
		for id := range uint64(rapid.IntRange(2, 4).Draw(t, "nodes")) {
			rack := rapid.SampledFrom([]string{"a", "b"}).Draw(t, "rack")
			if id == 0 {
				rack = "" // so that no rack has all daemons
			} else {
				local[rack] = append(local[rack], id+1)
			}
			im.Nodes, all = append(im.Nodes, inRack(id+1, rack)), append(all, id+1)
		}
		ids := brokers(int32(rapid.IntRange(1, 5).Draw(t, "brokers")))
		for _, b := range ids {
			racks[b] = rapid.SampledFrom([]string{"", "a", "b", "c"}).Draw(t, "broker's rack")
			im.Placement = append(im.Placement, BrokerNode{Broker: b, Node: rapid.SampledFrom(all).Draw(t, "place")})
		}
		valid := func(p []uint64) bool {
			byRack := map[string][]uint64{}
			for b, id := range p {
				rack := racks[int32(b)]
				if local[rack] == nil {
					rack = ""
				} else if n, _ := im.Node(id); n.Rack() != rack {
					return false
				}
				byRack[rack] = append(byRack[rack], id)
			}
			for rack, among := range local {
				if !balanced(byRack[rack], among) {
					return false
				}
			}
			return balanced(byRack[""], all)
		}
		least := len(ids)
		eachPlacement(len(ids), all, func(p []uint64) {
			if valid(p) {
				least = min(least, moves(im, p))
			}
		})
		next := im.Plan(members(Stable, all...), ids, racks)
		require.True(t, valid(places(next)), places(next))
		require.Equal(t, least, moves(im, places(next)))
		require.True(t, next.Plan(members(Stable, all...), ids, racks).Same(next))
	})
}
