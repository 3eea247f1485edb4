package cache

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
)

const (
	// idleAfter is how long a log without readers is kept.
	idleAfter = readerTimeout
	tidyEvery = 5 * time.Second
	// never is when a segment is due that all readers have passed.
	never = time.Duration(math.MaxInt64)
)

// share returns how many bytes of the cache one log may fill ahead of a reader. The logs that lag share a quarter of the cache; the rest
// is for readers that are not in step.
func (c *Cache) share() int64 { return c.cfg.CacheBytes / (4 * max(c.lagging.Load(), 2)) }

func (c *Cache) nearlyFull() bool { return c.arena.held() >= c.cfg.CacheBytes/4*3 }

// horizon returns how soon a new segment must be due to stay in the cache until then; never if there is space for all.
func (c *Cache) horizon() time.Duration {
	if !c.nearlyFull() {
		return never
	}
	return time.Duration(c.evictedAt.Load())
}

// tidy frees old segments and idle logs, and ends with the last log.
func (c *Cache) tidy(ctx context.Context) {
	for await.Sleep(ctx, tidyEvery) {
		c.mu.Lock()
		maps.DeleteFunc(c.logs, func(_ key, l *logCache) bool { return l.tidy(time.Now()) })
		last := len(c.logs) == 0
		c.mu.Unlock()
		c.cfg.Spill.trim()
		if last {
			c.arena.release()
			return
		}
		c.arena.trim()
	}
}

func (l *logCache) tidy(now time.Time) (removed bool) {
	mayCompact := l.cache.cfg.Source.MayCompact(l.key.Log)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mayCompact = mayCompact
	l.expireReaders(now)
	for i := range l.buckets {
		l.buckets[i].drop(l.cache, func(s *segment) bool {
			needed := l.dueIn(i, s.first, s.next, now) != never
			return now.Sub(s.read) >= MaxAge && (mayCompact || !needed) || s.spilled != nil && !needed
		})
	}
	maps.DeleteFunc(l.reads, func(_ int64, r *read) bool { return !r.holds(now) })
	l.removed = now.Sub(l.used) >= idleAfter
	if l.removed {
		l.reset() // a read that ends later frees its memory
		l.setLagging(false)
	}
	return l.removed
}

// Fast readers of a backlog would fill the whole cache with segments that they have passed, and pay a page fault for each page of it.
const (
	// keptBehind is the part of the cache that a log keeps behind such readers, for those that are about to join them.
	keptBehind = 32
	// recycleWithin is how soon after it was read a segment must be that far behind. Slower readers leave theirs to other groups.
	recycleWithin = time.Second
)

// recycle frees the segments that fast readers have left behind, so that the next read reuses their pages. The lock is not held.
func (l *logCache) recycle() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sizes.batches == 0 {
		return
	}
	kept, now := int64(float64(l.cache.cfg.CacheBytes/keptBehind)/l.sizes.perOffset()), time.Now()
	for i := range l.buckets {
		b, readers := &l.buckets[i], l.readers[i].list
		if len(readers) == 0 {
			continue
		}
		slowest := slices.MinFunc(readers, func(a, b reader) int { return cmp.Compare(a.fetched, b.fetched) })
		end := b.search(slowest.fetched - kept)
		start := end
		for ; start > 0 && now.Sub(b.segments[start-1].read) < recycleWithin; start-- {
			l.cache.discard(b.segments[start-1])
		}
		b.segments = slices.Delete(b.segments, start, end)
	}
}

// store copies records into the arena, and reserves overhead bytes beside them.
func (c *Cache) store(pieces [][]byte, size int, overhead int64) *region {
	c.reserve(regionBytes(size) + overhead)
	return c.arena.store(pieces, size)
}

// reserve evicts segments until n more bytes fit. If all are in use, the limit is exceeded rather than a reader refused. The caller holds
// no lock of a log.
func (c *Cache) reserve(n int64) {
	for !c.arena.tryReserve(n) {
		if !c.evict(n) {
			c.arena.adjust(n)
			return
		}
	}
}

// victim is a segment that may be evicted.
type victim struct {
	log     *logCache
	segment *segment
	due     time.Duration
	used    uint64
}

// evict makes space for n bytes, and reports whether it could evict anything. It looks at all segments, so it frees a sixteenth of the
// cache beyond that.
func (c *Cache) evict(n int64) bool {
	c.evicting.Lock()
	defer c.evicting.Unlock()
	before := c.arena.held()
	if before+n <= c.cfg.CacheBytes {
		return true
	}
	c.mu.Lock()
	logs := slices.Collect(maps.Values(c.logs))
	c.mu.Unlock()
	var victims []victim
	now := time.Now()
	for _, l := range logs {
		victims = l.appendVictims(victims, now)
	}
	slices.SortFunc(victims, func(a, b victim) int { return cmp.Or(cmp.Compare(b.due, a.due), cmp.Compare(a.used, b.used)) })
	horizon, excess := never, c.arena.held()+n-c.cfg.CacheBytes+c.cfg.CacheBytes/16
	dropped := make(map[*logCache]map[*segment]bool)
	if c.cfg.Spill == nil {
		excess -= thinVictims(victims, excess, now)
	}
	for _, v := range victims {
		if excess <= 0 {
			break
		}
		excess -= regionBytes(v.segment.size)
		if v.due != never && v.log.spill(v.segment) {
			continue
		}
		if dropped[v.log] == nil {
			dropped[v.log] = make(map[*segment]bool)
		}
		dropped[v.log][v.segment] = true
		horizon = v.due
		excess -= v.segment.overhead()
	}
	for l, segments := range dropped {
		l.mu.Lock()
		l.drop(func(s *segment) bool { return segments[s] })
		l.mu.Unlock()
	}
	c.evictedAt.Store(int64(horizon))
	return len(victims) > 0 || c.arena.held() < before
}

// appendVictims appends the segments whose memory can be freed. It drops the spilled ones that no reader needs any more.
func (l *logCache) appendVictims(victims []victim, now time.Time) []victim {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.buckets {
		l.buckets[i].drop(l.cache, func(s *segment) bool {
			due := l.dueIn(i, s.first, s.next, now)
			if s.spilled != nil && due == never {
				return true
			}
			if s.memory != nil && s.pins == 0 {
				victims = append(victims, victim{l, s, s.weigh(due), s.used})
			}
			return false
		})
	}
	return victims
}

// spill moves a segment's records to the spill file, and reports whether they are there.
func (l *logCache) spill(s *segment) bool {
	c := l.cache
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.gone || c.cfg.Spill == nil {
		return false
	}
	if s.spilled == nil {
		if c.spilledOverhead.Load() > c.cfg.CacheBytes/2 { // the segments themselves stay in memory
			return false
		}
		memory := s.memory
		s.pins++
		l.mu.Unlock()
		copied, err := c.cfg.Spill.write(memory)
		if err != nil {
			c.spillFailed("cannot write the spill file; slower readers of views will read from Kafka again", err)
		}
		l.mu.Lock()
		s.spilled = copied
		if copied != nil {
			c.spilledOverhead.Add(s.overhead())
			c.spillWritten.Add(uint64(s.size))
		}
		c.unpin(s)
		if copied == nil {
			return false
		}
	}
	if s.pins == 0 {
		c.arena.free(s.memory)
		s.memory = nil
	}
	return true
}
