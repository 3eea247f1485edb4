package cache

import (
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch/summary"
)

// Kafka's error codes.
const (
	codeUnknown           = int16(-1)
	codeOutOfRange        = int16(1)
	codeCorruptMessage    = int16(2)
	codeNotLeader         = int16(6)
	codeUnsupportedFormat = int16(43)
	codeFencedEpoch       = int16(74)
)

// Feed is the cache of one real partition as a rule divides it, for one isolation level. Methods that do not take mu need it held.
type Feed struct {
	of  *Cache
	key summary.Key

	mu      sync.Mutex
	readers []reader  // by sub-index
	used    time.Time // when a fetch or a search last came
	lagged  time.Time // when a reader was last behind the end; zero: the feed is not counted in Cache.lagging
	removed bool      // from Cache
	sizes   sizes

	content
}

// content is all that a feed knows of the log of one leader epoch.
type content struct {
	bounds  *bounds  // nil: the leader has not answered yet
	chunks  []*chunk // by first; they may overlap
	longest int64    // the most offsets that a chunk has covered
	empty   []stretches
	aborted int64 // the highest offset that was left out of an aborted transaction; -1: none

	reads     map[int64]*task // by offset
	probe     *task           // the request for bounds
	reconcile *task           // brings summaries to this epoch
}

// reader is what a feed knows of the consumers of one sub-index.
type reader struct {
	offset     int64 // from which the last one needs records
	at         time.Time
	unverified int64 // one more than the last fetch offset that was counted in Stats.Unverified
}

func newFeed(of *Cache, k summary.Key, now time.Time) *Feed {
	f := &Feed{of: of, key: k, readers: make([]reader, k.Rule.Factor), used: now}
	f.reset()
	f.lag(now)
	return f
}

// reset forgets the log. Requests that are under way are disowned, and their waiters begin anew.
func (f *Feed) reset() {
	f.drop(func(*chunk) bool { return true })
	for _, t := range f.reads {
		t.wake()
	}
	f.probe.wake()
	f.reconcile.wake()
	f.content = content{empty: make([]stretches, f.key.Rule.Factor), aborted: -1, reads: make(map[int64]*task)}
}

// find returns a chunk that covers an offset, nil if there is none.
func (f *Feed) find(offset int64, now time.Time) *chunk {
	i := sort.Search(len(f.chunks), func(i int) bool { return f.chunks[i].first > offset })
	for i--; i >= 0 && f.chunks[i].first > offset-f.longest; i-- {
		if c := f.chunks[i]; c.next > offset && !c.expired(now) {
			return c
		}
	}
	return nil
}

// insert caches a chunk.
func (f *Feed) insert(c *chunk) {
	c.used = f.of.clock.Add(1)
	i := sort.Search(len(f.chunks), func(i int) bool { return f.chunks[i].first > c.first })
	f.chunks, f.longest, f.aborted = slices.Insert(f.chunks, i, c), max(f.longest, c.next-c.first), max(f.aborted, c.aborted)
	for sub := range c.shares {
		f.empty[sub].add(c.emptyEnd(sub))
	}
}

// drop lets chunks go.
func (f *Feed) drop(which func(*chunk) bool) {
	f.chunks = slices.DeleteFunc(f.chunks, func(c *chunk) bool {
		if !which(c) {
			return false
		}
		if c.gone = true; c.pins == 0 {
			f.of.room.give(c.region)
		}
		return true
	})
}

// unpin says that the records of chunks are not read any more.
func (f *Feed) unpin(chunks []*chunk) {
	for _, c := range chunks {
		if c.pins--; c.pins == 0 && c.gone {
			f.of.room.give(c.region)
		}
	}
}
