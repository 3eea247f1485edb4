package cache

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"
)

const (
	// idleAfter is how long a feed without readers is kept.
	idleAfter = time.Minute
	// readerTimeout is how long a reader that does not fetch again is expected to come back.
	readerTimeout = 30 * time.Second
	tidyEvery     = 5 * time.Second
)

// share returns how many bytes of the cache one feed may fill ahead of a reader. The feeds that lag share half of the cache; the other
// half is for readers that are not in step.
func (f *Cache) share() int64 { return f.cfg.CacheBytes / (2 * max(f.lagging.Load(), 4)) }

// lag notes that a reader is behind the end of the log, or may be.
func (f *Feed) lag(now time.Time) {
	if f.lagged.IsZero() {
		f.of.lagging.Add(1)
	}
	f.lagged = now
}

// tidy frees old records and idle feeds, and ends with the last feed.
func (f *Cache) tidy(ctx context.Context) {
	ticker := time.NewTicker(tidyEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		f.mu.Lock()
		for k, feed := range f.feeds {
			if removed := feed.tidy(time.Now()); removed {
				delete(f.feeds, k)
			}
		}
		last := len(f.feeds) == 0
		f.mu.Unlock()
		if last {
			f.room.release()
			return
		}
	}
}

func (f *Feed) tidy(now time.Time) (removed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.drop(func(c *chunk) bool { return c.expired(now) })
	maps.DeleteFunc(f.reads, func(_ int64, t *task) bool { return !t.holds(now) })
	if !f.lagged.IsZero() && now.Sub(f.lagged) >= readerTimeout {
		f.lagged = time.Time{}
		f.of.lagging.Add(-1)
	}
	if f.removed = now.Sub(f.used) >= idleAfter; f.removed {
		f.reset() // a read that ends later gives its memory back
	}
	return f.removed
}

// evict lets go of the chunk that is needed least; false if there is none.
func (f *Cache) evict() bool {
	f.mu.Lock()
	feeds := slices.Collect(maps.Values(f.feeds))
	f.mu.Unlock()
	var from *Feed
	var least need
	now := time.Now()
	for _, feed := range feeds {
		if n, ok := feed.least(now); ok && (from == nil || n.below(least)) {
			from, least = feed, n
		}
	}
	if from == nil {
		return false
	}
	from.mu.Lock()
	defer from.mu.Unlock()
	from.drop(func(c *chunk) bool { return c.used == least.used })
	return true // also if it was served meanwhile: then there is another one to try
}

// need says how much a chunk is needed.
type need struct {
	ahead bool   // a reader has yet to reach the chunk
	used  uint64 // last
}

// below orders chunks for eviction: chunks that all readers have passed go first. So a lone reader of old records does not evict
// the chunks that others are about to read.
func (n need) below(o need) bool {
	if n.ahead != o.ahead {
		return o.ahead
	}
	return n.used < o.used
}

// least returns how much the chunk is needed that is needed least.
func (f *Feed) least(now time.Time) (least need, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	behind, since := int64(math.MaxInt64), now.Add(-readerTimeout)
	for i := range f.readers {
		if r := &f.readers[i]; r.offset < behind && r.at.After(since) {
			behind = r.offset
		}
	}
	for _, c := range f.chunks {
		if c.pins > 0 {
			continue // letting go of it would give no room
		}
		n := need{ahead: behind < c.next, used: c.used}
		if !ok || n.below(least) {
			least, ok = n, true
		}
	}
	return least, ok
}
