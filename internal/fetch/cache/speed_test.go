package cache

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

func TestOnlyFastReadersReuseThePagesBehindThem(t *testing.T) {
	for _, tt := range []struct {
		name          string
		pause         time.Duration
		lagging, kept bool
	}{{name: "fast"}, {name: "slow", pause: time.Second, kept: true}, {name: "another reader lags", lagging: true, kept: true}} {
		run(t, 8<<20, func(r *rig) {
			r.cache.cfg.ReadBytes, r.valueBytes = 64<<10, 30_000
			r.produce(80, 0)
			read := func(reader uint64, offset int64) int64 {
				p := r.part(0, offset)
				p.MaxBytes = 64 << 10
				return r.request(Request{Parts: []Part{p}, Reader: reader}, maxWait)[0].next
			}
			if tt.lagging {
				read(2, 0)
			}
			for offset := int64(0); offset < 80; time.Sleep(tt.pause) {
				offset = read(1, offset)
			}
			stats := r.cache.Stats()
			require.Less(r.t, stats.Read, r.size()*11/10, tt.name)
			if tt.kept {
				require.Greater(r.t, stats.Held, int64(r.size()), tt.name)
			} else {
				require.Less(r.t, stats.Held, int64(r.size()/3), tt.name)
			}
		})
	}
}

func TestIdleSplittersShareTheBucketsOfAChunk(t *testing.T) {
	for _, tt := range []struct{ idle, worth, want int }{{0, 4, 1}, {2, 4, 3}, {7, 4, 4}, {7, 0, 1}} {
		synctest.Test(t, func(t *testing.T) {
			c := &Cache{splitters: make(chan *split.Splitter, tt.idle)}
			for range tt.idle {
				c.splitters <- new(split.Splitter)
			}
			var busy sync.Map
			var runs [12]atomic.Int32
			began := time.Now()
			c.sideBySide(new(split.Splitter), len(runs), tt.worth, func(with *split.Splitter, job int) {
				_, shared := busy.Swap(with, true)
				assert.False(t, shared)
				runs[job].Add(1)
				time.Sleep(time.Second)
				busy.Delete(with)
			})
			require.Equal(t, time.Duration(len(runs)/tt.want)*time.Second, time.Since(began))
			require.Len(t, c.splitters, tt.idle)
			for job := range runs {
				require.EqualValues(t, 1, runs[job].Load())
			}
		})
	}
}

func TestBucketsThatAreEncodedSideBySideAreWhole(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.valueBytes = encoderBytes / 8
		r.produce(30, 0, 1, 2, 3)
		for bucket := range int32(4) {
			offsets, _ := r.drain(bucket, 0)
			require.Len(r.t, offsets, 30)
			for i, offset := range offsets {
				require.EqualValues(r.t, 4*i+int(bucket), offset)
			}
		}
	})
}

func TestAnIdlePartIsNotTakenAgainForTheEventsOfOtherLogs(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.view.Partitions = 2
		parts := []Part{r.part(r.view.Virtual(0, 0), 0), r.part(r.view.Virtual(1, 0), 0)}
		for _, p := range parts { // their reads at the end of the log time out at different times
			r.request(Request{Parts: []Part{p}}, quietAfter+100*time.Millisecond)
		}
		began, got := time.Now(), make(chan []response, 1)
		second := r.cache.log(keyOf(parts[1].Bucket, false, 0))
		go func() { got <- r.request(Request{Parts: parts}, time.Minute) }()
		time.Sleep(quietAfter)
		second.mu.Lock()
		assert.Equal(r.t, began, second.used)
		second.mu.Unlock()

		r.produce(1, 0)
		results := <-got
		require.Contains(r.t, [][]int64{results[0].offsets, results[1].offsets}, []int64{0})
		require.Less(r.t, results[0].took, quietAfter+10*roundTrip)
	})
}

func TestAFetchOfManyIdleLogsCostsOneRequestForTheirEnds(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.view.Partitions = 300
		fetchAll := func(wait time.Duration) (probes int) {
			var parts []Part
			for p := range r.view.Partitions {
				parts = append(parts, r.part(r.view.Virtual(p, 0), 0))
			}
			r.request(Request{Parts: parts}, wait)
			r.mu.Lock()
			defer r.mu.Unlock()
			return r.probes
		}
		before := fetchAll(quietAfter + 100*time.Millisecond)
		for i := range 10 {
			require.Equal(r.t, before+i+1, fetchAll(100*time.Millisecond))
		}
	})
}

// While no splitter is idle, the responses that wait for one are those that so many processors could decompress at once. The log's share of
// this cache is to one read as that of the default cache is to a read of zstd.
func TestOneHotLogHasReadsForMoreThanFourProcessors(t *testing.T) {
	const viewReaders = 8
	run(t, 64<<20, func(r *rig) {
		r.cache.cfg.ReadBytes, r.valueBytes = 8<<20, 30_000
		r.produce(800, 0)
		p := r.part(0, 0)
		p.Offset = r.request(Request{Parts: []Part{p}}, maxWait)[0].next // the cache learns the size of an offset
		time.Sleep(time.Second)
		var taken []*split.Splitter
		for range cap(r.cache.splitters) {
			taken = append(taken, <-r.cache.splitters)
		}
		p.Offset = 450
		for reader := range uint64(viewReaders) {
			r.request(Request{Parts: []Part{p}, Reader: reader}, 0)
		}
		l := r.cache.log(keyOf(p.Bucket, false, 0))
		l.mu.Lock()
		waiting := len(l.reads)
		l.mu.Unlock()
		for _, s := range taken {
			r.cache.splitters <- s
		}
		require.Greater(r.t, waiting, 4)
	})
}
