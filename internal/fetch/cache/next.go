package cache

import (
	"context"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

const (
	// TrustedFor is how long after its last confirmation a cached log answers a search without a request. The caller can compare leader
	// epochs, but a log that was restored from a backup keeps its epoch; a broker needs longer than this to start on one.
	TrustedFor = 5 * time.Second

	codeTopicDenied = int16(29) // TOPIC_AUTHORIZATION_FAILED
)

// Effort says how far [Cache.Next] reads from Kafka. With the zero value it does not block, and does not affect eviction.
type Effort struct {
	// MayRead is called before each read, with a lock held. nil: only cached records are searched.
	MayRead func() bool
	// Until is the offset from which no read is begun; [NoEnd]: the end of the log at the time of the call.
	Until int64
}

// Next returns the next record of each cursor, as far as the effort and ctx allow; a later call goes on from there. Of a selector with a
// rule only the bucket counts. Deleted offsets are passed only if they are known to have had no selected record.
//
// The code is Kafka's. Unless it is 0, no result says anything.
func (c *Cache) Next(ctx context.Context, s fetch.Search, effort Effort) (next []fetch.NextRecord, code int16) {
	next = make([]fetch.NextRecord, len(s.Cursors))
	byRule := make(map[fetch.Rule][]openCursor, 1)
	for i, cursor := range s.Cursors {
		next[i] = fetch.Unknown(cursor.From)
		byRule[cursor.Rule] = append(byRule[cursor.Rule], openCursor{cursor, &next[i]})
	}
	for rule, cursors := range byRule {
		k := keyOf(fetch.Bucket{Log: s.Log, Rule: rule}, s.Committed, 0)
		k.lanes = k.indexed()
		if effort.MayRead == nil {
			for _, l := range c.variantsOf(k) {
				l.improve(cursors, s.Committed)
			}
			continue
		}
		r := reading{Effort: effort, log: c.log(k), open: cursors, began: time.Now()}
		if code = r.run(ctx); code != 0 {
			for i, cursor := range s.Cursors {
				next[i] = fetch.Unknown(cursor.From)
			}
			break
		}
	}
	return next, code
}

// openCursor is a cursor with the place of its result.
type openCursor struct {
	fetch.Cursor
	next *fetch.NextRecord
}

// variantsOf returns the cached logs that differ from a key only by their kind of reader.
func (c *Cache) variantsOf(k key) (logs []*logCache) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k.Committed = range []bool{false, true} {
		for _, k.lanes = range []bool{false, true} {
			for _, k.uncompressed = range c.variants {
				if l := c.logs[k]; l != nil {
					logs = append(logs, l)
				}
			}
		}
	}
	return logs
}

// improve replaces the results that this log has better ones for. The lock is not held.
func (l *logCache) improve(cursors []openCursor, committed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.followWatch()
	if l.bounds == nil || now.Sub(l.bounds.verified) > TrustedFor {
		return
	}
	for _, c := range cursors {
		if next, _ := l.next(c.Cursor, committed, now); next.Better(*c.next) {
			*c.next = next
		}
	}
}

// reading is a search that reads from Kafka.
type reading struct {
	Effort
	log    *logCache
	began  time.Time
	bounds *bounds      // of the log that all results are from; nil until the leader has confirmed one
	open   []openCursor // in the order of their turns; the last one has begun awaited
	// awaited is the last task of a cursor; nil: there was none yet.
	awaited *task
}

func (r *reading) run(ctx context.Context) (code int16) {
	for {
		signal := make(chan struct{}, 1)
		waits, code := r.step(signal)
		if !waits {
			return code
		}
		select {
		case <-signal:
		case <-ctx.Done():
			return 0
		}
	}
}

// step searches the cached records. With waits, it has begun a request, at whose end it is signalled.
func (r *reading) step(signal chan struct{}) (waits bool, code int16) {
	l := r.log
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.used = now
	if l.removed || r.bounds != nil && r.bounds != l.bounds {
		return false, codeNotLeader
	}
	if r.bounds == nil {
		for _, c := range r.open {
			l.indexBy(c.Order)
		}
		if !l.verified(now) || l.bounds.end < r.Until && l.bounds.requested.Before(r.began) {
			code = l.requestBounds(now).await(signal)
			return code == 0, code
		}
		r.bounds = l.bounds
		r.Until = min(r.Until, l.bounds.end)
	}
	for {
		if r.awaited != nil && r.awaited.code == codeTopicDenied {
			return false, codeTopicDenied
		}
		if r.awaited != nil && r.awaited.code != 0 { // a damaged batch stops only the cursors before it
			r.open[len(r.open)-1].next.Refused = r.awaited.refused
			r.open = r.open[:len(r.open)-1]
		}
		r.awaited = r.nextTask(now)
		if r.awaited == nil || r.awaited.await(signal) == 0 {
			return r.awaited != nil, 0
		}
	}
}

// nextTask advances the open cursors, and returns the task that one of them needs; nil at the end of the search. They take turns, so that
// the long search of a quiet cursor keeps no other from its one read.
func (r *reading) nextTask(now time.Time) *task {
	l := r.log
	r.open = slices.DeleteFunc(r.open, func(c openCursor) bool {
		return r.advance(c, now) == nil && (c.next.Found || c.next.Offset >= r.Until || c.next.Offset < l.bounds.logStart)
	})
	if len(r.open) == 0 {
		return nil
	}
	first := r.open[0]
	r.open = append(r.open[1:], first)
	if t := r.advance(first, now); t != nil || !r.MayRead() {
		return t
	}
	return l.load(first.Bucket, first.next.Offset, r.began, now)
}

// advance takes a cursor's result as far as the cached records go; see [logCache.next].
func (r *reading) advance(c openCursor, now time.Time) *task {
	next, t := r.log.next(fetch.Cursor{Selector: c.Selector, From: c.next.Offset}, r.log.key.Committed, now)
	*c.next = c.next.Then(next)
	return t
}
