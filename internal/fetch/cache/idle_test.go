package cache

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

func TestAnIdlePartKeepsItsRangesWhenTheirMemoryIsReused(t *testing.T) {
	for _, want := range [][]keyrange.Range{nil, {}, {keyrange.Whole()}, {keyrange.Whole(), keyrange.Whole()}} {
		reused := slices.Clone(want)
		w := newIdlePart(nil, &Part{Ranges: reused})
		clear(reused)
		require.Equal(t, want, w.ranges())
	}
}
