package cache

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBlocksAreGivenOutOnce(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	b := blocks{limit: 1000} // the last word is not whole
	taken := make([]bool, b.limit)
	set := func(extents []extent, to bool) (n int) {
		for _, e := range extents {
			for i := e.first; i < e.first+e.count; i, n = i+1, n+1 {
				if taken[i] == to {
					t.Fatalf("block %d", i)
				}
				taken[i] = to
			}
		}
		return n
	}
	var held [][]extent
	for range 5000 {
		n := 1 + random.IntN(1<<random.IntN(9))
		free := b.limit - b.inUse
		if extents := b.take(n); n <= free {
			require.Equal(t, n, set(extents, true))
			held = append(held, extents)
			continue
		}
		for range 1 + random.IntN(len(held)) {
			i := random.IntN(len(held))
			set(held[i], false)
			b.give(held[i])
			held = slices.Delete(held, i, i+1)
		}
		for e := range b.emptyWords() {
			require.NotContains(t, taken[e.first:e.first+e.count], true)
		}
	}
}
