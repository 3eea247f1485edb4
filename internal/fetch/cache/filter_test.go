package cache

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

func (r *rig) filtered(offset int64, ranges ...keyrange.Range) Part {
	return Part{Bucket: fetch.Bucket{Log: r.view.Bucket(0).Log}, Ranges: ranges, Offset: offset, LeaderEpoch: -1, MaxBytes: 1 << 20}
}

func rangeOf(key string) keyrange.Range {
	slot := keyrange.Slot([]byte(key), 0)
	return keyrange.Range{Lo: slot, Hi: slot}
}

// TestRangesChangeWithoutANewRead: each cut of the slots gets each record once, from one read of the log.
func TestRangesChangeWithoutANewRead(t *testing.T) {
	run(t, 0, func(r *rig) {
		for batch := range 20 {
			keys := make([]string, 50)
			for i := range keys {
				keys[i] = fmt.Sprint(batch, "-", i)
			}
			r.write(keys...)
		}
		for _, workers := range []uint64{1, 3, 64} {
			var all []int64
			served := r.cache.Stats().Served
			for i := range workers {
				own := keyrange.Range{Lo: uint32(i << 32 / workers), Hi: uint32((i+1)<<32/workers - 1)}
				for at := int64(0); at < r.end; {
					p := r.filtered(at, own)
					p.MaxBytes = 20_000
					got := r.request(Request{Reader: i, Parts: []Part{p}}, maxWait)[0]
					require.LessOrEqual(r.t, got.Size, 20_000)
					require.Len(r.t, got.bytes, got.Size)
					all, at = append(all, got.offsets...), got.next
				}
			}
			slices.Sort(all)
			require.Equal(r.t, span(0, 1000), all)
			require.Equal(r.t, r.size(), r.cache.Stats().Read)
			require.Less(r.t, r.cache.Stats().Served-served, r.size()*11/10)
		}
	})
}

func TestProgressMarker(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.write("mine", "other")
		r.elect(2)
		r.write("other")
		r.elect(3)
		got := r.request(Request{Parts: []Part{r.filtered(0, rangeOf("mine"))}}, maxWait)[0]
		require.Equal(r.t, []any{[]int64{0}, int64(3), int32(1)}, []any{got.offsets, got.next, got.markerEpoch})
		require.Equal(r.t, binary.BigEndian.AppendUint32(nil, krframe.ControlTypeProgress), got.controlKey)
		require.Zero(r.t, binary.BigEndian.Uint32(got.bytes[23:]), "the batch ends at its last record, or a client would drop the marker")

		got = r.request(Request{Parts: []Part{r.filtered(1, rangeOf("mine"))}}, maxWait)[0]
		require.Equal(r.t, int64(3), got.next)
		require.GreaterOrEqual(r.t, got.took, maxWait, "a marker alone does not end the wait")

		time.AfterFunc(time.Second, func() { r.write("other") })
		time.AfterFunc(2*time.Second, func() { r.write("mine") })
		got = r.request(Request{Parts: []Part{r.filtered(3, rangeOf("mine"))}}, maxWait)[0]
		require.Equal(r.t, []any{[]int64{4}, 2*time.Second + roundTrip}, []any{got.offsets, got.took})
	})
}

// TestSilentRangePassesALogLargerThanTheCache: a fetch does not begin anew when the segments that it has scanned are evicted.
func TestSilentRangePassesALogLargerThanTheCache(t *testing.T) {
	run(t, 256<<10, func(r *rig) {
		r.valueBytes = 10_000
		r.produce(100, 0)
		r.write("mine")
		got := r.request(Request{Parts: []Part{r.filtered(0, rangeOf("mine"))}}, maxWait)[0]
		require.Equal(r.t, []int64{100}, got.offsets)
		require.Less(r.t, r.cache.Stats().Read, r.size()*11/10)
	})
}

func TestRangesInAChangedLog(t *testing.T) {
	run(t, 0, func(r *rig) {
		mine := func(offset int64) response {
			return r.request(Request{Parts: []Part{r.filtered(offset, rangeOf("mine"))}}, maxWait)[0]
		}
		r.write("other", "other")
		time.AfterFunc(time.Second, func() {
			r.elect(0)
			r.write("mine", "other", "mine")
		})
		require.Equal(r.t, []int64{0, 2}, mine(0).offsets, "the fetch had scanned the truncated log")

		r.trim(1)
		time.Sleep(MaxStale)
		require.Equal(r.t, codeOutOfRange, mine(0).Code)
		require.Equal(r.t, []int64{2}, mine(1).offsets)

		r.valueBytes = 9 << 20
		r.write("large")
		all := r.request(Request{Parts: []Part{r.filtered(3, keyrange.Range{Hi: math.MaxUint32})}}, maxWait)[0]
		require.Equal(r.t, codeCorruptMessage, all.Code, "the gateway then passes the fetch on")
		require.Empty(r.t, r.cache.Refusals())
	})
}
