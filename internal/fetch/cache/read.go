package cache

import (
	"context"
	"maps"
	"math"
	"sync"
	"time"
)

const (
	// tailWait is how long a broker may wait at the end of a log. It responds as soon as there is a record.
	tailWait = 5 * time.Second
	// minTailBytes lets a burst at the end of a log come in one response, however many logs share the cache.
	minTailBytes = 64 << 10
	// readsAhead is how many reads are kept ready ahead of a reader, so that a sequential reader does not wait.
	readsAhead = 3
	// minBatches is the least number of batches for which a read requests any size. A broker cuts the last batch of a response off, and
	// it is read again; a smaller read requests whole batches.
	minBatches = 8
	// maxPlainBytes bounds the uncompressed records of one read, and so the time until the first is served.
	maxPlainBytes = 32 << 20
	anyOffsets    = math.MaxInt64
	// inFlightHold is how long a read counts against the bytes in flight: a silent broker must not hold up the others.
	inFlightHold = time.Second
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
	budget := l.cache.share() / 2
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

// load returns the task that brings a bucket's records at an offset into memory.
func (l *logCache) load(bucket int32, offset int64, arrived, now time.Time) *task {
	b := &l.buckets[bucket]
	if s := b.find(offset, l.readAfter(now)); s != nil {
		return l.restore(b, s, now)
	}
	missing := int64(anyOffsets)
	if i := b.search(offset); i < len(b.segments) && b.segments[i].first > offset {
		missing = b.segments[i].first - offset
	}
	t := l.read(offset, missing, arrived, now)
	t.want(bucket)
	return t
}

// read returns the read from an offset on that is in flight or has just failed, or begins one for the missing offsets. OFFSET_OUT_OF_RANGE holds only for
// fetches that had arrived when it was sent, and only until the log has grown to the offset.
func (l *logCache) read(offset, missing int64, arrived, now time.Time) *task {
	if t := l.reads[offset]; t.holds(now) && (t.code != codeOutOfRange || !t.sent.Before(arrived) && (offset <= t.high || offset > l.bounds.high)) {
		return t
	}
	r := &read{request: FetchRequest{Log: l.key.Log, Offset: offset, Committed: l.key.Committed}, high: l.bounds.high, logStart: l.bounds.logStart}
	r.request.MaxBytes, r.takes = l.plan(missing)
	if offset >= l.bounds.end {
		r.request.Wait, r.request.MaxBytes = tailWait, max(r.request.MaxBytes, min(minTailBytes, l.cache.cfg.ReadBytes))
	}
	t := l.start(now, func(ctx context.Context, t *task) {
		r.task = t
		l.run(ctx, r)
		l.complete(r)
	})
	l.reads[offset], t.high = t, r.high
	return t
}

// readAhead begins the next read of a reader that is at an offset, if the log's share of the cache has space for it.
func (l *logCache) readAhead(bucket int32, from int64, now time.Time) {
	_, takes := l.plan(anyOffsets)
	b, window := &l.buckets[bucket], float64(min(l.cache.share()-takes, readsAhead*takes))
	for offset := from; offset < l.bounds.end && float64(offset-from)*l.sizes.perOffset() <= window; {
		s := b.find(offset, l.readAfter(now))
		if s == nil || s.memory == nil {
			l.load(bucket, offset, time.Time{}, now)
			return
		}
		offset = b.empty.skip(s.end()).offset
	}
}

// received notes where a response ends, before it is divided. The lock is not held.
func (l *logCache) received(r *read, next int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if t := r.task; l.reads[r.request.Offset] == t && next > r.request.Offset {
		t.next = next
		for bucket := range t.wanted {
			l.overlap(t, bucket, time.Now())
		}
	}
}

// overlap begins the read behind one for which a fetch waits, while that is still being divided. Readers that are faster than the daemon
// thus keep Kafka and two processors busy with one log.
func (l *logCache) overlap(t *task, bucket int32, now time.Time) {
	if !t.awaited || t.next == 0 || t.next >= l.bounds.end || t.code != 0 || l.sizes.batches == 0 {
		return
	}
	b := &l.buckets[bucket]
	if _, takes := l.plan(anyOffsets); takes <= l.cache.share()/(readsAhead+1) && b.find(t.next, l.readAfter(now)) == nil {
		l.load(bucket, t.next, time.Time{}, now)
	}
}

// read is one Fetch request to Kafka and its outcome.
type read struct {
	task           *task
	request        FetchRequest
	takes          int64 // see plan
	high, logStart int64 // as known when it began

	code     int16
	response *FetchResponse // without records; nil: the bounds are not known
	chunks   []*chunk
	sizes    sizes
}

// run reads from Kafka and divides the records. The lock is not held.
func (l *logCache) run(ctx context.Context, r *read) {
	c, q := l.cache, &r.request
	if q.Wait == 0 { // responses lie on the heap until they are divided
		weight := min(r.takes, c.inFlightBytes())
		if c.inFlight.Acquire(ctx, weight) != nil {
			r.code = codeUnknown
			return
		}
		release := sync.OnceFunc(func() { c.inFlight.Release(weight) })
		defer release()
		timer := time.AfterFunc(inFlightHold, release)
		defer timer.Stop()
	}
	resp := c.cfg.Source.Fetch(ctx, *q)
	c.read.Add(uint64(len(resp.Records)))
	switch r.code = resp.Code; {
	case resp.Code == codeOutOfRange: // the response does not say on which side
		if resp = c.cfg.Source.Bounds(ctx, BoundsRequest{Log: q.Log, LastStable: q.Committed, LogStart: true}); resp.Code != 0 {
			r.code = resp.Code
		} else if q.Offset < resp.LogStart {
			r.code = 0 // the fetch decides by the new log start
		}
	case resp.Code != 0:
	case len(resp.Records) > 0:
		l.received(r, resp.Next)
		if l.divide(r, &resp); r.chunks != nil {
			// A broker notes the bounds before it reads, so the records may reach beyond them. No segment may lie beyond the known end.
			next := r.chunks[len(r.chunks)-1].next
			if resp.High = max(resp.High, next); q.Committed {
				resp.LastStable = max(resp.LastStable, next)
			}
		}
	case q.Offset < resp.LastStable || q.Wait == 0:
		pause(ctx, failedFor) // offsets without a batch: the broker has not waited, and the fetch would read again at once
	}
	if resp.Code == 0 {
		resp.Records, resp.Aborted = nil, nil
		r.response = &resp
	}
}

// pause waits, and reports whether ctx is still alive.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// complete caches the outcome of a read, unless the log was reset after it was sent.
func (l *logCache) complete(r *read) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t, offset, before, now := r.task, r.request.Offset, l.bounds, time.Now()
	defer t.wake()
	current := l.reads[offset] == t
	if current {
		delete(l.reads, offset)
		l.noteRead(r, now)
		if r.code != 0 {
			t.fail(r.code)
			l.reads[offset] = t
		}
	}
	if !current || l.bounds == nil || r.chunks == nil {
		for _, c := range r.chunks {
			for _, s := range c.segments {
				l.cache.discard(s.segment)
			}
		}
		return
	}
	l.sizes.add(r.sizes)
	if !l.key.indexed() {
		l.cache.summaries.add(l.key.Key, l.bounds, r.chunks)
	}
	for _, c := range r.chunks {
		l.insert(c, now)
	}
	if next := r.chunks[len(r.chunks)-1].next; l.bounds == before && next >= l.bounds.end {
		l.keepWaiting(r, next, now)
	}
}

