package cache

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
)

// TestTruncatedLog: the only read under the new leader fails, since the reader is beyond the end. The reader then goes back.
func TestTruncatedLog(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.produce(4, 0)
		r.drain(0, 0)
		r.elect(1)
		r.produce(1, 1)
		require.Equal(r.t, codeOutOfRange, r.fetch(0, 4).Code)
		require.LessOrEqual(r.t, r.nextOfBucket(Effort{}, 1, 1).Offset, int64(1), "a committed offset would pass the record at 1")
		require.Equal(r.t, []int64{1}, r.fetch(1, 1).offsets)
		require.Empty(r.t, r.fetch(0, 1).offsets, "the lost records")
	})
}

// TestNewEpochIsNoticedWithoutARead: the readers are far from the end, so that every fetch hits the cache.
func TestNewEpochIsNoticedWithoutARead(t *testing.T) {
	for name, named := range map[string]bool{"within a second": false, "at once if the daemon knows it": true} {
		t.Run(name, func(t *testing.T) {
			run(t, 0, func(r *rig) {
				r.valueBytes = 40_000 // one record is a batch
				r.produce(20, 0)
				small := r.part(0, 10)
				small.MaxBytes = 1
				require.Equal(r.t, []int64{10}, r.request(Request{Parts: []Part{small}}, maxWait)[0].offsets)
				r.elect(10)
				r.produce(20, 1, 0)
				if named {
					r.change(func() { r.knownEpoch = 1 })
					small.LeaderEpoch = 1
				} else {
					time.Sleep(MaxStale)
				}
				require.Equal(r.t, []int64{11}, r.request(Request{Parts: []Part{small}}, maxWait)[0].offsets)
			})
		})
	}
}

// TestWaitingFetchIsFenced: the log is truncated and grows past the position while the fetch waits. The client must check its position.
func TestWaitingFetchIsFenced(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.produce(10, 0)
		p := r.part(0, 10)
		p.LeaderEpoch = 0
		done := make(chan response)
		go func() { done <- r.request(Request{Parts: []Part{p}}, maxWait)[0] }()
		time.Sleep(time.Second)
		r.elect(5)
		r.produce(20, 0)
		require.Equal(r.t, codeFencedEpoch, (<-done).Code)
		p.LeaderEpoch = 2
		require.Equal(r.t, codeNotLeader, r.request(Request{Parts: []Part{p}}, maxWait)[0].Code)
	})
}

// TestMarkerHasTheEpochOfItsOffset: by the leader's epoch a client would miss a later truncation.
func TestMarkerHasTheEpochOfItsOffset(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.elect(0)
		r.produce(10, 0)
		r.elect(10)
		got := r.request(Request{Parts: []Part{r.part(1, 0)}, Marker: EmptyBatch}, maxWait)[0]
		require.Equal(r.t, []any{int64(10), int32(1)}, []any{got.next, got.markerEpoch})
		require.Equal(r.t, fetch.NextRecord{Offset: 10, Epoch: 2, BatchEpoch: 1}, r.nextOfBucket(Effort{}, 1, 0))
	})
}

func TestDeletedRecordsAreNotServed(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.produce(10, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0)
		r.drain(0, 0)
		r.trim(65)
		time.Sleep(MaxStale)
		require.Equal(r.t, codeOutOfRange, r.fetch(0, 10).Code)
		require.Equal(r.t, span(65, 100), r.fetch(0, 65).offsets)

		r.crash() // nothing says any more that records were lost
		r.cache.cfg.GroupInLog = groupInLog(true)
		got := r.fetch(0, 62)
		require.Equal(r.t, span(65, 100), got.offsets, "Kafka sends the batch whole in which the log starts")
		require.Equal(r.t, int64(65), got.LogStart)
	})
}

func TestCompactedRecordsLeaveTheCache(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.produce(3, 0)
		for began := time.Now(); time.Since(began) < MaxAge; time.Sleep(time.Second) {
			r.fetch(0, 0)
			r.change(func() { r.batches = r.batches[len(r.batches)-1:] })
		}
		require.Equal(r.t, []int64{2}, r.fetch(0, 0).offsets)
	})
}

