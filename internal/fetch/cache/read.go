package cache

import (
	"context"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

const (
	// tailWait is how long a broker may wait at the end of a log. It responds as soon as there is a record.
	tailWait = 5 * time.Second
	// minTailBytes lets a burst at the end of a log come in one response, however many logs share the cache.
	minTailBytes = 64 << 10
	// inFlightHold is how long a read counts against the bytes in flight: a silent broker must not hold up the others.
	inFlightHold = time.Second
)

// read is one Fetch request to Kafka.
type read struct {
	task
	request        FetchRequest
	takes          int64        // see plan
	high, logStart int64        // as known when it began
	orders         []order.Rule // likewise

	// The lock of its logCache guards these.
	awaited bool           // by a fetch below the end of the log
	next    int64          // the offset after its response, once that has arrived; 0: not known
	wanted  map[int32]bool // the buckets for which it was begun or joined, but for those of idle
	idle    []idlePart     // parts at the end of the log

	// The outcome, which only the read's own goroutine uses.
	failure  int16          // Kafka's code; the task gets it when the read completes
	response *FetchResponse // without records; nil: the bounds are not known
	chunks   []*chunk
	sizes    sizes
}

func (r *read) want(bucket int32) {
	if r.wanted == nil {
		r.wanted = make(map[int32]bool)
	}
	r.wanted[bucket] = true
}

// wants reports whether a fetch or a search may be waiting for the records of a bucket.
func (r *read) wants(bucket int32) bool {
	for _, w := range r.idle {
		if w.bucket == bucket {
			return true
		}
	}
	return r.wanted[bucket]
}

// wake signals all fetches that wait for the read.
func (r *read) wake() {
	r.task.wake()
	for _, w := range r.idle {
		await.Signal(w.fetch.signal)
	}
	r.idle = nil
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
	r := l.read(offset, missing, arrived, now)
	r.want(bucket)
	return &r.task
}

// read returns the read from an offset on that is in flight or has just failed, or begins one for the missing offsets. OFFSET_OUT_OF_RANGE holds only for
// fetches that had arrived when it was sent, and only until the log has grown to the offset.
func (l *logCache) read(offset, missing int64, arrived, now time.Time) *read {
	if r := l.reads[offset]; r != nil && r.holds(now) &&
		(r.code != codeOutOfRange || !r.sent.Before(arrived) && (offset <= r.high || offset > l.bounds.high)) {
		return r
	}
	r := &read{request: FetchRequest{Log: l.key.Log, Offset: offset, Committed: l.key.Committed}, high: l.bounds.high, logStart: l.bounds.logStart}
	r.orders = l.orders
	r.request.MaxBytes, r.takes = l.plan(missing)
	if offset >= l.bounds.end {
		r.request.Wait, r.request.MaxBytes = tailWait, max(r.request.MaxBytes, min(minTailBytes, l.cache.cfg.ReadBytes))
	}
	l.start(&r.task, now, func(ctx context.Context) {
		l.run(ctx, r)
		l.complete(r)
	})
	l.reads[offset] = r
	return r
}

// run reads from Kafka and divides the records. The lock is not held.
func (l *logCache) run(ctx context.Context, r *read) {
	c, q := l.cache, &r.request
	if q.Wait == 0 { // responses lie on the heap until they are divided
		weight := min(r.takes, c.inFlightBytes())
		if c.inFlight.Acquire(ctx, weight) != nil {
			r.failure = codeUnknown
			return
		}
		release := sync.OnceFunc(func() { c.inFlight.Release(weight) })
		defer release()
		timer := time.AfterFunc(inFlightHold, release)
		defer timer.Stop()
	}
	resp := c.cfg.Source.Fetch(ctx, *q)
	c.read.Add(uint64(len(resp.Records)))
	r.failure = resp.Code
	switch {
	case resp.Code == codeOutOfRange: // the response does not say on which side
		if b := c.cfg.Watch.Bounds(ctx, q.Log, watch.Need{Since: time.Now(), Start: true, Stable: q.Committed}); b.Code != 0 {
			r.failure = b.Code
		} else if q.Offset < b.Start {
			r.failure = 0 // the fetch decides by the new log start
		}
	case resp.Code != 0:
	case len(resp.Records) > 0:
		l.received(r, resp.Next)
		l.divide(r, &resp)
		if r.chunks != nil {
			// A broker notes the bounds before it reads, so the records may reach beyond them. No segment may lie beyond the known end.
			next := r.chunks[len(r.chunks)-1].next
			resp.High = max(resp.High, next)
			if q.Committed {
				resp.LastStable = max(resp.LastStable, next)
			}
		}
	case q.Offset < resp.LastStable || q.Wait == 0:
		await.Sleep(ctx, failedFor) // offsets without a batch: the broker has not waited, and the fetch would read again at once
	}
	if resp.Code == 0 {
		resp.Records, resp.Aborted = nil, nil
		r.response = &resp
	}
}

// complete caches the outcome of a read, unless the log was reset after it was sent.
func (l *logCache) complete(r *read) {
	l.mu.Lock()
	defer l.mu.Unlock()
	offset := r.request.Offset
	before := l.bounds
	now := time.Now()
	l.events.Add(1)
	defer r.wake()
	current := l.reads[offset] == r
	if current {
		delete(l.reads, offset)
		current = l.noteRead(r, now)
		if r.failure != 0 {
			r.fail(r.failure)
			l.reads[offset] = r
		}
	}
	if !current || r.chunks == nil {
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
