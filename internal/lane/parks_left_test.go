package lane

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

func TestParksLeftForetellsTheEndOfNumbers(t *testing.T) {
	table := &Table{Topic: "t", Partitions: 1, First: FirstFor(1)}
	foretold, parks := NewTables(nil).ParksLeft(), 0
	for slot := uint32(1001); ; slot += 1000 {
		ranges := []keyrange.Range{{Hi: slot - 1}, {Lo: slot, Hi: slot}, {Lo: slot + 1, Hi: math.MaxUint32}}
		n := table.Numbering("g", order.Rule{})
		if !n.FitsPark(0, ranges, MaxNumbers) {
			break
		}
		n.Enter(table, []Lane{{0, ranges[0]}, {0, ranges[1]}, {0, ranges[2]}})
		parks++
	}
	require.InDelta(t, foretold, parks, 1)
	require.Zero(t, NewTables([]*Table{table}).ParksLeft())
}
