package lane

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

func half(partition int32, depth int, index uint32) Lane {
	lo := index << (32 - depth)
	return Lane{partition, keyrange.Range{Lo: lo, Hi: lo | keyrange.Whole().Hi>>depth}}
}

// Applications store these numbers. The test counts them out as docs/internals/format.md says, with none of the package's constants.
func TestFixedNumbersNeverChange(t *testing.T) {
	var order []Lane
	for level := 1; level <= 16; level++ {
		for partition, width := int32(0), 0; width < level; partition++ {
			if partition>>width != 0 {
				width++
			}
			if depth := level - width; depth >= 1 && (depth <= 2 || depth <= 7 && level <= 9) {
				for index := range uint32(1) << depth {
					order = append(order, half(partition, depth, index))
				}
			}
		}
	}
	for base, end := range map[int32]int32{100: 400, 400: 2000, 2000: 10_000, 10_000: 60_000} {
		rest := order
		for n := base; n < end; n++ {
			require.Equal(t, n%100 >= 75, InPool(n))
			if !InPool(n) {
				got, _ := Fixed(rest[0], base)
				require.Equal(t, n, got, rest[0])
				rest = rest[1:]
			}
		}
		got, ok := Fixed(rest[0], base)
		require.True(t, !ok || got >= end, "the order ends at the next base")
	}
	for _, l := range []Lane{half(0, 8, 0), half(64, 3, 0), {0, keyrange.Range{Lo: 1, Hi: 2}}, {0, keyrange.Whole()}, half(1<<31-1, 1, 0)} {
		_, ok := Fixed(l, 100)
		require.False(t, ok, l)
	}
}

func TestTheFirstCountShowsAllQuarters(t *testing.T) {
	for partitions, want := range map[int32][2]int32{
		1: {100, 128}, 3: {100, 192}, 6: {100, 320}, 12: {100, 896}, 25: {100, 1472}, 26: {400, 1472}, 100: {400, 6272}, 500: {2000, 9472}, 2500: {10_000, 37_696},
	} {
		table := &Table{Partitions: partitions, First: FirstFor(partitions)}
		n := table.Numbering("g", order.Rule{})
		count := n.Count(0, partitions)
		require.Equal(t, want, [2]int32{table.First, count}, partitions)
		for p := range partitions {
			require.Less(t, max(n.Take(half(p, 1, 1)), n.Take(half(p, 2, 3))), count)
		}
	}
	for partitions, fixed := range map[int32]bool{4096: true, 4097: false, 1<<31 - 1: false} {
		n := (&Table{First: FirstFor(partitions)}).Numbering("g", order.Rule{})
		require.Equal(t, fixed, !n.Pooled(half(partitions-1, 2, 3)), partitions)
		require.Equal(t, fixed, n.Count(0, partitions) > 0, partitions)
	}
}

func TestAnEmptyPoolLeavesTheFixedNumbers(t *testing.T) {
	table := &Table{Partitions: 1, First: 100, Lanes: []Lane{half(0, 1, 1), half(0, 9, 0)}}
	var slots []Lane
	for slot := range uint32(5100) {
		slots = append(slots, Lane{0, keyrange.Range{Lo: slot, Hi: slot}})
	}
	for _, some := range [][]Lane{slots[:10], slots} {
		n := table.Numbering("g", order.Rule{})
		n.Enter(table, some)
	}
	require.True(t, table.Valid())
	require.Len(t, table.Numbered, 5025)
	n := table.Numbering("g", order.Rule{})
	require.True(t, n.Exhausted())
	for l, want := range map[Lane]int32{
		slots[0]: 175, slots[5099]: MaxNumbers,
		half(0, 1, 1): 100, // its serial number
		half(0, 1, 0): 400, // a serial number has taken its lowest fixed one
		half(0, 2, 0): 102,
	} {
		require.Equal(t, want, n.Take(l), l)
	}
}

func TestParkedKeysLeaveHalfOfThePool(t *testing.T) {
	table := &Table{Partitions: 1, First: 100}
	var lanes []Lane
	for slot := range uint32(maxOdd) {
		lanes = append(lanes, Lane{Range: keyrange.Range{Lo: slot, Hi: slot}})
	}
	another := []keyrange.Range{{Lo: 5, Hi: 9}}
	n := table.Numbering("g", order.Rule{})
	require.True(t, n.FitsPark(0, another, MaxNumbers))
	n.Enter(table, lanes)
	n = table.Numbering("g", order.Rule{})
	require.False(t, n.FitsPark(0, another, MaxNumbers))
	require.True(t, n.FitsPark(0, []keyrange.Range{lanes[7].Range}, MaxNumbers))
	for i := range uint32(maxOdd) {
		require.Less(t, n.Take(Lane{Range: keyrange.Range{Lo: i << 16, Hi: i<<16 | 0xffff}}), int32(MaxNumbers))
	}
}
