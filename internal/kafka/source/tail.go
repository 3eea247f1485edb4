package source

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

const (
	// linger is how long a partition is polled, and its records are kept, after its last caller has returned. The next call then finds the
	// partition in the long poll already.
	linger = time.Second
	// maxUnclaimedBytes bounds the records of a source that wait for a caller. From half of it on, only partitions with a caller are polled.
	maxUnclaimedBytes = 16 << 20
	// joinWait is how long a backlog read waits for a poll that is in flight at its offset, to avoid reading the records twice.
	joinWait = 50 * time.Millisecond
)

// tail reads at the ends of one broker's logs, at one isolation level. This file has the callers' side, poll.go the broker's.
type tail struct {
	broker    *broker
	committed bool

	mu         sync.Mutex
	partitions map[topicPartition]*partition
	names      topicNames
	pollers    [2]poller
	requests   uint64 // sent so far
}

// partition is a log that has cursors or is in a session.
type partition struct {
	fetch.Log
	cursors []*cursor
	entries [2]sessionEntry // by poller
}

// cursor is an offset at which records are awaited. Callers at one offset share it.
type cursor struct {
	offset   int64
	epoch    int32
	maxBytes int32 // the byte limit of the latest caller
	limit    int32 // the byte limit in Fetch requests

	waiters   []*waiter
	expiresAt time.Time // while there is no waiter

	// latest is the newest response that has named the partition under this epoch; nil: none has. It has records only if unclaimed is set.
	latest    *polled
	unclaimed bool

	inFlight [2]bool // by poller
	request  uint64  // the last request that had the cursor
	quiet    bool    // a poll has returned without records
	removed  bool
}

// polled is a partition of a poll's response.
type polled struct {
	cache.FetchResponse
	request uint64
}

// forCall returns the response for a call that began when the given number of requests had been sent.
func (p *polled) forCall(requests uint64) cache.FetchResponse {
	r := p.FetchResponse
	if p.request > requests {
		r.Sent, r.Received = time.Time{}, time.Time{}
	}
	return r
}

func (p *polled) withoutRecords() *polled {
	bounds := *p
	bounds.Records = nil
	bounds.Next = 0
	bounds.Aborted = nil
	return &bounds
}

type waiter struct {
	done    chan *polled // capacity 1; nil: the records exist, but the poll did not return them
	overdue bool         // its deadline has passed before any response
}

func (t *tail) init(of *broker, committed bool) {
	t.broker, t.committed = of, committed
	t.partitions, t.names = map[topicPartition]*partition{}, topicNames{}
	for i := range t.pollers {
		t.pollers[i] = poller{kind: i, wake: make(chan struct{}, 1)}
	}
}

// read waits for records until the deadline. It returns false if the backlog has to read them.
func (t *tail) read(ctx context.Context, at *read) (cache.FetchResponse, bool) {
	t.mu.Lock()
	requests := t.requests
	p, c := t.cursorFor(at)
	if c == nil {
		t.mu.Unlock()
		return cache.FetchResponse{}, false
	}
	c.maxBytes, c.limit = at.maxBytes, t.broker.source.sizes.limit(at.Log, at.offset, at.maxBytes)
	if c.unclaimed {
		t.advance(p, c, c.latest)
		t.wakePoller()
		t.mu.Unlock()
		return c.latest.forCall(requests), true
	}
	w := &waiter{done: make(chan *polled, 1)}
	c.waiters = append(c.waiters, w)
	if !c.polling() {
		t.wakePoller()
	}
	t.mu.Unlock()
	if r := t.await(ctx, c, w, at.deadline); r != nil {
		return r.forCall(requests), true
	}
	return cache.FetchResponse{}, false
}

// cursorFor finds or adds the cursor of a read. A backlog read gets one only if that has its records, or is about to.
func (t *tail) cursorFor(at *read) (*partition, *cursor) {
	key := topicPartition{at.Topic, at.Partition}
	p := t.partitions[key]
	if p != nil && p.TopicID != at.TopicID {
		t.removePartition(p)
		p = nil
	}
	if p != nil {
		t.expire(p, time.Now())
		if c := p.cursorAt(at.offset, at.epoch); c != nil {
			if !at.deadline.IsZero() || c.unclaimed || c.polling() {
				return p, c
			}
			if len(c.waiters) == 0 {
				t.remove(p, c)
			}
		}
	}
	if at.deadline.IsZero() {
		return nil, nil
	}
	if p == nil {
		p = &partition{Log: at.Log}
		t.partitions[key], t.names[at.TopicID] = p, at.Topic
	}
	c := &cursor{offset: at.offset, epoch: at.epoch}
	p.cursors = append(p.cursors, c)
	return p, c
}

