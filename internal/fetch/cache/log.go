package cache

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
	"github.com/coordinatord/coordinatord/internal/lane/order"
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

// key names a logCache. Views of one topic with the same rule share it.
type key struct {
	summary.Key
	uncompressed split.Codecs
	lanes        bool // the readers of an indexed log are plain consumers, not workers
}

func keyOf(b fetch.Bucket, committed bool, uncompressed split.Codecs) key {
	k := key{Log: b.Log, Rule: b.Rule, Committed: committed, uncompressed: uncompressed}
	if k.indexed() {
		k.uncompressed = 0 // batches are encoded for each response
	}
	return k
}

// indexed reports whether readers select records by key range. The log then has one bucket.
func (k *key) indexed() bool { return k.Rule.Factor == 0 }

// filtered reports whether readers can have the records from the broker instead.
func (k *key) filtered() bool { return k.indexed() && !k.lanes }

// logCache is the cache of one real partition as a rule divides it, for one isolation level. Methods that do not take mu need it held.
type logCache struct {
	cache *Cache
	key   key
	// events counts the reads and requests for bounds that have ended, and the resets. It is raised with mu held.
	events atomic.Uint64
	// misplaced is the result of [Part.Misplaced].
	misplaced atomic.Pointer[time.Time]

	mu         sync.Mutex
	readers    []readers // by bucket
	joined     time.Time // when a reader last arrived or went back
	used       time.Time // when a fetch or a search last came
	lagging    bool      // counted in Cache.lagging
	mayCompact bool
	removed    bool // from the Cache
	sizes      sizes
	orders     []order.Rule // for which a log of lanes is indexed, beside the zero rule; only replaced

	content
}

// content is the cached state of the log of one leader epoch.
type content struct {
	bounds  *bounds // nil: the leader has not responded yet
	buckets []bucket
	lanes   map[laneID]*laneState
	aborted int64 // the highest offset that was left out of an aborted transaction; -1: none

	unanswered map[readerAt]time.Time // see arrival

	reads     map[int64]*read // by offset
	probe     *task           // the request for bounds
	reconcile *task           // brings summaries to this epoch
}

func newLogCache(c *Cache, k key, now time.Time) *logCache {
	l := &logCache{cache: c, key: k, readers: make([]readers, max(k.Rule.Factor, 1)), used: now, joined: now, mayCompact: true}
	if k.lanes {
		l.orders = []order.Rule{order.Default}
	}
	l.reset()
	l.setLagging(true)
	return l
}

// reset forgets the log. Requests in flight are disowned, and their waiters begin anew.
func (l *logCache) reset() {
	l.forgetRecords()
	l.probe.wake()
	l.reconcile.wake()
	l.content = content{buckets: make([]bucket, len(l.readers)), aborted: -1, reads: make(map[int64]*read)}
}

// forgetRecords drops all segments, and disowns the reads in flight.
func (l *logCache) forgetRecords() {
	l.events.Add(1)
	l.drop(func(*segment) bool { return true })
	for _, r := range l.reads {
		r.wake()
	}
	clear(l.reads)
}

// readAfter returns the time after which a segment must have been read to be served.
func (l *logCache) readAfter(now time.Time) time.Time {
	if l.mayCompact {
		return now.Add(-MaxAge)
	}
	return time.Time{}
}

// insert caches a chunk, but for segments with records that have been deleted since it was read.
func (l *logCache) insert(c *chunk, now time.Time) {
	l.aborted = max(l.aborted, c.aborted)
	for _, s := range c.segments {
		if s.firstRecord() < l.bounds.logStart {
			l.cache.discard(s.segment)
		} else {
			l.findUnread(s.segment)
			l.buckets[s.bucket].insert(l.cache, s.segment, l.readAfter(now))
		}
	}
	runs := c.runs
	for i := range l.buckets {
		empty := emptyRange{c.first, position{c.next, c.epoch}}
		for ; len(runs) > 0 && int(runs[0].Bucket) == i; runs = runs[1:] {
			empty.from = runs[0].Last + 1
		}
		l.buckets[i].empty.add(empty)
	}
}

// drop removes segments from all buckets.
func (l *logCache) drop(which func(*segment) bool) {
	for i := range l.buckets {
		l.buckets[i].drop(l.cache, which)
	}
}
