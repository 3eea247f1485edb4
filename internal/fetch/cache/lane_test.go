package cache

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/keyrange"
)

// laneOf returns the lane of depth 8 with an index.
func laneOf(i int) keyrange.Range {
	return keyrange.Range{Lo: uint32(i) << 24, Hi: uint32(i+1)<<24 - 1}
}

// laneKeys returns n keys of a lane.
func laneKeys(lane, n int) (keys []string) {
	for i := 0; len(keys) < n; i++ {
		if key := fmt.Sprint("key", i); laneOf(lane).Has(keyrange.Slot([]byte(key), 0)) {
			keys = append(keys, key)
		}
	}
	return keys
}

// writeLanes writes n batches, each with a record for each of the lanes.
func (r *rig) writeLanes(n int, lanes ...int) {
	var keys []string
	for _, lane := range lanes {
		keys = append(keys, laneKeys(lane, 1)...)
	}
	for range n {
		r.write(keys...)
	}
}

func (r *rig) realLog() fetch.Log { return r.view.Bucket(0).Log }

func (r *rig) lanePart(lane int, offset int64) Part {
	return Part{
		Partition: int32(100 + lane), Bucket: fetch.Bucket{Log: r.realLog()}, Ranges: []keyrange.Range{laneOf(lane)},
		Lane: &Lane{End: NoEnd, MaxRecords: math.MaxInt}, Offset: offset, LeaderEpoch: -1, MaxBytes: 1 << 20,
	}
}

func (r *rig) fetchLanes(marker Marker, parts ...Part) []response {
	return r.request(Request{Parts: parts, Marker: marker, MaxLaneRecords: math.MaxInt}, maxWait)
}

func TestALaneHasTheMarkerOfItsClient(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.writeLanes(2, 1, 2)
		got := r.fetchLanes(NoMarker, r.lanePart(1, 0))[0]
		require.Equal(r.t, []any{[]int64{0, 2}, int64(3)}, []any{got.offsets, got.next})
		got = r.fetchLanes(EmptyBatch, r.lanePart(1, 0))[0]
		require.Equal(r.t, []any{[]int64{0, 2}, int64(4), []byte(nil)}, []any{got.offsets, got.next, got.controlKey})
		got = r.fetchLanes(EmptyBatch, r.lanePart(3, 0))[0]
		require.EqualValues(r.t, 4, got.next)
		require.Less(r.t, got.took, maxWait, "a quiet lane that is behind does not wait for records")
	})
}

func TestALaneOutsideItsLog(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.writeLanes(10, 1, 2)
		r.trim(15)
		got := r.fetchLanes(NoMarker, r.lanePart(1, 3))[0]
		require.Equal(r.t, codeOutOfRange, got.Code, "below the log start, without a proof or a group")

		got = r.fetchLanes(EmptyBatch, r.lanePart(1, 50))[0]
		require.Equal(r.t, []any{int16(0), 0, int64(20), true}, []any{got.Code, got.Size, got.High, got.took >= maxWait}, "beyond the end")

		r.elect(16) // the daemon still takes 20 for the end
		got = r.fetchLanes(EmptyBatch, r.lanePart(1, 20))[0]
		require.Equal(r.t, []any{int16(0), 0}, []any{got.Code, got.Size}, "truncated")
	})
}

func TestALaneEndsWithinABatch(t *testing.T) {
	run(t, 0, func(r *rig) {
		mine, other := laneKeys(1, 1)[0], laneKeys(2, 1)[0]
		r.write(mine, mine, other, other, mine, mine)
		for _, c := range []struct {
			from, end int64
			records   int
			offsets   []int64
			next      int64
			limited   bool
		}{
			{0, 1, 9, []int64{0}, 1, false},
			{0, 3, 9, []int64{0, 1}, 3, false},
			{2, 4, 9, nil, 4, false},
			{4, 4, 9, nil, 4, false},
			{5, 0, 9, nil, 5, false},
			{0, NoEnd, 3, []int64{0, 1, 4}, 5, true},
			{0, NoEnd, 4, []int64{0, 1, 4, 5}, 6, false},
		} {
			part := r.lanePart(1, c.from)
			part.Lane = &Lane{End: c.end, MaxRecords: c.records}
			got := r.fetchLanes(EmptyBatch, part)[0]
			require.Equal(r.t, []any{c.offsets, c.next, c.limited}, []any{got.offsets, got.next, got.Limited}, "%+v", c)
		}
	})
}

func TestLanesShareTheirRecordsInTurn(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.writeLanes(10, 1, 2, 3)
		parts := []Part{r.lanePart(1, 0), r.lanePart(2, 0), r.lanePart(3, 0)}
		for i, turn := range []uint64{7, 5, 0} {
			parts[i].Turn, parts[i].Lane.MaxRecords = turn, 4
		}
		got := r.request(Request{Parts: parts, MaxLaneRecords: 6, MinBytes: 1 << 20}, maxWait)
		require.Equal(r.t, [][]int64{nil, {1, 4}, {2, 5, 8, 11}}, [][]int64{got[0].offsets, got[1].offsets, got[2].offsets})
		require.Less(r.t, got[0].took, maxWait, "a response that is cut short does not wait for fetch.min.bytes")
	})
}