func (p *partition) cursorAt(offset int64, epoch int32) *cursor {
	for _, c := range p.cursors {
		if c.offset == offset && c.epoch == epoch {
			return c
		}
	}
	return nil
}

func (c *cursor) polling() bool { return c.inFlight[longPoll] || c.inFlight[shortPoll] }

// await returns the result of a waiter; nil: the backlog has to read the records.
func (t *tail) await(ctx context.Context, c *cursor, w *waiter, deadline time.Time) *polled {
	wait := time.Until(deadline)
	if deadline.IsZero() {
		wait = joinWait + t.broker.source.dir.ResponseTime(t.broker.id)
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		timedOut := false
		select {
		case r := <-w.done:
			return r
		case <-timer.C:
			timedOut = true
		case <-ctx.Done():
		case <-t.broker.source.ctx.Done():
		}
		t.mu.Lock()
		switch {
		case len(w.done) > 0:
		case !timedOut:
			c.release(w, &polled{FetchResponse: failure(codeNotLeader)})
		case deadline.IsZero():
			c.release(w, nil)
		case c.latest != nil:
			c.release(w, c.latest)
		default:
			w.overdue = true // a response without an error needs bounds
		}
		t.mu.Unlock()
	}
}

// release ends the wait of one caller. The cursor lingers.
func (c *cursor) release(w *waiter, r *polled) {
	w.done <- r
	c.waiters = slices.DeleteFunc(c.waiters, func(other *waiter) bool { return other == w })
	c.expiresAt = time.Now().Add(linger)
}

// deliver hands records to the callers of a cursor, or keeps them for the next one.
func (t *tail) deliver(p *partition, c *cursor, r *polled) {
	if len(c.waiters) > 0 {
		for _, w := range c.waiters[1:] {
			own := *r
			own.Records, own.Aborted = bytes.Clone(r.Records), slices.Clone(r.Aborted)
			w.done <- &own
		}
		first := c.waiters[0]
		c.waiters = nil
		t.advance(p, c, r)
		first.done <- r
		return
	}
	unclaimed := &t.broker.source.unclaimed
	if size := int64(len(r.Records)); unclaimed.Add(size) > maxUnclaimedBytes {
		unclaimed.Add(-size)
		t.remove(p, c)
		return
	}
	r.Records = bytes.Clone(r.Records) // frees the rest of the response
	c.latest, c.unclaimed = r, true
}

// advance replaces a cursor whose records were delivered with a cursor at the next offset, if that offset is the end of the log.
func (t *tail) advance(p *partition, c *cursor, r *polled) {
	t.remove(p, c)
	found, sizes := split.ExtentOf(r.Records), &t.broker.source.sizes
	sizes.note(p.Log, c.offset, found)
	if found.Next > c.offset && found.Next >= logEnd(&r.FetchResponse, t.committed) && p.cursorAt(found.Next, c.epoch) == nil {
		p.cursors = append(p.cursors, &cursor{
			offset: found.Next, epoch: c.epoch, maxBytes: c.maxBytes, limit: sizes.limit(p.Log, found.Next, c.maxBytes),
			expiresAt: time.Now().Add(linger), latest: r.withoutRecords(),
		})
	}
}

// end removes a cursor and gives its callers an error, or with nil sends them to the backlog.
func (t *tail) end(p *partition, c *cursor, r *polled) {
	for _, w := range c.waiters {
		w.done <- r
	}
	c.waiters = nil
	t.remove(p, c)
}

func (t *tail) remove(p *partition, c *cursor) {
	if c.unclaimed {
		t.broker.source.unclaimed.Add(-int64(len(c.latest.Records)))
	}
	c.removed = true
	p.cursors = slices.DeleteFunc(p.cursors, func(other *cursor) bool { return other == c })
}

// expire removes the cursors of a partition that have lingered for long enough.
func (t *tail) expire(p *partition, now time.Time) {
	for _, c := range slices.Backward(p.cursors) { // remove deletes from the slice
		if len(c.waiters) == 0 && !now.Before(c.expiresAt) && (c.unclaimed || !c.polling()) {
			t.remove(p, c)
		}
	}
}

// removePartition drops a partition whose topic was recreated. A session cannot hold two topics of one name, so both start over.
func (t *tail) removePartition(p *partition) {
	for len(p.cursors) > 0 {
		t.end(p, p.cursors[0], &polled{FetchResponse: failure(kerr.UnknownTopicID.Code)})
	}
	delete(t.partitions, topicPartition{p.Topic, p.Partition})
	t.pollers[longPoll].session.broken, t.pollers[shortPoll].session.broken = true, true
}
