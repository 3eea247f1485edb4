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
