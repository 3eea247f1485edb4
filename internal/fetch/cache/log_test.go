package cache

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

func TestALogIsReadOnceForAll(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.cache.cfg.ReadBytes = 1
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

// backlog gives the view many real partitions, each with a log of so many batches of about 1 kB, and returns the size of all.
func backlog(r *rig, partitions int32, batches int) (bytes uint64) {
	r.view.Partitions, r.valueBytes = partitions, 250
	r.produce(batches, 0, 1, 2, 3)
	return uint64(partitions) * r.size()
}

func TestReadingEndsWithTheLastReader(t *testing.T) {
	const limit = 4 << 20
	run(t, limit, func(r *rig) {
		backlog(r, 100, 200)
		req := Request{}
		for partition := range r.view.Size() {
			req.Parts = append(req.Parts, r.part(partition, 0))
		}
		r.request(req, maxWait)
		time.Sleep(time.Second)
		read := r.cache.Stats().Read
		require.Less(r.t, read, uint64(limit/2))
		time.Sleep(time.Hour)
		require.Equal(r.t, Stats{Read: read, Served: r.cache.Stats().Served}, r.cache.Stats(), "and the memory is given back")
	})
}

// TestSlowReadersInStepHaveTheLogReadOnce: also where the cache cannot hold one batch of each partition.
func TestSlowReadersInStepHaveTheLogReadOnce(t *testing.T) {
	for _, tt := range []struct {
		partitions int32
		batches    int
		limit      int64
	}{{100, 20, 1 << 20}, {1000, 2, 1 << 20}} {
		run(t, tt.limit, func(r *rig) {
			size := backlog(r, tt.partitions, tt.batches)
			at := make([]int64, r.view.Size())
			for slices.Min(at) < r.end-3 {
				for bucket := range r.view.Factor { // one consumer for each
					req := Request{MaxBytes: 256 << 10, Reader: uint64(bucket)}
					for partition := range r.view.Partitions {
						req.Parts = append(req.Parts, r.part(r.view.Virtual(partition, bucket), at[r.view.Virtual(partition, bucket)]))
					}
					slices.SortStableFunc(req.Parts, func(a, b Part) int { return int(a.Offset - b.Offset) }) // as clients rotate them
					for i, got := range r.request(req, maxWait) {
						at[req.Parts[i].Partition] = got.next
					}
					require.LessOrEqual(r.t, r.cache.Stats().Held, tt.limit)
				}
				time.Sleep(100 * time.Millisecond)
			}
			require.Less(r.t, r.cache.Stats().Read, size*12/10, "%d partitions", tt.partitions)
		})
	}
}

// TestReadersOutOfStep have speeds from 1 to 10, and a backlog of ten times the cache.
func TestReadersOutOfStep(t *testing.T) {
	const limit = 1 << 20
	for _, tt := range []struct {
		factor int32
		spill  bool
		most   float64
	}{{8, false, 5}, {8, true, 1.5}} {
		run(t, limit, func(r *rig) {
			if r.view.Factor, r.valueBytes, r.deleteOnly = tt.factor, 500, true; tt.spill {
				r.spill(20 * limit)
			}
			buckets := make([]int32, tt.factor)
			for i := range buckets {
				buckets[i] = int32(i)
			}
			batches := 10 * limit / 500 / int(tt.factor)
			r.produce(batches, buckets...)
			var readers sync.WaitGroup
			counts := make([]int, tt.factor)
			for _, bucket := range buckets {
				readers.Go(func() {
					speed := 1 + 9*float64(bucket)/float64(tt.factor-1)
					for at := int64(0); counts[bucket] < batches && at < r.end; {
						got := r.request(Request{Reader: uint64(bucket), Parts: []Part{r.part(bucket, at)}, MaxBytes: 16 << 10}, maxWait)[0]
						at, counts[bucket] = got.next, counts[bucket]+len(got.offsets)
						time.Sleep(time.Duration(float64(len(got.offsets)) * float64(100*time.Millisecond) / speed))
					}
				})
			}
			readers.Wait()
			require.Equal(r.t, slices.Repeat([]int{batches}, int(tt.factor)), counts)
			reads := float64(r.cache.Stats().Read) / float64(r.size())
			r.t.Logf("factor %d, spill %v: Kafka is read %.2f times", tt.factor, tt.spill, reads)
			assert.Less(r.t, reads, tt.most)
		})
	}
}

func TestBucketsWithoutAReaderAreNotCached(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.fetch(0, 0) // takes as long as joinWindow
		r.valueBytes = 10_000
		r.produce(20, 0, 1, 2, 3)
		r.drain(0, 0)
		require.Less(r.t, uint64(r.cache.Stats().Held), r.size()/3)
		offsets, _ := r.drain(1, 0)
		require.Len(r.t, offsets, 20)
	})
}

// TestTheEndOfALog: a record takes little memory, and wakes only the fetches of its bucket.
func TestTheEndOfALog(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.view.Factor, r.valueBytes = 100, 1000
		silent := r.cache.Begin(Request{Parts: []Part{r.part(1, 0)}, MinBytes: 1, MaxBytes: 1 << 20})
		silent.Await(r.t.Context(), time.Now().Add(10*roundTrip))
		for offset := range int64(50) {
			r.produce(1, 0)
			require.Equal(r.t, []int64{offset}, r.fetch(0, offset).offsets)
		}
		require.Less(r.t, uint64(r.cache.Stats().Held), 2*r.size())
		require.Empty(r.t, silent.signal)
		r.produce(1, 1)
		<-silent.signal
		silent.Release()
	})
}

// TestReaderFarBehindEvictsNothing that others are about to read.
func TestReaderFarBehindEvictsNothing(t *testing.T) {
	run(t, 64<<10, func(r *rig) {
		r.cache.cfg.ReadBytes = 1
		r.produce(1000, 0, 1, 2, 3)
		read := func(sub int32, offset int64) int64 {
			p := r.part(sub, offset)
			p.MaxBytes = 1
			defer synctest.Wait()
			return r.request(Request{Reader: uint64(sub), Parts: []Part{p}}, maxWait)[0].next
		}
		const tail = 3600
		at := []int64{tail, tail, tail, 0}
		for sub := range int32(3) {
			at[sub] = read(sub, at[sub])
		}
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

// TestTheNextReadOverlapsDividing, and no more than that one.
func TestTheNextReadOverlapsDividing(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.cache.cfg.ReadBytes = 1
		r.produce(10, 0)
		r.fetch(0, 0)
		time.Sleep(10 * roundTrip)
		var taken []*split.Splitter
		for range cap(r.cache.splitters) {
			taken = append(taken, <-r.cache.splitters)
		}
		r.request(Request{Parts: []Part{r.part(0, 5)}}, time.Second)
		r.change(func() { assert.Equal(r.t, []int{1, 1, 0}, []int{r.reads[5], r.reads[6], r.reads[7]}) })
		for _, s := range taken {
			r.cache.splitters <- s
		}
		offsets, _ := r.drain(0, 5)
		require.Equal(r.t, span(5, 10), offsets)
	})
}
