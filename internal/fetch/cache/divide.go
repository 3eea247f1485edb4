package cache

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// chunk is a part of a read, divided among the buckets.
type chunk struct {
	first, next int64 // the offsets that it covers, from first up to, but not including, next
	epoch       int32 // under which its last batch was written
	aborted     int64 // the last offset that was left out of an aborted transaction; -1: none
	runs        []split.Run
	segments    []bucketSegment // only of the buckets that are needed
}

type bucketSegment struct {
	bucket int32
	*segment
}

// divide splits a response into chunks. A few compressed megabytes may hold any amount, so the rest beyond the log's share of the cache
// is read again. The lock is not held.
func (l *logCache) divide(r *read, resp *FetchResponse) {
	c, offset := l.cache, r.request.Offset
	s := <-c.splitters
	if r.request.Wait == 0 {
		l.recycle()
	}
	large := largeBuffer{cache: c}
	defer func() {
		large.release()
		c.putSplitter(s)
	}()
	in := split.Input{
		Records: resp.Records, Aborted: resp.Aborted, LogStart: max(resp.LogStart, r.logStart), Rule: l.key.Rule, Borrow: large.borrow,
		MaxBatch: c.maxBatch, Partition: l.key.Partition,
		TooLarge: func(base int64, crc uint32) bool { return c.refusals.tooLarge(&l.key, base, crc) },
	}
	if l.key.filtered() {
		in.MaxBatch = split.ScratchBytes // its readers can have a larger batch from the broker
	}
	s.Begin(in)
	next, share := offset, c.share()
	for partial := true; partial || r.chunks == nil || r.sizes.cached < share && r.sizes.plain < maxPlainBytes; {
		decoded, err := s.Next()
		r.sizes.stored, r.sizes.plain = r.sizes.stored+int64(decoded.Stored), r.sizes.plain+int64(decoded.Plain)
		r.sizes.batches, r.sizes.offsets = r.sizes.batches+int64(decoded.Batches), r.sizes.offsets+decoded.Next-decoded.First
		r.sizes.largest, partial = max(r.sizes.largest, int64(decoded.Largest)), decoded.Partial
		if decoded.Misplaced {
			l.noteMisplaced()
		}
		if decoded.Next > next {
			// Compaction may have left nothing between two batches.
			ch := &chunk{first: max(min(decoded.First, next), in.LogStart), next: decoded.Next, epoch: decoded.Epoch, aborted: decoded.Aborted}
			r.sizes.cached += l.encode(s, ch, r, decoded.Plain)
			r.chunks, next = append(r.chunks, ch), ch.next
		}
		if bad, ok := errors.AsType[*split.Error](err); ok {
			c.refuse(&l.key, bad) // if records came before it, the next read meets it first
			if r.chunks == nil {
				r.failure, r.repeatAfter = codeOf(bad), refusedFor
				r.refused = bad.Err.Error()
				return
			}
		}
		if err != nil || decoded.Next == decoded.First {
			break
		}
	}
	if r.chunks == nil {
		r.failure = codeCorruptMessage // whole batches, and none that reaches the offset
		return
	}
	c.refusals.forget(&l.key, r.chunks[0].first, next)
}

func (l *logCache) noteMisplaced() {
	l.mu.Lock() // keeps the times of two reads in order
	defer l.mu.Unlock()
	l.misplaced.Store(new(time.Now()))
}

// Misplaced returns when the cache has last met a key in the part's log that the default partitioner would put into another partition; the
// zero time if it never has. That is before the part can have such a record.
func (p *Part) Misplaced() time.Time {
	if p.log != nil {
		if at := p.log.misplaced.Load(); at != nil {
			return *at
		}
	}
	return time.Time{}
}

func codeOf(err error) int16 {
	if errors.Is(err, split.ErrOldFormat) {
		return codeUnsupportedFormat
	}
	return codeCorruptMessage
}

func (c *Cache) putSplitter(s *split.Splitter) {
	s.Begin(split.Input{})
	c.splitters <- s
}

