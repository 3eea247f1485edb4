package source

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// This file waits for new records at the ends of all logs of one broker, over two connections. A broker serves the requests of a connection
// one after another, and a Fetch that it holds cannot be changed or cancelled. With one connection, a new partition would have to wait
// until the Fetch in flight returns. With one for each partition, the daemon would exhaust max.connections.per.ip (ADR 32).
//
// For example, a Fetch for orders-0 at offset 100 is sent at time 0, and the broker may hold it for 500 ms. That is the *long poll*. At 100
// ms a caller wants orders-1 at offset 70. Rather than wait for 400 ms, it goes into the *short poll* on the second connection, which the
// broker holds for 5 ms and which is repeated for as long as needed. A record at offset 70 thus arrives at once. When the long poll
// returns, the next one takes both partitions, and the short poll stops.
//
// A *cursor* is an offset of a partition at which records are awaited. Callers add cursors and wait at them (tail.go). A cursor *lingers*
// for a second after its last caller, so that a steady reader finds its next offset in the long poll already. Records that arrive meanwhile
// are kept as *unclaimed*. *Bounds* are the high watermark, last stable offset and log start offset of a response.
//
// Each of the two pollers repeats these steps in run:
//
//  1. next drops expired cursors, has choose pick at most one cursor of each partition, and sets the broker's wait.
//  2. buildRequest names the changes from the poller's fetch session (KIP-227, session.go), and marks the cursors as in flight.
//  3. The request is sent, and the poller waits for the response.
//  4. complete has applyPartitions hand records and errors to the callers. The other cursors of the request go to noRecords, which gives
//     them their bounds or sends their callers to the backlog (backlog.go).
//
// The invariants are:
//
//   - A request has at most one cursor of a partition, because a fetch session has one offset for each. Cursors with callers take turns, or
//     a reader at one offset could starve a reader at another.
//   - The short poll runs only beside a long poll, and only for a cursor with a caller. Otherwise an idle daemon would send the broker up
//     to 200 requests a second.
//   - A cursor can be in both polls at once, but only the first response with records or an error counts for it. The second would deliver
//     the same records again, or count them twice as unclaimed.
//   - A caller that gets neither records nor an error gets bounds that the broker has sent under the cursor's leader epoch. The cache takes
//     them as proof that this epoch is still the leader's. An incremental response omits unchanged partitions, so each session keeps its
//     last bounds.
//
// Each poller has one goroutine, which owns its connection. tail.mu guards the partitions, the cursors, and both pollers with their
// sessions. It is held in steps 1, 2 and 4, and never during a request. Results reach callers through buffered channels, so a poller never
// waits for a caller.

// The pollers of a tail.
const (
	longPoll  = iota // takes the cursors that are there when it is sent, one of each partition
	shortPoll        // takes the others, until the next long poll takes them over
)

// How long a broker may hold a poll that has no records. It responds to either poll as soon as there is a record.
const (
	// longWait is the wait of the long poll, and so bounds how long a new partition stays in the short poll.
	longWait = 500 * time.Millisecond
	// shortWait is the wait of the short poll, and so the delay of a new cursor that finds both polls in flight. Each partition of a poll
	// costs the broker time, so shortWaitEach is added for each, which makes large polls less frequent.
	shortWait     = 5 * time.Millisecond
	shortWaitEach = 20 * time.Microsecond
)

// poller is one connection of a tail. The tail's mutex guards its fields.
type poller struct {
	kind     int           // longPoll or shortPoll
	wake     chan struct{} // tells the idle poller to look for cursors; capacity 1
	session  session
	inFlight []*partition // the partitions of the request in flight; empty: there is none

	request uint64        // the number of its last request, counted over both pollers
	sentAt  time.Time     // when that request was built
	maxWait time.Duration // how long the broker may hold it
}

// wakePoller wakes the poller that should take a new cursor: the long one if it is idle, and otherwise the short one. The caller holds the
// lock.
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
			// Cursors that are not polled, such as those with unclaimed records, must still expire. Only a call of next sees to that, if no
			// caller comes.
			if cursors && l.kind == longPoll {
				expiry.Reset(linger)
			}
			c.idle(ctx, l.wake)
		} else if !t.complete(l, t.broker.fetch(c, req)) {
			// The request has failed at once, or the broker has not waited. Without a pause this would be a busy loop.
			await.Sleep(ctx, shortWait)
		}
	}
}

