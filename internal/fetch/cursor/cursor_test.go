package cursor

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	offsetsPerRead = 10
	deadPartition  = 99
)

// world is a watch and a cache that keeps nothing. All partitions have the same log, and all selectors the same records.
type world struct {
	*Loop
	t         *testing.T
	bounds    watch.Bounds
	records   []int64
	compacted bool
	peer      func(c fetch.Cursor) fetch.NextRecord

	mu        sync.Mutex
	reads     int
	afterRead func()
}

func run(t *testing.T, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, bounds: watch.Bounds{High: 100, Stable: 100}, afterRead: func() {}}
		w.peer = func(c fetch.Cursor) fetch.NextRecord { return fetch.Unknown(c.From) }
		w.Loop = New(Config{Watch: w, Next: w.next, Peers: w.peers, MayCompact: func(fetch.Log) bool { return w.compacted }})
		defer w.Close()
		test(w)
	})
}

func (w *world) Bounds(ctx context.Context, log fetch.Log, _ watch.Need) watch.Bounds {
	if log.Partition == deadPartition {
		await.Sleep(ctx, time.Minute)
		return watch.Bounds{Code: codeNotLeader}
	}
	return w.bounds
}

func (w *world) BoundsOf(ctx context.Context, logs []fetch.Log, need watch.Need, found func(int, watch.Bounds)) {
	var all sync.WaitGroup
	for i, log := range logs {
		all.Go(func() { found(i, w.Bounds(ctx, log, need)) })
	}
	all.Wait()
}

func (w *world) Judge(context.Context, fetch.Log, keyrange.Position, time.Time) watch.Verdict {
	return watch.Verdict{Generation: w.bounds.Generation}
}

func (*world) Arrival(_ fetch.Log, offset int64) (time.Time, bool) { return time.Unix(offset, 0), true }

func (*world) Readable(context.Context, fetch.Log) int16 { return codeTopicDenied }

func (w *world) next(_ context.Context, s fetch.Search, effort cache.Effort) (all []fetch.NextRecord, code int16) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range s.Cursors {
		n := fetch.NextRecord{Offset: c.From, Epoch: w.bounds.Epoch}
		for !n.Found && n.Offset >= w.bounds.Start && n.Offset < effort.Until && effort.MayRead() {
			i, _ := slices.BinarySearch(w.records, n.Offset)
			n.Offset = min(n.Offset+offsetsPerRead, w.bounds.High)
			if i < len(w.records) && w.records[i] < n.Offset {
				n.Offset, n.Found = w.records[i], true
			}
			w.reads++
			w.afterRead()
		}
		all = append(all, n)
	}
	return all, 0
}

func (w *world) peers(_ context.Context, searches []fetch.Search) [][]fetch.NextRecord {
	var all []fetch.NextRecord
	for _, s := range searches {
		for _, c := range s.Cursors {
			all = append(all, w.peer(c))
		}
	}
	return [][]fetch.NextRecord{nil, all}
}

func from(offset int64) Query { return Query{Cursors: []fetch.Cursor{{From: offset}}} }

func (w *world) find(q Query) Next {
	r := w.LookUp(w.t.Context(), []Query{q})[0]
	require.Zero(w.t, r.Code)
	return r.Next[0]
}

func TestGroupsThatStandStillCostOneSearch(t *testing.T) {
	run(t, func(w *world) {
		w.records = []int64{25}
		for range 100 {
			for _, r := range w.LookUp(w.t.Context(), slices.Repeat([]Query{from(0)}, 10)) {
				require.Equal(w.t, Next{fetch.NextRecord{Offset: 25, Found: true}, time.Unix(25, 0)}, r.Next[0])
			}
			time.Sleep(Interval)
		}
		require.True(w.t, w.find(from(25)).Found, "a record at the committed offset is unprocessed")
		require.Equal(w.t, 3, w.reads)
		require.EqualValues(w.t, 100, w.find(from(26)).Offset)
		require.EqualValues(w.t, 25, w.find(from(3)).Offset)
	})
}

