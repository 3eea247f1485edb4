package source

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// The pollers of a tail.
const (
	longPoll  = iota // has all cursors that existed when it was sent
	shortPoll        // has the others, until the next long poll takes them over
)

// How long a broker holds a poll without records. It responds to either as soon as there is one.
const (
	// longWait bounds how long the short poll has to stand in for the long one.
	longWait = 500 * time.Millisecond
	// shortWait bounds the delay of a new cursor that finds both polls in flight. A poll costs the broker time for each partition of the
	// session, so shortWaitEach is added for each.
	shortWait     = 5 * time.Millisecond
	shortWaitEach = 20 * time.Microsecond
)

// poller is one connection of a tail. The tail's mutex guards its fields.
type poller struct {
	kind     int
	wake     chan struct{} // capacity 1
	session  session
	inFlight []*partition // the partitions of the request in flight; empty: there is none

	request uint64 // the number of the last request
	sentAt  time.Time
	maxWait time.Duration
}

// wakePoller wakes the poller that can take new cursors now.
func (t *tail) wakePoller() {
	if len(t.pollers[longPoll].inFlight) == 0 {
		await.Signal(t.pollers[longPoll].wake)
	} else {
		await.Signal(t.pollers[shortPoll].wake)
	}
}

// run serves one poller until the source is closed.
func (t *tail) run(l *poller) {
	ctx := t.broker.source.ctx
	c := t.broker.newConn()
	defer c.close()
	expiry := time.AfterFunc(linger, func() { await.Signal(l.wake) })
	defer expiry.Stop()
	for ctx.Err() == nil {
		req, cursors := t.next(l)
		if req == nil {
			if cursors && l.kind == longPoll {
				expiry.Reset(linger)
			}
			c.idle(ctx, l.wake)
		} else if !t.complete(l, t.broker.fetch(c, req)) {
			await.Sleep(ctx, shortWait) // a broker that does not wait must not cause a busy loop
		}
	}
}

// next returns the next request of a poller, or nil if it has nothing to do, and whether the tail has any cursor.
func (t *tail) next(l *poller) (req *kmsg.FetchRequest, cursors bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	lingering := t.broker.source.unclaimed.Load() < maxUnclaimedBytes/2
	var awaited, unconfirmed bool
	for key, p := range t.partitions {
		t.expire(p, now)
		if len(p.cursors) == 0 && !p.entries[longPoll].present && !p.entries[shortPoll].present {
			delete(t.partitions, key)
			continue
		}
		cursors = cursors || len(p.cursors) > 0
		unconfirmed = unconfirmed || slices.ContainsFunc(p.cursors, func(c *cursor) bool { return c.latest == nil })
		c := p.choose(lingering)
		p.entries[l.kind].cursor = c
		if c != nil {
			l.inFlight, awaited = append(l.inFlight, p), awaited || len(c.waiters) > 0
		}
	}
	if len(l.inFlight) == 0 || l.kind == shortPoll && (!awaited || len(t.pollers[longPoll].inFlight) == 0) {
		for _, p := range l.inFlight {
			p.entries[l.kind].cursor = nil
		}
		l.inFlight = l.inFlight[:0]
		return nil, cursors
	}
	t.requests++
	l.request = t.requests
	l.sentAt = now
	l.maxWait = longWait
	// New cursors need bounds, and tend to come in crowds, which the next long poll should have.
	if l.kind == shortPoll || unconfirmed {
		l.maxWait = min(shortWait+time.Duration(len(l.inFlight))*shortWaitEach, longWait)
	}
	return t.buildRequest(l), cursors
}

// choose returns the cursor that a poller takes of a partition, which a request can name only once; nil: none. Cursors with callers
// come first, and take turns.
func (p *partition) choose(lingering bool) (best *cursor) {
	for _, c := range p.cursors {
		// The long poll takes a cursor over that the short one has in flight only if records are unlikely, since both would read them.
		if c.unclaimed || c.inFlight[longPoll] || c.inFlight[shortPoll] && !c.quiet || len(c.waiters) == 0 && !lingering {
			continue
		}
		awaited := len(c.waiters) > 0
		if best == nil || awaited && (len(best.waiters) == 0 || c.request < best.request) {
			best = c
		}
	}
	return best
}

