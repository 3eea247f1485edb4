package cache

import (
	"slices"
	"sort"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// segment has all records of a bucket between two offsets, at least one, unless it is thinned. The lock of its logCache guards it.
type segment struct {
	first, next int64 // the offsets that it covers, from first up to, but not including, next
	epoch       int32 // under which the batch before next was written
	read        time.Time
	size        int // of its records

	// One of the two describes the records.
	batches []split.Batch
	index   *split.Index // under the zero rule of order

	ordered []orderedIndex // beside index; see orders.go
	thinned float64        // the share of all slots whose records it lacks; see thin.go
	freed   int64          // the bytes of those records

	// At least one of the two has the records.
	memory    *region
	spilled   *spilled
	restoring *task

	used uint64 // when it was last served, by Cache.clock
	pins int    // responses and tasks that use memory or spilled
	gone bool   // dropped: it is freed with the last pin
}

// overhead estimates the heap that a segment takes. It counts twice, as the garbage collector lets the heap double.
func (s *segment) overhead() int64 {
	const fixed, perBatch = 256, 24
	n := fixed + perBatch*len(s.batches)
	if s.index != nil {
		n += s.index.Size() * (1 + len(s.ordered))
	}
	return 2 * int64(n)
}

func (s *segment) firstRecord() int64 {
	if s.index != nil {
		return s.index.First()
	}
	return s.batches[0].First
}

func (s *segment) end() position { return position{s.next, s.epoch} }

// batchAt returns the index of the first batch that has a record at or after offset.
func (s *segment) batchAt(offset int64) int {
	return sort.Search(len(s.batches), func(i int) bool { return s.batches[i].Last >= offset })
}

// passedAt reports whether all batches of a segment lie before an offset. Its reader needs no memory of it, which might evict the next
// segment in a busy loop. A reader of an index remembers its progress instead.
func (s *segment) passedAt(offset int64) bool {
	return s.index == nil && s.batchAt(offset) == len(s.batches)
}

// batchesFrom returns the bytes of the batches from an index on, as many as fit into a limit. after is the offset after them; whole says
// that no batch is left.
func (s *segment) batchesFrom(i int, limit limits) (start, end int, after int64, whole bool) {
	if i > 0 {
		start = int(s.batches[i-1].End)
	}
	for end = start; i < len(s.batches); i++ {
		if int(s.batches[i].End)-start > limit.bytes && (!limit.first || end > start) {
			break
		}
		end, after = int(s.batches[i].End), s.batches[i].Last+1
	}
	return start, end, after, i == len(s.batches)
}

// discard frees a segment that is in no bucket, at once or with its last pin.
func (c *Cache) discard(s *segment) {
	s.gone, s.pins = true, s.pins+1
	c.unpin(s)
}

func (c *Cache) unpin(s *segment) {
	s.pins--
	if s.pins > 0 || !s.gone {
		return
	}
	c.arena.free(s.memory)
	c.arena.adjust(-s.overhead())
	if s.spilled != nil {
		c.cfg.Spill.free(s.spilled)
		c.spilledOverhead.Add(-s.overhead())
	}
	s.memory, s.spilled = nil, nil
}

// bucket is the cached records of one bucket of a log.
type bucket struct {
	segments []*segment // ascending and disjoint
	empty    emptyRanges
	gaps     gaps
}

// search returns the index of the first segment that ends after an offset.
func (b *bucket) search(offset int64) int {
	return sort.Search(len(b.segments), func(i int) bool { return b.segments[i].next > offset })
}

// find returns the segment that covers an offset and was read after a time; nil if there is none.
func (b *bucket) find(offset int64, readAfter time.Time) *segment {
	if i := b.search(offset); i < len(b.segments) && b.segments[i].first <= offset && b.segments[i].read.After(readAfter) {
		return b.segments[i]
	}
	return nil
}

// insert adds a segment. Of two that overlap, the one that begins first keeps the common offsets, unless it has expired.
func (b *bucket) insert(c *Cache, s *segment, readAfter time.Time) {
	s.first = b.empty.startOf(s.first) // empty ranges are forgotten, and the offsets between two segments must not be read again
	if before := b.find(s.first, readAfter); before != nil {
		s.first = before.next
		if s.first >= s.next {
			c.discard(s)
			return
		}
	}
	i := b.search(s.first)
	j := i
	for ; j < len(b.segments) && (b.segments[j].next <= s.next || b.segments[j].first <= s.first); j++ {
		c.discard(b.segments[j])
	}
	if j < len(b.segments) {
		b.segments[j].first = max(b.segments[j].first, s.next)
	}
	s.used = c.clock.Add(1)
	b.segments = slices.Replace(b.segments, i, j, s)
}

// drop removes segments.
func (b *bucket) drop(c *Cache, which func(*segment) bool) {
	b.segments = slices.DeleteFunc(b.segments, func(s *segment) bool {
		if !which(s) {
			return false
		}
		c.discard(s)
		return true
	})
}
