package cache

import (
	"context"
	"errors"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

const (
	// tailWait is how long a broker is asked to wait at the end of a log. It answers as soon as there is a record.
	tailWait = 5 * time.Second
	// readsAhead is how many reads are kept ready ahead of a consumer, so that a sequential consumer does not wait.
	readsAhead = 3
	// minBatches is the least number of batches for which a read asks by size. A broker cuts the last batch of a response off, and
	// it is read again; a smaller read asks for one batch, which comes whole.
	minBatches = 5
)

// sizes is what recent reads have shown of a log's batches. The zero value means that there was none.
type sizes struct {
	stored, batches int64 // bytes as Kafka has them, and their number of batches
	cached          int64 // bytes of the cache that they took
}

// add weighs a read as much as all before it.
func (s *sizes) add(read sizes) {
	*s = sizes{(s.stored + read.stored + 1) / 2, (s.batches + read.batches + 1) / 2, (s.cached + read.cached + 1) / 2}
}

// plan returns how many bytes a read asks for so that it takes about room bytes of the cache, and how many it is likely to take.
func (s *sizes) plan(room int64, most int32) (maxBytes int32, takes int64) {
	if s.stored == 0 {
		return int32(min(int64(most), max(room/4, 1))), room // the splitter keeps what was compressed more than 4:1 compressed
	}
	growth := max(1, float64(s.cached)/float64(s.stored))
	size, batch := min(int64(most), int64(float64(room)/growth)), s.stored/s.batches
	if size < minBatches*batch {
		return 1, int64(float64(batch) * growth)
	}
	return int32(size), int64(float64(size) * growth)
}

// read returns the read from an offset on that is under way or has just failed, or begins one. OFFSET_OUT_OF_RANGE holds only for
// fetches that had arrived when it was sent: the log may have grown since.
func (f *Feed) read(offset int64, arrived, now time.Time) *task {
	if t := f.reads[offset]; t.holds(now) && (t.code != codeOutOfRange || !t.sent.Before(arrived)) {
		return t
	}
	share, before := f.of.share(), f.highWatermark()
	q := FetchRequest{Log: f.key.Log, Offset: offset, Committed: f.key.Committed, Wait: tailWait}
	q.MaxBytes, _ = f.sizes.plan(share/(readsAhead+1), f.of.cfg.ReadBytes)
	t := f.start(now, func(ctx context.Context, t *task) { f.complete(t, f.load(ctx, &q, share/2), before) })
	f.reads[offset] = t
	return t
}

// readAhead begins the next read of a consumer that is at an offset, if the feed's share of the cache has room for it. Only fetches
// call it, so that reading ends with the last consumer.
func (f *Feed) readAhead(offset int64, now time.Time) {
	share := f.of.share()
	_, ahead := f.sizes.plan(share/(readsAhead+1), f.of.cfg.ReadBytes)
	for reads := 0; reads < readsAhead && ahead <= share && offset < f.bounds.end; {
		c := f.find(offset, now)
		if c == nil {
			f.read(offset, time.Time{}, now)
			return
		}
		if offset, ahead = c.next, ahead+int64(cap(c.region)); c.last {
			reads++
		}
	}
}

// loaded is the outcome of a read.
type loaded struct {
	offset int64
	code   int16          // of the read
	bounds *FetchResponse // nil: not known
	chunks []*chunk
	sizes  sizes
}

// load reads from the leader and divides the records, into about room bytes at most.
func (f *Feed) load(ctx context.Context, q *FetchRequest, room int64) *loaded {
	a := f.of.cfg.Source.Fetch(ctx, *q)
	f.of.read.Add(uint64(len(a.Records)))
	l := &loaded{offset: q.Offset, code: a.Code}
	switch {
	case a.Code == codeOutOfRange: // the response does not say on which side
		if a = f.of.cfg.Source.Bounds(ctx, BoundsRequest{Log: f.key.Log, LastStable: q.Committed, LogStart: true}); a.Code != 0 {
			l.code = a.Code
		} else if q.Offset < a.LogStart {
			l.code = 0 // the fetch decides by the new log start
		}
	case a.Code != 0:
	case len(a.Records) > 0:
		f.divide(l, &a, room)
	case q.Offset < a.LastStable:
		pause(ctx, failedFor) // offsets without a batch: the broker may not have waited, and the fetch asks again at once
	}
	if a.Code == 0 {
		a.Records, a.Aborted = nil, nil
		l.bounds = &a
	}
	return l
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// divide splits a response into chunks. A few compressed megabytes may hold any amount, so the rest beyond room is read again.
func (f *Feed) divide(l *loaded, a *FetchResponse, room int64) {
	s := f.of.splitter(f.key.Rule)
	defer f.of.giveSplitter(f.key.Rule, s)
	s.Begin(a.Records, a.Aborted, a.LogStart)
	now, next := time.Now(), l.offset
	for l.chunks == nil || l.sizes.cached < room {
		c := &chunk{read: now}
		parts, err := s.Next(func(n int) []byte {
			c.region = f.of.room.take(n, f.of.evict)
			return c.region
		})
		if parts.Next > next {
			c.first = max(min(parts.First, next), a.LogStart) // compaction may have left nothing between two batches
			c.next, c.epoch, c.aborted, c.shares = parts.Next, parts.Epoch, parts.Aborted, parts.Shares
			l.chunks, next = append(l.chunks, c), c.next
			l.sizes = sizes{l.sizes.stored + int64(parts.Bytes), l.sizes.batches + int64(parts.Batches), l.sizes.cached + int64(len(c.region))}
		} else {
			f.of.room.give(c.region)
		}
		if err != nil && l.chunks == nil {
			f.of.refused(f, err)
			l.code = codeOf(err)
			return
		}
		if err != nil || parts.Next == parts.First {
			break // a batch that cannot be split is met again, first of all, by the next read
		}
	}
	if l.chunks == nil {
		l.code = codeCorruptMessage // whole batches, and none that reaches the offset
		return
	}
	l.chunks[len(l.chunks)-1].last = true
}

func codeOf(err error) int16 {
	if errors.Is(err, split.ErrOldFormat) {
		return codeUnsupportedFormat
	}
	return codeCorruptMessage
}

// complete caches the outcome of a read, unless the feed was reset after it was sent.
func (f *Feed) complete(t *task, l *loaded, before int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer t.wake()
	current := f.reads[l.offset] == t
	if current {
		delete(f.reads, l.offset)
		if l.bounds != nil {
			confirmed := time.Now()
			if l.chunks == nil {
				confirmed = t.sent // it has waited for seconds, at a leader that may have been deposed meanwhile without knowing
			}
			f.note(l.bounds, t.sent, confirmed, before)
		}
		if l.code != 0 {
			t.fail(l.code)
			f.reads[l.offset] = t
		}
	}
	if current = current && f.bounds != nil; current && l.chunks != nil {
		f.sizes.add(l.sizes)
		f.of.summaries.add(f.key, f.bounds, l.chunks)
	}
	for _, c := range l.chunks {
		if current && c.first >= f.bounds.logStart {
			f.insert(c)
		} else {
			f.of.room.give(c.region)
		}
	}
}