// noteRead takes the bounds from the response of a read.
func (l *logCache) noteRead(r *read, now time.Time) {
	resp, sent, confirmed, high := r.response, r.task.sent, now, r.high
	if resp == nil {
		return
	}
	if !resp.Sent.IsZero() && resp.Sent.Before(sent) {
		sent, high = resp.Sent, -1
	}
	if !resp.Received.IsZero() {
		confirmed = resp.Received
	}
	if r.chunks == nil {
		confirmed = sent // it has waited for seconds, at a leader that may have been deposed meanwhile without knowing
	}
	if resp.Follower { // it confirms nothing, and may lag
		resp.LogStart, sent, high = -1, time.Time{}, -1
	}
	l.note(resp, sent, confirmed, high)
}

// keepWaiting passes the parts that a read at the end of the log has brought no record on to the next read, without waking their fetches.
func (l *logCache) keepWaiting(r *read, next int64, now time.Time) {
	idle := r.task.idle
	maps.DeleteFunc(idle, func(_ *Part, w idlePart) bool {
		if !w.fetch.released.Load() && !w.hasRecords(r.chunks) {
			return false
		}
		notify(w.fetch.signal)
		return true
	})
	if len(idle) == 0 {
		return
	}
	if t := l.read(next, anyOffsets, now, now); t.code == 0 {
		maps.Copy(idle, t.idle)
		r.task.idle, t.idle = nil, idle // a new map for each record would be most of its cost
	}
}
