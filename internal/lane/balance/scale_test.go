package balance

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
)

func TestABacklogInALargeGroupMovesLittleElse(t *testing.T) {
	const partitions, hot = 90, 2
	play(t, "120 members", 1, partitions, func(t *testing.T, m *model) {
		for p := hot; p < partitions; p++ {
			m.produce(p, float64(1+p%7)/50, m.even)
		}
		m.add(120, 10*recordTime)
		m.run(20 * time.Second)
		var before [][]lane.Piece
		for _, p := range m.partitions {
			before = append(before, p.target)
		}
		m.write(0, 12_000, m.even)
		m.write(1, 2000, m.even)
		m.run(40 * time.Second)
		changed := 0
		for i, p := range m.partitions {
			if !slices.Equal(before[i], p.target) {
				changed++
			}
		}
		require.Less(t, changed, partitions/4)
		for _, p := range m.partitions[:hot] {
			require.GreaterOrEqual(t, len(p.target), 16)
			require.LessOrEqual(t, len(p.target), 96)
		}
		m.run(110 * time.Second)
		require.Less(t, m.pending, 100, "32 members need 113 s")
	})
}
