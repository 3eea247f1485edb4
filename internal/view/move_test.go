package view

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestAGroupThatMovesLosesNothing: whatever it had not read is behind where it goes on, and where each partition was only divided further
// nothing comes again. The two views were made at any time while the topic grew twice.
func TestAGroupThatMovesLosesNothing(t *testing.T) {
	random := rand.New(rand.NewPCG(11, 8))
	for range 400 {
		sizes := []int32{1 + random.Int32N(3), 0, 0}
		sizes[1] = sizes[0] + 1 + random.Int32N(3)
		sizes[2] = sizes[1] + 1 + random.Int32N(3)
		draw := func() *View {
			if factor := 1 + random.Int32N(6); factor > 1 {
				return grown(t, factor, sizes[random.IntN(3):]...)
			}
			return Whole("t", sizes[2])
		}
		from, to := draw(), draw()
		if random.IntN(5) == 0 {
			from = grown(t, 4, sizes[:2]...) // the last growth is not recorded yet
		}
		committed, starts := make([]int64, from.Size()), make([]int64, sizes[2])
		for u := range committed {
			if committed[u] = random.Int64N(100); random.IntN(20) == 0 {
				committed[u] = -1
			}
		}
		for p := range starts {
			starts[p] = random.Int64N(3)
		}
		begins := Begins(from, to, starts, func(u int32) int64 { return committed[u] })
		require.Len(t, begins, int(to.Size()))
		for p := range sizes[2] {
			for offset := starts[p]; offset < 100; offset++ {
				key := binary.BigEndian.AppendUint64(nil, random.Uint64())
				if random.IntN(4) == 0 {
					key = nil
				}
				v := to.PartitionFor(p, key, offset)
				if p >= from.RealPartitions() {
					require.Equal(t, Begin{starts[p], -1}, begins[v])
					continue
				}
				u, sources := from.PartitionFor(p, key, offset), slices.Collect(Sources(from, to, v))
				lost := offset >= committed[u] && begins[v].Offset > offset || begins[v].Offset < 0 && committed[u] >= 0
				if lost || !slices.Contains(sources, u) {
					t.Fatalf("offset %d in %d of %s, then in %d of %s, which has the sources %v and begins at %v", offset, u, from.Layout(), v, to.Layout(), sources, begins[v])
				}
				a, b := from.RuleOf(p), to.RuleOf(p)
				if committed[u] >= 0 && (a.Factor == 1 || a.Partitions == b.Partitions && b.Factor%a.Factor == 0) {
					require.Equal(t, Begin{committed[u], u}, begins[v])
				}
			}
		}
	}
}

func TestBeginsAtTheStartWhereAnOffsetIsMissing(t *testing.T) {
	committed := []int64{7, -1, 9, 4}
	of := func(u int32) int64 { return committed[u] }
	require.Equal(t, []Begin{{7, 0}, {3, -1}}, Begins(grown(t, 2, 2), Whole("t", 2), []int64{0, 3}, of))
	require.Equal(t, []Begin{{-1, -1}, {-1, -1}}, Begins(grown(t, 2, 1), Whole("t", 2), []int64{5, 5}, func(int32) int64 { return -1 }))
}
