package cache

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestALogIsReadOnceForAll(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.feeds.cfg.ReadBytes = 1
		r.produce(50, 0, 1, 2, 3)
		var wg sync.WaitGroup
		counts := make([]int, 4)
		for sub := range counts {
			wg.Go(func() {
				offsets, _ := r.drain(int32(sub), 0)
				counts[sub] = len(offsets)
			})
		}
		wg.Wait()
		require.Equal(r.t, []int{50, 50, 50, 50}, counts)
		r.change(func() {
			for offset, n := range r.reads {
				require.True(r.t, n == 1 || offset == r.end, "offset %d", offset)
			}
		})
	})
}

// backlog gives the view many real partitions, each with a log of 1 MB in batches of 8 kB, and returns the size of all.
func backlog(r *rig, partitions int32) (bytes uint64) {
	r.view.Partitions, r.valueBytes = partitions, 2000
	r.produce(128, 0, 1, 2, 3)
	return uint64(partitions) * 128 * uint64(len(r.batches[0].bytes))
}

func TestReadingEndsWithTheLastReader(t *testing.T) {
	const cache = 16 << 20
	run(t, cache, func(r *rig) {
		backlog(r, 100)
		req := Request{}
		for partition := range r.view.Size() {
			req.Parts = append(req.Parts, r.part(partition, 0))
		}
		r.request(req, maxWait)
		time.Sleep(time.Second)
		read := r.feeds.Stats().Read
		require.Less(r.t, read, uint64(cache/2))
		time.Sleep(time.Hour)
		require.Equal(r.t, Stats{Read: read, Served: r.feeds.Stats().Served}, r.feeds.Stats(), "and the memory is given back")
	})
}

func TestSlowReadersInStepHaveTheLogReadOnce(t *testing.T) {
	const cache = 16 << 20
	run(t, cache, func(r *rig) {
		size := backlog(r, 100)
		at := make([]int64, r.view.Size())
		for slices.Min(at) < r.end-3 {
			for sub := range r.view.Factor { // one consumer for each sub-index
				req := Request{MaxBytes: 1 << 20}
				for partition := range r.view.Partitions {
					req.Parts = append(req.Parts, r.part(r.view.Virtual(partition, sub), at[r.view.Virtual(partition, sub)]))
				}
				slices.SortStableFunc(req.Parts, func(a, b Part) int { return int(a.Offset - b.Offset) }) // as clients rotate them
				for i, got := range r.request(req, maxWait) {
					at[req.Parts[i].Partition] = got.next
				}
				require.LessOrEqual(r.t, r.feeds.Stats().Held, int64(cache))
			}
			time.Sleep(time.Second)
		}
		require.Less(r.t, r.feeds.Stats().Read, size*12/10)
	})
}

// TestReaderFarBehindEvictsNothing that others are about to read.
func TestReaderFarBehindEvictsNothing(t *testing.T) {
	run(t, 64*grain, func(r *rig) {
		r.feeds.cfg.ReadBytes = 1
		r.produce(1000, 0, 1, 2, 3)
		read := func(sub int32, offset int64) int64 {
			p := r.part(sub, offset)
			p.MaxBytes = 1
			defer synctest.Wait()
			return r.request(Request{Parts: []Part{p}}, maxWait)[0].next
		}
		const tail = 3600
		at := []int64{tail, tail, tail, 0}
		for step := range 20 {
			for range 40 {
				at[3] = read(3, at[3])
			}
			for sub := range int32(3) {
				if step >= 2*int(sub) { // one after the other comes by
					at[sub] = read(sub, at[sub])
				}
			}
		}
		r.change(func() {
			for offset, n := range r.reads {
				require.True(r.t, n == 1 || offset < tail, "offset %d", offset)
			}
		})
	})
}
