package cache

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// reads allows so many reads, up to the end of the log.
func reads(n int) Effort {
	return Effort{Until: NoEnd, MayRead: func() bool {
		n--
		return n >= 0
	}}
}

func (r *rig) next(effort Effort, from int64, selectors ...fetch.Selector) []fetch.NextRecord {
	s := fetch.Search{Log: r.realLog()}
	for _, selector := range selectors {
		s.Cursors = append(s.Cursors, fetch.Cursor{Selector: selector, From: from})
	}
	next, code := r.cache.Next(r.t.Context(), s, effort)
	require.Zero(r.t, code)
	return next
}

func (r *rig) nextOfBucket(effort Effort, bucket int32, from int64) fetch.NextRecord {
	return r.next(effort, from, r.view.Bucket(bucket).Selector())[0]
}

func TestTheNextRecordOfABucket(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.cache.cfg.ReadBytes = 1
		r.produce(50, 0, 1)
		r.produce(1, 2)
		r.produce(20, 0)
		require.Equal(r.t, fetch.Unknown(5), r.nextOfBucket(Effort{}, 2, 5))
		require.Equal(r.t, fetch.NextRecord{Offset: 44}, r.nextOfBucket(reads(20), 2, 5), "as far as the reads went")
		require.Equal(r.t, fetch.NextRecord{Offset: 100, Found: true}, r.nextOfBucket(reads(30), 2, 5))
		require.Equal(r.t, fetch.NextRecord{Offset: 121}, r.nextOfBucket(reads(100), 2, 101), "the end")
		require.Equal(r.t, fetch.NextRecord{Offset: 121}, r.nextOfBucket(Effort{}, 2, 110))
		require.Equal(r.t, fetch.NextRecord{Offset: 6, BatchEpoch: -1, Found: true}, r.nextOfBucket(Effort{}, 1, 6))

		time.Sleep(2 * TrustedFor)
		require.Equal(r.t, fetch.Unknown(110), r.nextOfBucket(Effort{}, 2, 110), "the log may have been restored since")
	})
}

// The cache of a read_committed reader must not advance another group past aborted records (ADR 18).
func TestAbortedRecordsCountByTheIsolationLevel(t *testing.T) {
	run(t, 0, func(r *rig) {
		l := r.cache.log(keyOf(r.view.Bucket(0), true, 0))
		r.produce(12, 0)
		search := fetch.Search{Log: r.realLog(), Committed: true, Cursors: []fetch.Cursor{{Selector: r.view.Bucket(0).Selector(), From: 3}}}
		r.cache.Next(r.t.Context(), search, reads(0))
		l.insert(&chunk{first: 0, next: 12, aborted: 8, runs: []split.Run{{First: 2, Last: 2}}}, time.Now())
		require.Equal(r.t, int64(3), r.nextOfBucket(Effort{}, 0, 3).Offset)
		require.Equal(r.t, int64(12), r.nextOfBucket(Effort{}, 0, 9).Offset)
		next, _ := r.cache.Next(r.t.Context(), search, Effort{})
		require.Equal(r.t, int64(12), next[0].Offset)
	})
}

func TestARecordThatMayBeAbortedIsNotFoundForReadCommitted(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.writeLanes(1, 2, 1)
		r.fetchLanes(NoMarker, r.lanePart(1, 0))
		search := fetch.Search{Log: r.realLog(), Committed: true, Cursors: []fetch.Cursor{{Selector: fetch.Slots(laneOf(1))}}}
		next, _ := r.cache.Next(r.t.Context(), search, Effort{})
		require.Equal(r.t, fetch.NextRecord{Offset: 1}, next[0])
		next, _ = r.cache.Next(r.t.Context(), search, reads(1))
		require.Equal(r.t, fetch.NextRecord{Offset: 1, Found: true}, next[0])
	})
}

func TestTheNextRecordOfAKeyRange(t *testing.T) {
	run(t, 0, func(r *rig) {
		found := func(from int64, lane int) []any {
			n := r.next(reads(16), from, fetch.Slots(laneOf(lane)))[0]
			return []any{int(n.Offset), int(n.BatchEpoch), n.Found, n.ManyKeys}
		}
		require.Equal(r.t, []any{0, -1, false, false}, found(0, 1), "an empty log")
		r.writeLanes(2, 1, 2)
		r.elect(4)
		r.write(laneKeys(2, 2)[1])
		require.Equal(r.t, []any{0, -1, true, false}, found(0, 1))
		require.Equal(r.t, []any{2, 0, true, false}, found(1, 1))
		require.Equal(r.t, []any{5, 1, false, false}, found(3, 1))
		require.Equal(r.t, []any{1, 0, true, true}, found(0, 2))
		require.Equal(r.t, []any{9, -1, false, false}, found(9, 1), "beyond the end")

		r.writeLanes(1, 1)
		require.Equal(r.t, []any{5, 1, true, false}, found(3, 1), "the end is requested anew")

		r.elect(4)
		r.writeLanes(3, 1)
		require.Equal(r.t, 4, found(3, 1)[0], "the old log had no record there")
		require.Equal(r.t, 7, found(0, 3)[0])

		r.trim(6)
		time.Sleep(MaxStale)
		require.Equal(r.t, 0, found(0, 1)[0], "deleted records are not passed")
		require.Equal(r.t, 7, found(0, 3)[0], "deleted offsets without a record are")
	})
}

func TestASearchIsBoundedAndGoesOn(t *testing.T) {
	run(t, 1<<20, func(r *rig) {
		r.valueBytes = 10_000
		r.writeLanes(400, 0)
		r.writeLanes(1, 1)
		var lanes []fetch.Selector
		for i := 1; i < 256; i++ {
			lanes = append(lanes, fetch.Slots(laneOf(i)))
		}
		var got []fetch.NextRecord
		calls := 0
		for before := int64(0); got == nil || !got[0].Found; calls++ {
			got = r.next(reads(16), 0, lanes...)
			require.Greater(r.t, got[0].Offset, before)
			before = got[0].Offset
		}
		require.Greater(r.t, calls, 1)
		require.Equal(r.t, int64(400), got[0].Offset)
		require.Equal(r.t, fetch.NextRecord{Offset: 401}, got[254])
		require.Less(r.t, r.cache.Stats().Read, r.size()*5/4)
	})
}

func TestASearchReportsErrors(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.change(func() { r.code = codeTopicDenied })
		_, code := r.cache.Next(r.t.Context(), fetch.Search{Log: r.realLog(), Cursors: make([]fetch.Cursor, 1)}, reads(1))
		require.Equal(r.t, codeTopicDenied, code)
	})
}
