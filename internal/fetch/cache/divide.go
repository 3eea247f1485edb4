package cache

import (
	"errors"
	"slices"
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
	large := largeBuffer{cache: c}
	defer func() {
		s.Begin(split.Input{})
		large.release()
		c.splitters <- s
	}()
	in := split.Input{
		Records: resp.Records, Aborted: resp.Aborted, LogStart: max(resp.LogStart, r.logStart), Rule: l.key.Rule, Borrow: large.borrow,
		MaxBatch: c.maxBatch,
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
		if decoded.Next > next {
			// Compaction may have left nothing between two batches.
			ch := &chunk{first: max(min(decoded.First, next), in.LogStart), next: decoded.Next, epoch: decoded.Epoch, aborted: decoded.Aborted}
			r.sizes.cached += l.encode(s, ch, r)
			r.chunks, next = append(r.chunks, ch), ch.next
		}
		if bad, ok := errors.AsType[*split.Error](err); ok {
			c.refuse(&l.key, bad) // if records came before it, the next read meets it first
			if r.chunks == nil {
				r.failure, r.repeatAfter = codeOf(bad), refusedFor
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

func codeOf(err error) int16 {
	if errors.Is(err, split.ErrOldFormat) {
		return codeUnsupportedFormat
	}
	return codeCorruptMessage
}

// encode makes the segments of the splitter's present chunk, and returns the bytes of the cache that they take.
func (l *logCache) encode(s *split.Splitter, ch *chunk, r *read) (cached int64) {
	var pieces [][]byte
	var index *split.Index
	if !l.key.indexed() {
		ch.runs = s.AppendRuns(nil)
	} else if pieces, index = s.Index(); index != nil {
		ch.runs = []split.Run{{First: index.First(), Last: ch.next - 1}}
	}
	ch.segments = slices.DeleteFunc(l.needed(ch, r), func(to bucketSegment) bool {
		if to.index = index; index == nil {
			out := s.Bucket(to.bucket, to.first, l.cache.encoding(l.key.uncompressed))
			pieces, to.batches = out.Pieces, slices.Clone(out.Batches)
		}
		for _, piece := range pieces {
			to.size += len(piece)
		}
		if to.size == 0 {
			return true
		}
		to.memory = l.cache.store(pieces, to.size, to.overhead())
		cached += regionBytes(to.size) + to.overhead()
		return false
	})
	return cached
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
	if b.unmap(); b.memory != nil {
		<-b.cache.large
	}
}