// next returns the next request of a poller, or nil if it has nothing to poll. cursors reports whether the tail has any cursor at all.
func (t *tail) next(l *poller) (req *kmsg.FetchRequest, cursors bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	// Cursors without a caller are polled only while there is ample space for the unclaimed records that they may bring.
	lingering := t.broker.source.unclaimed.Load() < maxUnclaimedBytes/2
	// awaited is set if a chosen cursor has a caller, and unconfirmed if any cursor has no bounds yet.
	var awaited, unconfirmed bool
	for key, p := range t.partitions {
		t.expire(p, now)
		// A partition is kept while either session has it, because a later request must tell the broker to forget it.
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
	// The short poll is not sent for lingering cursors alone, nor while the long poller is idle and can take the cursors itself.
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
	// The long poll is short too while any cursor lacks bounds. Its caller cannot return without them, even at its deadline. New cursors
	// also tend to come in crowds, and a short wait lets the next long poll take the rest of the crowd.
	if l.kind == shortPoll || unconfirmed {
		l.maxWait = min(shortWait+time.Duration(len(l.inFlight))*shortWaitEach, longWait)
	}
	return t.buildRequest(l), cursors
}

// choose returns the cursor of a partition that a poller should take, or nil. Cursors with callers come first, and of these the one that
// was polled longest ago. Cursors without a caller are considered only if lingering is set.
func (p *partition) choose(lingering bool) (best *cursor) {
	for _, c := range p.cursors {
		// A cursor with unclaimed records needs no poll, and one in the long poll needs no second. The long poll takes over a cursor that
		// is in the short poll only if an earlier poll has found it empty. Otherwise records are likely, and both would read them.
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
		// A full request replaces the session, so the broker must be told of the partition again, and will send its bounds again.
		if full {
			*e = sessionEntry{cursor: c}
		}
		e.update(req, p.Log, c)
		if c != nil {
			c.inFlight[l.kind], c.request = true, l.request
		}
		left = left || len(p.cursors) > 1
	}
	// A partition has further cursors, which this request cannot take. They must not wait until it returns.
	if left && l.kind == longPoll {
		await.Signal(t.pollers[shortPoll].wake)
	}
	return req
}

// complete applies the response to a poller's request; resp is nil if the request has failed. It returns false if the poll has ended in
// less than half of its wait, with no records or error for a partition and no caller sent to the backlog. run then pauses.
func (t *tail) complete(l *poller, resp *kmsg.FetchResponse) (progress bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	progress = now.Sub(l.sentAt) >= l.maxWait/2
	// A failed request counts as NOT_LEADER_OR_FOLLOWER, so that its callers refresh the metadata and try again.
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
			// applyPartitions has dealt with this cursor.
			continue
		}
		e.cursor, c.inFlight[l.kind] = nil, false
		switch {
		case c.removed || c.unclaimed || lost:
			// A cursor that was served or dropped meanwhile needs nothing. Nor is a lost session an error for the callers: their cursor
			// stays, and this poller's next request is a full one.
		case code != 0:
			t.end(p, c, &polled{FetchResponse: failure(code)})
		case e.latest != nil && e.latest.Epoch == c.epoch:
			// The partition had no records. The session's last bounds hold, since the broker would have reported a change.
			progress = t.noRecords(p, c, e.latest) || progress
		case resp.ThrottleMillis == 0:
			// The session has no bounds under this cursor's leader epoch, and an incremental response need not bring any, so the next
			// request is a full one. A throttled response is exempt, because a broker sends it empty in any case.
			l.session.broken = true
		}
	}
	clear(l.inFlight)
	l.inFlight = l.inFlight[:0]
	// The long poller may have gone idle because the short poll had all the cursors. It can take them now.
	if l.kind == shortPoll && len(t.pollers[longPoll].inFlight) == 0 {
		await.Signal(t.pollers[longPoll].wake)
	}
	return progress
}

// applyPartitions stores the bounds of a response in the session, and passes its records and errors on to the cursors. It reports whether
// there were any records or errors. Cursors that got neither stay in flight, for complete.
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
			// The partition has no whole batch: only its bounds have changed, or a size limit has cut off the first batch.
			if r.Code == 0 && found.LastSize == 0 {
				continue
			}
			progress = true
			e.cursor = nil
			c.inFlight[l.kind] = false
			switch {
			case c.removed || c.unclaimed:
				// The other poll has served this cursor first, or it was dropped while the request was in flight.
			case r.Code != 0:
				t.end(p, c, r)
			default:
				t.deliver(p, c, r)
			}
		}
	}
	return progress
}

// noRecords handles a cursor for which a poll has returned no whole batch. bounds is the session's latest response for the partition. It
// reports whether it has ended the cursor.
func (t *tail) noRecords(p *partition, c *cursor, bounds *polled) bool {
	if c.offset < logEnd(&bounds.FetchResponse, t.committed) {
		// The log has records here, but the batch exceeds the partition's limit, or the response was full. The next poll might fare no
		// better, so the callers read from the backlog.
		t.end(p, c, nil)
		return true
	}
	c.quiet = true
	// The two sessions have bounds of different ages. The cursor keeps those of the later request.
	if c.latest == nil || c.latest.request < bounds.request {
		c.latest = bounds
	}
	// Callers whose deadline has passed were waiting only for bounds. The loop runs backwards because release deletes from the slice.
	for _, w := range slices.Backward(c.waiters) {
		if w.overdue {
			c.release(w, c.latest)
		}
	}
	return false
}
