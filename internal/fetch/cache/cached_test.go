package cache

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// TestWhereAVirtualPartitionGoesOn: a search finds the next record, or the end, however many records of others lie between.
func TestWhereAVirtualPartitionGoesOn(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.cache.cfg.ReadBytes = 1
		r.produce(50, 0, 1)
		r.produce(1, 2)
		r.produce(20, 0)
		require.Equal(r.t, Unseen(5), r.cache.Cached(r.view.Bucket(2), 5))

		seen, left := r.cache.Search(r.t.Context(), r.view.Bucket(2), 5, 20)
		require.Equal(r.t, Seen{To: 44}, seen, "as far as the reads went")
		require.Zero(r.t, left)
		seen, left = r.cache.Search(r.t.Context(), r.view.Bucket(2), 5, 100)
		require.Equal(r.t, Seen{To: 100, More: true}, seen)
		require.Positive(r.t, left)
		seen, _ = r.cache.Search(r.t.Context(), r.view.Bucket(2), 101, 100)
		require.Equal(r.t, Seen{To: 121}, seen, "the end")
		require.Equal(r.t, seen, r.cache.Cached(r.view.Bucket(2), 110))
		require.Equal(r.t, Seen{To: 6, BatchEpoch: -1, More: true}, r.cache.Cached(r.view.Bucket(1), 6))
	})
}

// TestAbortedRecordsAreNotPassed: the cache of a read_committed reader must not advance another group past aborted records (ADR 18).
func TestAbortedRecordsAreNotPassed(t *testing.T) {
	run(t, 0, func(r *rig) {
		l := r.cache.log(keyOf(r.view.Bucket(0), true, 0))
		l.bounds = &bounds{high: 12}
		l.insert(&chunk{first: 0, next: 12, aborted: 8, runs: []split.Run{{First: 2, Last: 2}}}, time.Now())
		require.Equal(r.t, int64(3), r.cache.Cached(r.view.Bucket(0), 3).To)
		require.Equal(r.t, int64(12), r.cache.Cached(r.view.Bucket(0), 9).To)
	})
}
