package cache

import (
	"math"
	"time"
)

const (
	// readsAhead is how many reads are kept ready ahead of a reader, so that a sequential reader does not wait. Each is decompressed on a
	// processor of its own. A cache that is nearly full keeps only readsAheadWhenFull.
	readsAhead         = 7
	readsAheadWhenFull = 3
	// smallRead is the size in the cache below which a read is not made smaller for the sake of readsAhead.
	smallRead = 1 << 20
	// minBatches is the least number of batches for which a read requests any size. A broker cuts the last batch of a response off, and
	// it is read again; a smaller read requests whole batches.
	minBatches = 8
	// laneReads is how many reads for lanes a full cache holds at least. Each member that is out of step has some of its own ahead.
	laneReads = 64
	// maxPlainBytes bounds the uncompressed records of one read, and so the time until the first is served.
	maxPlainBytes = 32 << 20
	anyOffsets    = math.MaxInt64
)

// sizes describes recent reads of a log. The zero value means that there was none.
type sizes struct {
	stored, plain, cached int64 // bytes in Kafka, uncompressed, and in the cache
	batches, offsets      int64
	largest               int64 // bytes of a batch in Kafka
}

// add weighs a read as much as all before it.
func (s *sizes) add(read sizes) {
	if read.batches == 0 {
		return
	}
	// Sums, not means: only ratios are used, and they stay exact.
	*s = sizes{
		s.stored/2 + read.stored*scale, s.plain/2 + read.plain*scale, s.cached/2 + read.cached*scale,
		s.batches/2 + read.batches*scale, s.offsets/2 + read.offsets*scale, max(read.largest, (s.largest+read.largest)/2),
	}
}

// scale keeps the rounding in [sizes.add] small.
const scale = 1 << 10

// perOffset returns the bytes of the cache that one offset takes in all buckets.
func (s *sizes) perOffset() float64 {
	return float64(max(s.stored, s.cached)) / float64(max(s.offsets, 1))
}

// plan returns how many bytes a read of at most so many offsets requests, and how many bytes of the cache it is likely to take.
func (l *logCache) plan(offsets int64) (maxBytes int32, takes int64) {
	s, cfg := &l.sizes, &l.cache.cfg
	share := l.cache.share()
	budget := min(share/2, max(share/(readsAhead+1), smallRead))
	if l.key.lanes && l.cache.nearlyFull() {
		budget = min(budget, cfg.CacheBytes/laneReads)
	}
	if s.batches == 0 {
		size := min(int64(cfg.ReadBytes), max(budget/2, 1))
		return int32(size), max(size, cfg.CacheBytes/256) // the first batch comes whole, and may be large
	}
	growth, batch := max(1, float64(s.cached)/float64(s.stored)), s.stored/s.batches
	size := min(int64(cfg.ReadBytes), int64(float64(budget)/growth), int64(maxPlainBytes*float64(s.stored)/float64(max(s.plain, s.stored))))
	if gap := float64(offsets)*float64(s.stored)/float64(s.offsets) + float64(s.largest); gap < float64(size) {
		size = int64(gap)
	}
	switch {
	case size >= s.largest && s.largest <= batch+batch/10:
		size -= size % s.largest
	case size >= minBatches*batch:
	default:
		return 1, int64(float64(batch) * growth) // one batch
	}
	return int32(size), int64(float64(size) * growth)
}

// readAhead begins the next read of a reader that is at an offset, if the log's share of the cache has space for it; takes is that of
// [logCache.plan]. It looks beyond segments in memory, and beyond responses that are being divided: readers that are faster than the daemon
// thus keep Kafka and several processors busy with one log.
func (l *logCache) readAhead(bucket int32, from, takes int64, now time.Time) {
	if l.sizes.batches == 0 {
		return // the size of an offset is not known
	}
	ahead := int64(readsAhead)
	if l.cache.nearlyFull() {
		ahead = readsAheadWhenFull
	}
	b, window := &l.buckets[bucket], float64(min(l.cache.share()-takes, ahead*takes))
	for offset := from; offset < l.bounds.end && float64(offset-from)*l.sizes.perOffset() <= window; {
		s, r := b.find(offset, l.readAfter(now)), l.reads[offset]
		switch {
		case s != nil && s.memory != nil:
			offset = b.empty.skip(s.end()).offset
		case s == nil && r != nil && r.next > offset && r.code == 0:
			r.want(bucket)
			offset = r.next
		default:
			l.load(bucket, offset, time.Time{}, now)
			return
		}
	}
}

// received notes where a response ends, before it is divided, and reads ahead for the fetches that wait for it. The lock is not held.
func (l *logCache) received(r *read, next int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r.next = next
	if l.reads[r.request.Offset] != r || !r.awaited {
		return
	}
	_, takes := l.plan(anyOffsets)
	now := time.Now()
	for bucket := range r.wanted {
		l.readAhead(bucket, r.request.Offset, takes, now)
	}
}