// encode makes the segments of the splitter's present chunk, which has plain bytes of records, and returns the bytes of the cache that
// they take.
func (l *logCache) encode(s *split.Splitter, ch *chunk, r *read, plain int) (cached int64) {
	c := l.cache
	if !l.key.indexed() {
		ch.runs = s.AppendRuns(nil)
		ch.segments = l.needed(ch, r)
		c.sideBySide(s, len(ch.segments), plain/encoderBytes, func(with *split.Splitter, i int) {
			to := ch.segments[i]
			out := with.BucketOf(s, to.bucket, to.first, c.encoding(l.key.uncompressed))
			to.batches = slices.Clone(out.Batches)
			c.fill(to.segment, out.Pieces)
		})
	} else if pieces, index := s.Index(); index != nil {
		ch.runs = []split.Run{{First: index.First(), Last: ch.next - 1}}
		ch.segments = l.needed(ch, r)
		for _, to := range ch.segments {
			to.index, to.ordered = index, orderedIndexes(s, index, r.orders)
			c.fill(to.segment, pieces)
		}
	}
	ch.segments = slices.DeleteFunc(ch.segments, func(to bucketSegment) bool { return to.size == 0 })
	for _, to := range ch.segments {
		cached += regionBytes(to.size) + to.overhead()
	}
	return cached
}

// fill copies the records of a new segment into the arena, if it has any.
func (c *Cache) fill(s *segment, pieces [][]byte) {
	for _, piece := range pieces {
		s.size += len(piece)
	}
	if s.size > 0 {
		s.memory = c.store(pieces, s.size, s.overhead())
	}
}

// encoderBytes is the least bytes of records that are worth waking a processor for.
const encoderBytes = 128 << 10

// sideBySide runs jobs with the caller's splitter and those that are idle, up to so many in all. It waits for no splitter, so a single busy
// log gets all processors, and many get one each.
func (c *Cache) sideBySide(own *split.Splitter, jobs, splitters int, run func(with *split.Splitter, job int)) {
	var taken atomic.Int64
	work := func(with *split.Splitter) {
		for job := int(taken.Add(1)); job <= jobs; job = int(taken.Add(1)) {
			run(with, job-1)
		}
	}
	var others sync.WaitGroup
	for range min(jobs, splitters) - 1 {
		select {
		case s := <-c.splitters:
			others.Go(func() {
				defer c.putSplitter(s)
				work(s)
			})
		default:
		}
	}
	work(own)
	others.Wait()
}

// needed returns an empty segment for each bucket that has records in a chunk which are worth encoding: they are not cached yet, and a
// reader is likely to reach them before they are evicted.
func (l *logCache) needed(ch *chunk, r *read) (segments []bucketSegment) {
	horizon := l.cache.horizon()
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	joining := horizon == never && now.Sub(l.joined) < joinWindow
	for i, run := range ch.runs {
		if i > 0 && ch.runs[i-1].Bucket == run.Bucket {
			continue
		}
		b, first := &l.buckets[run.Bucket], ch.first
		for s := b.find(first, l.readAfter(now)); s != nil && first < ch.next; s = b.find(first, l.readAfter(now)) {
			first = s.next
		}
		due := l.dueIn(int(run.Bucket), first, ch.next, now)
		if first < ch.next && (joining || due != never && due <= horizon || r.wants(run.Bucket)) {
			segments = append(segments, bucketSegment{run.Bucket, &segment{first: first, next: ch.next, epoch: ch.epoch, read: now}})
		}
	}
	return segments
}

// largeBuffer lends a splitter the memory for a batch above [split.ScratchBytes]. One splitter at a time has such memory, and it counts
// against the limit of the cache.
type largeBuffer struct {
	cache  *Cache
	memory []byte
}

func (b *largeBuffer) borrow(size int) []byte {
	if size > len(b.memory) {
		if b.memory == nil {
			b.cache.large <- struct{}{}
		}
		b.unmap()
		b.cache.reserve(int64(size))
		b.cache.arena.trim()
		b.memory = mapMemory(size)
	}
	return b.memory[:0:size]
}

func (b *largeBuffer) unmap() {
	if b.memory != nil {
		unmapMemory(b.memory)
		b.cache.arena.adjust(-int64(len(b.memory)))
	}
}

func (b *largeBuffer) release() {
	b.unmap()
	if b.memory != nil {
		<-b.cache.large
	}
}
