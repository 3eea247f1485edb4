package cache

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyTheFirstBatchExceedsALimit(t *testing.T) {
	for name, limit := range map[string]func(*Request){
		"of the response": func(req *Request) { req.MaxBytes = 1_000_000 },
		"of each partition": func(req *Request) {
			for i := range req.Parts {
				req.Parts[i].MaxBytes = 1000
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 0, func(r *rig) {
				r.valueBytes = 600_000
				r.produce(4, 0, 1, 2, 3)
				at, records := make([]int64, 4), 0
				for records < 16 {
					req := Request{Marker: EmptyBatch}
					for sub, offset := range at {
						req.Parts = append(req.Parts, r.part(int32(sub), offset))
					}
					limit(&req)
					size := 0
					for sub, got := range r.request(req, maxWait) {
						at[sub], records, size = got.next, records+len(got.offsets), size+got.Size
					}
					require.Greater(r.t, size, 600_000)
					require.Less(r.t, size, 1_000_000)
				}
			})
		})
	}
}

func TestMinBytes(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.valueBytes = 1000
		r.produce(1000, 0, 1, 2, 3, 1, 2, 3, 1, 2, 3)
		fetch := func(offset int64, minBytes int) response {
			return r.request(Request{Parts: []Part{r.part(0, offset)}, MinBytes: minBytes}, maxWait)[0]
		}
		got := fetch(0, 900_000)
		require.NotEmpty(r.t, got.offsets)
		require.Less(r.t, got.took, maxWait/10, "the log has more")

		go func() {
			for range 10 {
				time.Sleep(100 * time.Millisecond)
				r.produce(1, 0)
			}
		}()
		got = fetch(10_000, 5000)
		require.Equal(r.t, span(10_000, 10_005), got.offsets, "the response is filled up as records come")
		got = fetch(got.next, 50_000)
		require.Equal(r.t, span(10_005, 10_010), got.offsets)
		require.GreaterOrEqual(r.t, got.took, maxWait)
	})
}

// TestRecordsEvictedDuringTheWait for fetch.min.bytes are read again for the response.
func TestRecordsEvictedDuringTheWait(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.produce(1, 0)
		time.AfterFunc(maxWait-10*roundTrip, func() { r.cache.evict(r.cache.cfg.CacheBytes) })
		require.Equal(r.t, []int64{0}, r.request(Request{Parts: []Part{r.part(0, 0)}, MinBytes: 5000}, maxWait)[0].offsets)
	})
}

// TestRecordsThatExpireDuringTheWait for fetch.min.bytes are read again for the response, although it has others.
func TestRecordsThatExpireDuringTheWait(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.produce(1, 0)
		r.produce(1, 1)
		r.request(Request{Parts: []Part{r.part(1, 1)}}, maxWait)
		time.Sleep(MaxAge - maxWait + time.Second)
		other := r.part(0, 0)
		other.Bucket.Partition = 1 // another log, which is read only now
		r.request(Request{Parts: []Part{other}}, maxWait)
		got := r.request(Request{Parts: []Part{other, r.part(1, 1)}, MinBytes: 5000}, maxWait)
		require.Equal(r.t, [][]int64{{0}, {1}}, [][]int64{got[0].offsets, got[1].offsets})
	})
}

func TestAGapAtTheEndCostsNoWait(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.produce(1, 0)
		r.produce(100, 1)
		fetch := func(offset int64) response {
			return r.request(Request{Parts: []Part{r.part(0, offset)}, Marker: EmptyBatch}, maxWait)[0]
		}
		got := fetch(1)
		require.Equal(r.t, []any{int64(101), int64(101), markerWait}, []any{got.next, got.High, got.took})

		time.AfterFunc(time.Second, func() { r.produce(1, 1) })
		got = fetch(101)
		require.Equal(r.t, int64(102), got.next)
		require.GreaterOrEqual(r.t, got.took, maxWait, "records of others do not end a wait at the end")
		require.GreaterOrEqual(r.t, r.fetch(0, 1).took, maxWait, "without a marker the client would only come again")
	})
}

func TestFetchAtTheEndGetsARecordAtOnce(t *testing.T) {
	run(t, 0, func(r *rig) {
		const idle = 3 * time.Second
		time.AfterFunc(idle, func() { r.produce(1, 1, 0) })
		got := r.fetch(0, 0)
		require.Equal(r.t, []any{[]int64{1}, int64(2), idle + roundTrip}, []any{got.offsets, got.High, got.took})
	})
}

func TestBrokenBatch(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.produce(2, 0)
		r.batches[1].bytes[70]++ // breaks the checksum
		offsets, last := r.drain(0, 0)
		require.Equal(r.t, []int64{0}, offsets, "the batch before it is served")
		require.Equal(r.t, codeCorruptMessage, last.Code)
	})
}

func TestOptionalPartsCostNoRequestForTheEnd(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.produce(1, 1)
		r.fetch(1, 0)
		time.Sleep(roundTrip)
		optional := func(bucket int32, offset int64) response {
			p := r.part(bucket, offset)
			p.Optional = true
			return r.request(Request{Parts: []Part{p}, Marker: EmptyBatch}, 100*time.Millisecond)[0]
		}
		probes := r.probes
		require.True(r.t, optional(0, 1).Omit)
		require.Equal(r.t, probes, r.probes)

		time.AfterFunc(10*time.Millisecond, func() { r.produce(1, 0) })
		got := optional(0, 1)
		require.Equal(r.t, []any{false, []int64{1}, int64(2)}, []any{got.Omit, got.offsets, got.High})
		require.Equal(r.t, codeOutOfRange, optional(0, 5).Code)
	})
}

func TestARefusedPartKeepsNoOtherFromItsRecords(t *testing.T) {
	run(t, 0, func(r *rig) {
		beside := func(offset int64) response {
			return r.request(Request{Parts: []Part{{Refused: codeNotLeader}, r.part(0, offset)}}, maxWait)[1]
		}
		for offset := range int64(3) {
			r.produce(1, 0)
			require.Equal(r.t, []int64{offset}, beside(offset).offsets)
			time.Sleep(time.Duration(offset) * quietAfter * 2)
		}
		require.Less(r.t, beside(3).took, recordsWait, "the error does not wait for new records")
	})
}
