package cache

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A fetch that waits for fetch.min.bytes has not delivered its records, so they are not evicted as passed.
func TestRecordsOfAWaitingFetchStayCached(t *testing.T) {
	run(t, 256<<10, func(r *rig) {
		r.produce(1, 0)
		done := make(chan response)
		go func() {
			done <- r.request(Request{Parts: []Part{r.part(0, 0)}, MinBytes: 1 << 20, Reader: 1}, maxWait)[0]
		}()
		time.Sleep(10 * roundTrip)
		r.valueBytes = 10 << 10
		for offset := range int64(60) {
			r.produce(1, 1)
			r.request(Request{Parts: []Part{r.part(1, offset+1)}, Reader: 2}, maxWait)
		}
		require.Equal(t, []int64{0}, (<-done).offsets)
		r.change(func() { require.Equal(t, 1, r.reads[0]) })
	})
}

// Another client's fetch beyond the end fails at an offset that the waiting fetch reaches a moment later.
func TestOutOfRangeOfAnotherReaderIsNotShared(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.produce(1, 1)
		f := r.cache.Begin(Request{Parts: []Part{r.part(0, 0)}, MinBytes: 1, MaxBytes: 1 << 20})
		defer f.Release()
		require.Equal(t, codeOutOfRange, r.request(Request{Parts: []Part{r.part(1, 2)}, Reader: 1}, maxWait)[0].Code)
		r.produce(1, 1)
		f.Await(r.t.Context(), time.Now().Add(maxWait))
		require.Zero(t, f.Parts[0].Code)
	})
}

// oversizedBatches writes two batches of which each exceeds the log's share of the cache, so that no read ahead is admitted.
func (r *rig) oversizedBatches() {
	r.valueBytes = int(r.cache.share() * 5 / 4)
	r.produce(2, 0)
}

func TestAnOversizedBatchThatExpiresDuringTheWaitIsReadAgain(t *testing.T) {
	run(t, 1<<20, func(r *rig) {
		r.oversizedBatches()
		r.fetch(0, 1)
		time.Sleep(MaxAge - maxWait + time.Second)
		r.fetch(0, 0)
		got := r.request(Request{Parts: []Part{r.part(0, 0)}, MinBytes: 1 << 20}, maxWait)[0]
		require.Equal(t, []int64{0, 1}, got.offsets)
		require.InDelta(t, maxWait, got.took, float64(10*roundTrip))
	})
}

func TestFillingWaitsOnlyForReadsThatHaveBegun(t *testing.T) {
	run(t, 1<<20, func(r *rig) {
		r.oversizedBatches()
		got := r.request(Request{Parts: []Part{r.part(0, 0)}, Fill: true}, maxWait)[0]
		require.Equal(t, []int64{0}, got.offsets)
		require.Less(t, got.took, 10*roundTrip)
	})
}