// buildRequest returns the request for the cursors that next has chosen.
func (t *tail) buildRequest(l *poller) *kmsg.FetchRequest {
	req := newFetchRequest(t.committed)
	req.MaxWaitMillis = int32(l.maxWait.Milliseconds())
	full, left := l.session.begin(req), false
	for _, p := range t.partitions {
		e := &p.entries[l.kind]
		c := e.cursor
		if full {
			*e = sessionEntry{cursor: c}
		}
		e.update(req, p.Log, c)
		if c != nil {
			c.inFlight[l.kind], c.request = true, l.request
		}
		left = left || len(p.cursors) > 1
	}
	if left && l.kind == longPoll {
		await.Signal(t.pollers[shortPoll].wake)
	}
	return req
}

// complete applies a response, which is nil if the request failed. It returns false if the response came early and changed nothing.
func (t *tail) complete(l *poller, resp *kmsg.FetchResponse) (progress bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	progress = now.Sub(l.sentAt) >= l.maxWait/2
	lost, code := l.session.complete(resp), codeNotLeader
	if resp != nil {
		code = resp.ErrorCode
	}
	if code == 0 {
		progress = t.applyPartitions(l, resp, now) || progress
	}
	for _, p := range l.inFlight {
		e := &p.entries[l.kind]
		c := e.cursor
		if c == nil {
			continue
		}
		e.cursor, c.inFlight[l.kind] = nil, false
		switch {
		case c.removed || c.unclaimed || lost:
		case code != 0:
			t.end(p, c, &polled{FetchResponse: failure(code)})
		case e.latest != nil && e.latest.Epoch == c.epoch:
			progress = t.noRecords(p, c, e.latest) || progress
		case resp.ThrottleMillis == 0:
			l.session.broken = true // only a full response has bounds for this epoch
		}
	}
	clear(l.inFlight)
	l.inFlight = l.inFlight[:0]
	if l.kind == shortPoll && len(t.pollers[longPoll].inFlight) == 0 {
		await.Signal(t.pollers[longPoll].wake)
	}
	return progress
}

// applyPartitions notes the bounds in a response, and passes its records and errors on. It reports whether there were any.
func (t *tail) applyPartitions(l *poller, resp *kmsg.FetchResponse, now time.Time) (progress bool) {
	for i := range resp.Topics {
		topic := &resp.Topics[i]
		name := t.names.of(topic)
		for j := range topic.Partitions {
			p := t.partitions[topicPartition{name, topic.Partitions[j].Partition}]
			if p == nil || p.entries[l.kind].cursor == nil {
				continue
			}
			e := &p.entries[l.kind]
			c := e.cursor
			r := &polled{FetchResponse: responseOf(&topic.Partitions[j], c.epoch), request: l.request}
			r.Sent, r.Received = l.sentAt, now
			e.latest = nil
			if r.Code == 0 {
				e.latest = r.withoutRecords()
			}
			found := split.ExtentOf(r.Records)
			r.Next = found.Next
			if r.Code == 0 && found.LastSize == 0 {
				continue
			}
			progress = true
			e.cursor = nil
			c.inFlight[l.kind] = false
			switch {
			case c.removed || c.unclaimed: // the other poll was faster
			case r.Code != 0:
				t.end(p, c, r)
			default:
				t.deliver(p, c, r)
			}
		}
	}
	return progress
}

// noRecords applies a poll that has returned no batch for a cursor, given the session's latest bounds. It reports whether the cursor
// has ended.
func (t *tail) noRecords(p *partition, c *cursor, bounds *polled) bool {
	if c.offset < logEnd(&bounds.FetchResponse, t.committed) {
		t.end(p, c, nil) // the batch exceeds the partition's limit, or the response was full
		return true
	}
	c.quiet = true
	if c.latest == nil || c.latest.request < bounds.request {
		c.latest = bounds
	}
	for _, w := range slices.Backward(c.waiters) { // release deletes from the slice
		if w.overdue {
			c.release(w, c.latest)
		}
	}
	return false
}