func TestALongSearchGoesOnInTheNextRound(t *testing.T) {
	run(t, func(w *world) {
		w.bounds.High = 1000
		require.EqualValues(w.t, maxReads*offsetsPerRead, w.find(from(0)).Offset)
		require.EqualValues(w.t, 2*maxReads*offsetsPerRead, w.find(from(0)).Offset)
	})
}

func TestBucketsOfAllLogsShareTheirReads(t *testing.T) {
	run(t, func(w *world) {
		queries := make([]Query, 50)
		for i := range queries {
			queries[i] = from(0)
			queries[i].Log.Partition = int32(i)
			queries[i].Cursors[0].Rule.Factor = 2
		}
		w.LookUp(w.t.Context(), queries)
		require.Equal(w.t, maxReads, w.reads)
	})
}

func TestALogThatAPeerServesIsNotRead(t *testing.T) {
	run(t, func(w *world) {
		w.peer = func(fetch.Cursor) fetch.NextRecord { return fetch.NextRecord{Offset: 90} }
		require.EqualValues(w.t, 90, w.find(from(0)).Offset)
		require.Zero(w.t, w.reads)
		require.EqualValues(w.t, 100, w.find(from(0)).Offset, "the peer has stopped reading")
	})
}

func TestNothingOfAnotherLogCounts(t *testing.T) {
	run(t, func(w *world) {
		require.EqualValues(w.t, 100, w.find(from(0)).Offset)
		w.records = []int64{50}
		w.bounds.Generation++
		require.EqualValues(w.t, 50, w.find(from(0)).Offset, "shrunken and regrown")

		w.peer = func(fetch.Cursor) fetch.NextRecord { return fetch.NextRecord{Offset: 200} }
		require.Equal(w.t, codeNotLeader, w.LookUp(w.t.Context(), []Query{from(51)})[0].Code, "a peer has a longer log")

		w.bounds.Epoch++
		w.bounds.Generation++
		require.EqualValues(w.t, 50, w.find(from(0)).Offset, "a peer has the log of a former leader")

		w.afterRead = func() { w.bounds.Generation++ }
		require.Equal(w.t, codeNotLeader, w.LookUp(w.t.Context(), []Query{from(51)})[0].Code, "an election during the search")
	})
}

func TestAFoundRecordIsErasedOrDeleted(t *testing.T) {
	run(t, func(w *world) {
		w.compacted = true
		w.records = []int64{5, 30}
		require.EqualValues(w.t, 5, w.find(from(0)).Offset)
		w.records = w.records[1:]
		for range cache.MaxAge / Interval {
			w.find(from(5))
			time.Sleep(Interval)
		}
		require.EqualValues(w.t, 30, w.find(from(5)).Offset)

		w.bounds.Start = 30
		require.False(w.t, w.find(from(5)).Lost)
		w.bounds.Start = 31
		require.True(w.t, w.find(from(5)).Lost)
		require.True(w.t, w.Known([]fetch.Search{{Cursors: from(7).Cursors}})[0].Lost)
	})
}

func TestQueriesOfOneLogDiffer(t *testing.T) {
	run(t, func(w *world) {
		w.bounds.Start, w.bounds.Stable = 3, 45
		queries := []Query{from(-1), from(5), {CheckRead: true}, from(2)}
		queries[1].Committed = true
		r := w.LookUp(w.t.Context(), queries)
		require.EqualValues(w.t, 100, r[0].Next[0].Offset, "from the log start")
		require.EqualValues(w.t, 45, r[1].Next[0].Offset, "an open transaction")
		require.Equal(w.t, codeTopicDenied, r[2].Code)
		require.EqualValues(w.t, 2, r[3].Next[0].Offset, "deleted offsets")
	})
}

func TestADeadBrokerDelaysNoOtherLog(t *testing.T) {
	run(t, func(w *world) {
		var taken [2]int
		wake := w.Add(func() ([]Query, func([]int, []Result)) {
			return []Query{{Log: fetch.Log{Partition: deadPartition}}, from(0)}, func(indexes []int, _ []Result) {
				for _, i := range indexes {
					taken[i]++
				}
			}
		}, 1)
		wake()
		time.Sleep(70*Interval + Interval/2)
		w.Close()
		require.Equal(w.t, [2]int{1, 71}, taken)
	})
}