// TestTheEndIsNeverOld: records are acknowledged just before a fetch whose partition is cached up to the end before them.
func TestTheEndIsNeverOld(t *testing.T) {
	run(t, 0, func(r *rig) {
		for end := int64(1); end < 20; end++ {
			r.produce(1, 0)
			got := r.request(Request{Parts: []Part{r.part(0, 0)}}, 0)[0]
			require.Equal(r.t, end, got.High)
			time.Sleep(roundTrip / 2)
		}
	})
}

// TestNoRecordsWithoutAHighWatermark: by a high watermark of -1, an application would take the first record for the last.
func TestNoRecordsWithoutAHighWatermark(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.produce(3, 0)
		r.fetch(0, 0)
		r.change(func() { r.probeTakes = 2 * verifyWait })
		time.Sleep(10 * roundTrip)
		got := r.request(Request{Parts: []Part{r.part(0, 0)}}, 0)[0]
		require.Equal(r.t, []any{int64(-1), 0}, []any{got.High, got.Size})
		got = r.fetch(0, 0)
		require.Equal(r.t, []any{int64(3), span(0, 3)}, []any{got.High, got.offsets})
	})
}

// The records of another partition end each fetch before the leader has responded.
func TestARepeatedFetchKeepsItsArrival(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.valueBytes = 40_000 // one record is a batch
		r.produce(3, 0)
		r.produce(1, 1)
		r.fetch(0, 0)
		r.change(func() { r.probeTakes = recordsWait * 3 / 2 })
		busy := r.part(0, 0)
		busy.MaxBytes = 1
		for _, want := range [][]int64{nil, {3}} {
			time.Sleep(recordsWait * 3 / 5)
			got := r.request(Request{Parts: []Part{busy, r.part(1, 0)}}, maxWait)
			require.Equal(r.t, [][]int64{{0}, want}, [][]int64{got[0].offsets, got[1].offsets})
		}
	})
}

func TestASearchForgetsALogThatTheWatchHasSeenShrink(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.produce(10, 0)
		r.fetch(0, 0)
		time.Sleep(10 * roundTrip)
		r.mu.Lock() // the read at the end goes on waiting
		r.batches, r.end = r.batches[:2], 2
		r.mu.Unlock()
		r.cfg.Watch.Bounds(r.t.Context(), r.view.Bucket(0).Log, watch.Fresh())
		require.LessOrEqual(r.t, r.nextOfBucket(Effort{}, 1, 0).Offset, int64(2))
	})
}

func TestFetchesShareRequestsForTheEnd(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.produce(1, 0)
		r.fetch(0, 0)
		before := r.probes
		for range 50 {
			time.Sleep(roundTrip / 100)
			go r.fetch(0, 0)
		}
		time.Sleep(10 * roundTrip)
		synctest.Wait()
		require.Equal(r.t, 2, r.probes-before, "the first fetch's, and one for all that came meanwhile")
	})
}

// TestOutOfRangeIsNotRemembered: the log has grown to the offset since another fetch was refused.
func TestOutOfRangeIsNotRemembered(t *testing.T) {
	run(t, 0, func(r *rig) {
		require.Equal(r.t, codeOutOfRange, r.request(Request{Parts: []Part{r.part(0, 2)}}, 0)[0].Code)
		r.produce(3, 0)
		require.Equal(r.t, []int64{2}, r.fetch(0, 2).offsets)
		require.Equal(r.t, codeOutOfRange, r.fetch(0, -1).Code)
	})
}

func TestNothingIsServedWithoutALeader(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.produce(3, 0)
		r.drain(0, 0)
		r.change(func() { r.code = codeNotLeader })
		time.Sleep(MaxStale)
		got := r.fetch(0, 0)
		require.Equal(r.t, []any{int16(0), 0}, []any{got.Code, got.Size}, "an election may follow")
		require.Equal(r.t, codeNotLeader, r.request(Request{Parts: []Part{r.part(0, 0)}}, LeaderWait)[0].Code)
		r.change(func() { r.code = 0 })
		time.Sleep(failedFor)
		require.Len(r.t, r.fetch(0, 0).offsets, 3)
	})
}