// A client without markers repeats its offset. The log behind it is many times the cache, and is read once.
func TestAQuietLaneIsSearchedOnce(t *testing.T) {
	run(t, 1<<20, func(r *rig) {
		r.valueBytes = 10_000
		r.writeLanes(400, 2)
		r.writeLanes(1, 1)
		var got response
		for fetches := 0; got.offsets == nil; fetches++ {
			require.Less(r.t, fetches, 1000)
			ctx, began := r.t.Context(), time.Now()
			f := r.cache.Begin(Request{Parts: []Part{r.lanePart(1, 0)}, MinBytes: 1, MaxBytes: 1 << 20, MaxLaneRecords: 1})
			f.Await(ctx, began.Add(5*roundTrip-readWait))
			if f.HasRecords() {
				got.offsets = []int64{f.Parts[0].Reached() - 1}
			}
			f.Release()
		}
		require.Equal(r.t, []int64{400}, got.offsets)
		require.Less(r.t, r.cache.Stats().Read, r.size()*3/2)
	})
}

// A worker gets such a batch from the broker instead.
func TestALaneGetsALargeBatch(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.valueBytes = split.ScratchBytes / 2
		r.writeLanes(1, 2, 2, 1)
		require.Equal(r.t, []int64{2}, r.fetchLanes(NoMarker, r.lanePart(1, 0))[0].offsets)
	})
}

func TestAFilledResponseIsAsLargeAsKafkas(t *testing.T) {
	const maxBytes = 32 << 10
	var sizes [2]int
	for i, fill := range []bool{false, true} {
		run(t, 0, func(r *rig) {
			keys := laneKeys(1, 20)
			for range 500 {
				r.write(keys...)
			}
			p := r.lanePart(1, 0)
			p.MaxBytes = maxBytes
			sizes[i] = r.request(Request{Parts: []Part{p}, MaxLaneRecords: math.MaxInt, Uncompressed: split.LZ4, Fill: fill}, maxWait)[0].Size
		})
	}
	require.Less(t, sizes[0], maxBytes*3/4)
	require.Greater(t, sizes[1], maxBytes*3/4)
	require.LessOrEqual(t, sizes[1], maxBytes)
}

// A reader of all keys keeps the segments from being thinned, so the records of a full response lie in more than the cache holds.
func TestFillingReadsNoRecordsOverAndOver(t *testing.T) {
	const cacheBytes = 2 << 20
	run(t, cacheBytes, func(r *rig) {
		r.valueBytes = 1000
		lane := r.unevenLanes(12_000)[0]
		lane.pending = lane.pending[1:] // at the other reader's offset it would count as its successor
		lane.Offset = lane.pending[0]
		all := r.lanePart(0, 0)
		all.Ranges[0] = keyrange.Whole()
		r.request(Request{Parts: []Part{all}, Reader: 1, MaxLaneRecords: 1}, maxWait)

		got := r.request(Request{Parts: []Part{lane.Part}, Reader: 2, MaxLaneRecords: math.MaxInt, Fill: true}, maxWait)[0]
		require.Equal(r.t, lane.pending[:len(got.offsets)], got.offsets)
		require.Greater(r.t, got.next*int64(r.valueBytes), int64(cacheBytes/2), "the response spans most of the cache")
		require.Less(r.t, float64(r.cache.Stats().Read)/cacheBytes, 1.5)
	})
}

// An application's poll interval is made for responses of Kafka's size.
func TestTheLanesOfAPartitionShareItsLimit(t *testing.T) {
	const maxBytes = 100_000
	for _, tt := range []struct {
		name    string
		backlog [3]int // in records of about 1,000 bytes
		want    [3]bool
	}{
		{"deep backlogs", [3]int{300, 300, 300}, [3]bool{true, false, false}},
		{"a rest is no batch", [3]int{80, 300, 300}, [3]bool{true, false, false}},
		{"a short backlog leaves room", [3]int{20, 300, 300}, [3]bool{true, true, false}},
		{"the end of the log", [3]int{5, 5, 5}, [3]bool{true, true, true}},
	} {
		run(t, 0, func(r *rig) {
			r.valueBytes = 1000
			var parts []Part
			for i, records := range tt.backlog {
				r.writeLanes(records, i)
				parts = append(parts, r.lanePart(i, 0))
				r.request(Request{Parts: parts[i:], MaxLaneRecords: math.MaxInt, Fill: true}, maxWait) // for the cache
				parts[i].MaxBytes = maxBytes
			}
			var served [3]bool
			size := 0
			for i, got := range r.request(Request{Parts: slices.Clone(parts), MaxLaneRecords: math.MaxInt, Fill: true}, maxWait) {
				served[i] = len(got.offsets) > 0
				size += got.Size
			}
			require.LessOrEqual(r.t, size, maxBytes, tt.name)
			require.Equal(r.t, tt.want, served, tt.name)

			parts[0].Turn, parts[1].Turn = 1, 1
			require.NotEmpty(r.t, r.fetchLanes(NoMarker, parts...)[2].offsets, "%s: the next turn", tt.name)
		})
	}
}
