package cache

import "time"

// A response puts a reader at the end of a log only by a log end offset that was requested after its fetch arrived. This file keeps that
// rule cheap: for idle readers, and beside a slow broker.

const (
	// quietAfter is how long a log must not have grown for its readers to count as idle.
	quietAfter = 2 * time.Second
	// maxRest is the age of bounds up to which an idle reader waits at their end. An older end may have moved to tiered storage, where a
	// poll's short wait would interrupt the broker's read.
	maxRest = 15 * time.Second
	// maxUnanswered bounds the readers of a log whose arrival is carried over.
	maxUnanswered = 4096
)

// allQuiet reports whether no log of a fetch has grown lately.
func (f *Fetch) allQuiet() bool {
	var last *logCache
	for i := range f.Parts {
		if p := &f.Parts[i]; p.reads() && p.log != last {
			last = p.log
			if b := f.cache.cfg.Watch.Last(p.Bucket.Log); b.Code != 0 || f.arrived.Sub(b.Grown) < quietAfter {
				return false
			}
		}
	}
	return true
}

// rests reports whether a part of a fetch of quiet logs would get nothing but bounds. It needs no request before its response is due, and
// by then that of another reader has usually done.
func (l *logCache) rests(f *Fetch, p *Part) bool {
	if !f.quiet {
		return false
	}
	l.followWatch()
	if l.bounds == nil || f.arrived.Sub(l.bounds.verified) >= maxRest || l.bounds.refuses(p) != 0 {
		return false
	}
	at := position{p.Offset, -1}
	if f.Marker == NoMarker && !p.Filtered() {
		at = l.skipEmptyOf(p, at)
	}
	return at.offset == l.bounds.end
}

// rest is the state of a resting part at its last take. A fetch of many idle partitions is woken by each of them, and must not take all
// of them again each time.
type rest struct {
	tail   *read // with which the part waits for a record; nil: it does not rest
	at     position
	events uint64 // of its log
}

// stillRests reports whether the last result of a part holds. That has neither records nor a marker.
func (f *Fetch) stillRests(p *Part) bool {
	return p.rest.tail != nil && p.Code == 0 && (f.waiting || !p.postponed) && p.rest.events == p.log.events.Load()
}

// awaitEnd empties a result that has reached an end which is too old, and has the end requested. Not even the records stay: an application
// that compares the last one with the high watermark would stop there.
func (l *logCache) awaitEnd(f *Fetch, p *Part, resting bool, now time.Time) {
	omit := p.Optional && p.Size == 0 && p.reached.offset <= l.bounds.high
	l.rewind(f.readerOf(p), p)
	p.unpinLocked()
	p.clear()
	switch {
	case omit:
		p.Omit = true
	case resting && f.waiting:
		p.postponed = true
	default:
		p.Code = p.verify(l.requestEnd(f, p.since, now), f.signal)
	}
}

// readerAt is a reader's fetch of one offset.
type readerAt struct {
	reader uint64
	bucket int32
	offset int64
}

// arrival returns when a reader began to wait for a part. A fetch that repeats an unanswered one counts as that one, or a reader whose
// fetches end sooner than the broker responds would never reach the end.
func (l *logCache) arrival(f *Fetch, p *Part) time.Time {
	at := readerAt{f.readerOf(p), p.Bucket.Index, p.Offset}
	since, carried := l.unanswered[at]
	delete(l.unanswered, at)
	if carried && f.arrived.Sub(since) < l.patience(verifyWait) {
		return since
	}
	return f.arrived
}

// carryOver remembers the arrival of the parts for whose bounds a response has waited in vain.
func (f *Fetch) carryOver() {
	for i := range f.Parts {
		p := &f.Parts[i]
		if p.verifying.IsZero() {
			continue
		}
		l := p.log
		l.mu.Lock()
		if l.unanswered == nil || len(l.unanswered) >= maxUnanswered {
			l.unanswered = make(map[readerAt]time.Time)
		}
		l.unanswered[readerAt{f.readerOf(p), p.Bucket.Index, p.Offset}] = p.since
		l.mu.Unlock()
	}
}
