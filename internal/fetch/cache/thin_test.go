package cache

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// The fastest member ends more than twice the cache ahead of the slowest.
func TestUnequalMembersShareTheirReads(t *testing.T) {
	const cacheBytes, records = 4 << 20, 12_000
	run(t, cacheBytes, func(r *rig) {
		r.valueBytes = 6 * cacheBytes / records
		owned := dealLanes(r.unevenLanes(records), 16)
		for left := records; left > 0; {
			for member, own := range owned {
				left -= r.poll(member, own, 24+member)
				require.LessOrEqual(r.t, r.cache.Stats().Held, int64(cacheBytes))
				time.Sleep(time.Second / 16)
			}
		}
		require.Less(r.t, float64(r.cache.Stats().Read)/float64(r.size()), 3.0)
		r.cache.Close()
		require.Zero(r.t, r.cache.Stats().Held)
	})
}

func TestAThinnedSegmentHidesNoRecord(t *testing.T) {
	for _, marker := range []Marker{NoMarker, EmptyBatch} {
		run(t, 2<<20, func(r *rig) {
			r.valueBytes = 1000
			lanes := r.unevenLanes(6000)
			slow, fast, late := lanes[0], lanes[1], lanes[2]
			readAll := func(p Part) (offsets []int64) {
				for {
					got := r.request(Request{Parts: []Part{p}, Marker: marker, MaxLaneRecords: 10}, 0)[0]
					if got.next == p.Offset {
						return offsets
					}
					offsets, p.Offset = append(offsets, got.offsets...), got.next
				}
			}
			r.poll(1, lanes[:1], 1)
			require.Equal(r.t, fast.pending, readAll(fast.Part))
			require.Equal(r.t, slow.pending, readAll(slow.Part))
			require.Less(r.t, r.cache.Stats().Read, r.size()*11/10, "the slow lane's records were kept")

			cursor := fetch.Cursor{Selector: fetch.Slots(late.Ranges[0]), From: late.pending[5] + 1}
			next, _ := r.cache.Next(r.t.Context(), fetch.Search{Log: r.realLog(), Cursors: []fetch.Cursor{cursor}}, Effort{})
			require.Equal(r.t, []any{late.pending[6], true}, []any{next[0].Offset, next[0].Found})

			parent := r.lanePart(0, slow.Offset) // only some of its records are missing
			parent.Ranges[0].Hi = late.Ranges[0].Hi
			want := slices.Concat(slow.pending, fast.pending, late.pending)
			want = slices.DeleteFunc(want, func(offset int64) bool { return offset < parent.Offset })
			slices.Sort(want)
			require.Equal(r.t, want, readAll(parent))
		})
	}
}

func TestTheNextOwnerOfALaneReplacesItsReader(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.writeLanes(100, 1, 2)
		readersAfter := func(reader uint64, lane int, offset int64) int {
			parts := []Part{r.lanePart(lane, offset)}
			r.request(Request{Parts: parts, Reader: reader, MaxLaneRecords: 10}, maxWait)
			l := parts[0].log
			l.mu.Lock()
			defer l.mu.Unlock()
			return len(l.readers[0].list)
		}
		require.Equal(r.t, 1, readersAfter(1, 1, 50))
		require.Equal(r.t, 1, readersAfter(2, 1, 60), "it resumes within the last response")
		require.Equal(r.t, 2, readersAfter(3, 2, 60), "another lane")
		require.Equal(r.t, 3, readersAfter(4, 1, 0), "another group, behind")
		require.Equal(r.t, 4, readersAfter(5, 1, 150), "another group, ahead")
	})
}
