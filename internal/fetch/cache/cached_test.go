package cache

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// TestWhereAVirtualPartitionGoesOn: a search finds the next record, or the end, however many records of others lie between.
func TestWhereAVirtualPartitionGoesOn(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.feeds.cfg.ReadBytes = 1
		r.produce(50, 0, 1)
		r.produce(1, 2)
		r.produce(20, 0)
		require.Equal(r.t, Unseen(5), r.feeds.Cached(r.view.Bucket(2), 5))

		seen, left := r.feeds.Search(r.t.Context(), r.view.Bucket(2), 5, 20)
		require.Equal(r.t, Seen{To: 44}, seen, "as far as the reads went")
		require.Zero(r.t, left)
		seen, left = r.feeds.Search(r.t.Context(), r.view.Bucket(2), 5, 100)
		require.Equal(r.t, Seen{To: 100, More: true}, seen)
		require.Positive(r.t, left)
		seen, _ = r.feeds.Search(r.t.Context(), r.view.Bucket(2), 101, 100)
		require.Equal(r.t, Seen{To: 121}, seen, "the end")
		require.Equal(r.t, seen, r.feeds.Cached(r.view.Bucket(2), 110))
		require.Equal(r.t, Seen{To: 6, BatchEpoch: -1, More: true}, r.feeds.Cached(r.view.Bucket(1), 6))
	})
}

// TestAbortedRecordsAreNotPassed: the cache of a read_committed reader must not advance another group past aborted records (ADR 18).
func TestAbortedRecordsAreNotPassed(t *testing.T) {
	run(t, 0, func(r *rig) {
		f := r.feeds.feed(keyOf(r.view.Bucket(0), true))
		f.bounds = &bounds{high: 12}
		shares := make([]split.Share, 4)
		shares[0].Batches = []split.Batch{{First: 2, Last: 2}}
		f.insert(&chunk{first: 0, next: 12, aborted: 8, shares: shares})
		require.Equal(r.t, int64(3), r.feeds.Cached(r.view.Bucket(0), 3).To)
		require.Equal(r.t, int64(12), r.feeds.Cached(r.view.Bucket(0), 9).To)
	})
}
