package cache

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

func TestAListHasNoGap(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.cache.cfg.ReadBytes = 1
		for range 5 {
			r.writeLanes(1, 2, 1)
		}
		list := func(from int64, most int, effort Effort) (offsets []int64) {
			for _, record := range r.cache.List(r.t.Context(), r.realLog(), true, fetch.Cursor{Selector: fetch.Slots(laneOf(1)), From: from}, most, effort) {
				require.True(r.t, laneOf(1).Has(record.Slot))
				offsets = append(offsets, record.Offset)
			}
			return offsets
		}
		require.Equal(r.t, []int64{7, 9}, list(6, 9, reads(9)))
		require.Equal(r.t, []int64{1}, list(0, 9, reads(1)), "the cached records do not follow")
		require.Equal(r.t, []int64{1, 3, 5, 7}, list(0, 4, reads(9)))
		require.Equal(r.t, []int64{1, 3}, list(0, 9, Effort{Until: 5, MayRead: reads(9).MayRead}))
	})
}
