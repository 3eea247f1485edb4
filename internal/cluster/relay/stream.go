package relay

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// This file carries the group requests of one client connection to the Raft leader, and keeps their order when the leader changes. A Kafka
// client may pipeline requests, and relies on them taking effect in order. An election should also cost it no error where a request can
// safely be sent again. The two aims conflict, because a request that is sent again could fall behind a later one.
//
// For example, a consumer pipelines commits of the offsets 10, 20 and 30. The first two are in flight when the leader resigns, and the
// third finds no leader and waits. The old leader declines the first as *untouched*: it has had no effect and never will. So it is queued
// again, but is not sent yet, even if a new leader is known. What follows depends on the second commit:
//
//   - If it is untouched too, the new leader gets 10, 20 and 30, in that order, and the client notices only a delay.
//   - If its outcome is unknown, offset 20 may be stored, and sending 10 now would move the group back. So both get NOT_COORDINATOR, and
//     only 30 goes to the new leader.
//
// The stream keeps a list of its requests, each of which is either *waiting* or *in flight*. A *route* leads to the leader of one term,
// which may be this node. To *refuse* a request is to answer it with an error that the client retries. The steps are:
//
//  1. Serve numbers the request, and appends it to the list as waiting.
//  2. send forwards the waiting requests, oldest first. Without a route it stops, and the router calls resume once there is one.
//  3. If the leader answers, responded passes the response to the client.
//  4. If the leader declines the request, or the link to it ends, declined queues it again if it is untouched or harmless to repeat (see
//     request.repeatable). Otherwise it refuses the request.
//  5. expire refuses a request that has waited for --relay-timeout, 5 s by default.
//
// Left, close and yield end requests early: when the client stops sending, when its connection has ended, and when this daemon sends its
// clients to the others.
//
// The invariants are:
//
//   - All requests in flight use one route, and were sent in the order of their numbers. A change of route, or a request that is sent
//     again, waits until none is in flight. Otherwise two leaders, or one, could see the requests in the wrong order.
//   - A waiting commit is refused once a later commit may have taken effect (overtaken). Otherwise it would undo that commit.
//   - No request waits once the client has closed its side. The client may have committed further through another daemon, and a late commit
//     would undo that.
//   - A request is answered at most once, since package wire panics at a second response. If yield has answered one that is still in
//     flight, request.done makes the stream drop the leader's response.
//
// stream.mu guards the list, the counters and the state of the requests. The stream has no goroutine of its own. Its methods run on the
// connection's reader, the link's reader, the coordinator's loop, the timer, the callers of the router, and goroutines that are started for
// resume. At most one of them is in send, which releases the lock around each forward: that call may wait for Kafka, or call back into the
// stream. stream.mu is taken before Router.mu, never after it.

// stream is the group requests of one client connection. It implements wire.Local by sending them to the leader, in their order.
type stream struct {
	router *Router
	id     uint64 // identifies the connection to the leader

	mu           sync.Mutex
	first, last  *request    // the list of the requests that wait or are in flight, oldest first
	next         *request    // the oldest waiting request; nil: none waits
	sent         int         // how many requests are in flight
	over         *route      // the route of the requests in flight
	lastSent     uint64      // the number of the request that was sent most recently
	count        uint64      // how many requests have been numbered
	sending      bool        // a goroutine is in send
	stalledSince time.Time   // since when requests have been waiting, for the metrics; zero: none waits
	inputEnded   bool        // the client has closed its side, so no request may wait
	closed       bool        // the connection has ended, so nothing more is sent
	timer        *time.Timer // calls expire; nil: it is not set
}

// Serve implements wire.Local. It queues a request and sends it if it can.
func (s *stream) Serve(r *wire.Request) {
	q := &request{stream: s, client: r, since: time.Now(), waiting: true}
	// This daemon is stopping. A refused heartbeat, join or sync makes the member find another daemon, and loses nothing. Other requests,
	// such as its last commit, are still served.
	if s.router.yielding.Load() && q.moves() {
		q.refuse()
		return
	}
	// This daemon has had no leader for so long that the client should try another one at once.
	if s.router.refuses() {
		s.router.cfg.Metrics.refused()
		q.refuse()
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count++
	q.number = s.count
	q.before = s.last
	if q.before == nil {
		s.first = q
	} else {
		q.before.after = q
	}
	s.last = q
	if s.next == nil {
		s.next = q
	}
	s.send()
}

// send forwards the waiting requests as far as their order allows, and sets the timer for those that remain. The caller holds the lock.
// send releases it while a request is forwarded, so the stream may have changed when it returns.
func (s *stream) send() {
	if s.sending {
		return // the goroutine that is in send looks at next again after each request
	}
	s.sending = true
	for s.next != nil && !s.closed {
		to := s.router.route(s)
		if to == nil {
			break // there is no leader; the router calls resume when there is one
		}
		q := s.next
		// The requests in flight went to another leader, or q is being sent again and is older than one that was sent since. Either way q
		// must wait for their outcome. When the last of them ends, resumeIfIdle comes back here.
		if s.sent > 0 && (s.over != to || q.number < s.lastSent) {
			break
		}
		s.next = q.after
		s.findNext()
		q.waiting = false
		s.sent++
		s.over, s.lastSent = to, q.number
		if !s.stalledSince.IsZero() {
			s.router.cfg.Metrics.waited(min(time.Since(s.stalledSince), time.Since(q.since)))
		}
		s.mu.Unlock()
		to.forward(q)
		s.mu.Lock()
		if s.closed {
			// The connection has ended while the lock was released. close may have run before the link knew of q, so q is abandoned again.
			to.abandon(s, []*request{q})
		}
	}
	s.sending = false
	if s.next == nil || s.closed {
		s.stalledSince = time.Time{}
		return
	}
	if s.stalledSince.IsZero() {
		s.stalledSince = time.Now()
	}
	if s.timer == nil {
		s.timer = time.AfterFunc(time.Until(s.next.since.Add(s.router.cfg.Timeout)), s.expire)
	}
}

// findNext moves next past the requests that are in flight, to the first that waits. The caller holds the lock.
func (s *stream) findNext() {
	for s.next != nil && !s.next.waiting {
		s.next = s.next.after
	}
}

// resume is send for callers that do not hold the lock.
func (s *stream) resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.send()
}

// expire runs when the timer fires. It refuses the requests that have waited for the whole timeout. Its call of send sets the timer again
// if others still wait.
func (s *stream) expire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timer = nil
	due := time.Now().Add(-s.router.cfg.Timeout)
	for q := s.next; q != nil && !s.closed; q = q.after {
		if q.waiting && !q.since.After(due) {
			s.remove(q)
			s.router.cfg.Metrics.refused()
			q.refuse()
		}
	}
	s.findNext()
	s.send()
}

// responded ends a request that the leader has answered, and passes the response to the client unless yield has already answered it.
func (s *stream) responded(q *request, resp kmsg.Response) {
	s.mu.Lock()
	s.sent--
	done := q.done
	s.remove(q)
	if q.commits() {
		s.overtaken(q)
	}
	s.resumeIfIdle()
	s.mu.Unlock()
	if !done {
		q.client.Reply(resp)
	}
}

// declined handles a request in flight that got no response, because its node does not lead or the link has ended. untouched says that the
// request has had no effect and never will; otherwise its effect is unknown. The request is queued again if that is safe, and refused if
// not.
func (s *stream) declined(q *request, untouched bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sent--
	switch {
	case q.done || s.closed:
		// The client has its response already, or is gone.
		s.remove(q)
	case (untouched || q.repeatable()) && !s.inputEnded && !s.router.yielding.Load():
		// Sending it again is safe, the client is still there, and this daemon is not about to stop.
		q.waiting, q.again = true, true
		// A JoinGroup or SyncGroup may have been held by the old leader for minutes. That was no wait for a leader, so its timeout starts
		// again.
		if q.parks() {
			q.since = time.Now()
		}
		if s.next == nil || q.number < s.next.number {
			s.next = q
		}
		// The router pauses this route. Otherwise the request would go straight back to the node that has just declined it.
		s.router.refusedBy(s.over)
		s.router.cfg.Metrics.again()
	default:
		s.remove(q)
		// This commit may have been stored although the client gets an error, so older ones must not follow it.
		if q.commits() {
			s.overtaken(q)
		}
		s.router.cfg.Metrics.refused()
		q.refuse()
	}
	s.resumeIfIdle()
}

// overtaken refuses the waiting commits that are older than the commit by. That commit may have taken effect, and they would move the
// group's offsets back. The caller holds the lock.
func (s *stream) overtaken(by *request) {
	for q := s.next; q != nil && q.number < by.number; q = q.after {
		if q.waiting && q.commits() {
			s.remove(q)
			s.router.cfg.Metrics.refused()
			q.refuse()
		}
	}
	s.findNext()
}

// resumeIfIdle resumes sending if requests wait and none is in flight. It starts a goroutine for that, because send may block, and the
// caller may be the coordinator's loop or the link's reader. The caller holds the lock.
func (s *stream) resumeIfIdle() {
	if s.sent == 0 && s.next != nil && !s.sending && !s.closed {
		go s.resume()
	}
}

// remove takes a request out of the list. It leaves q.after as it is, so that a loop over the list can go on from a removed request. The
// caller holds the lock.
func (s *stream) remove(q *request) {
	if q.before != nil {
		q.before.after = q.after
	} else {
		s.first = q.after
	}
	if q.after != nil {
		q.after.before = q.before
	} else {
		s.last = q.before
	}
	q.waiting = false
	if s.next == q {
		s.next = q.after
		s.findNext()
	}
}

// Left implements wire.Leaver: the client has closed its side of the connection. The waiting requests are refused, because the client may
// commit further through another daemon, and a late commit would undo that. Requests in flight may still be answered.
func (s *stream) Left() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inputEnded = true
	for q := s.next; q != nil; q = q.after {
		if q.waiting {
			s.remove(q)
			s.router.cfg.Metrics.refused()
			q.refuse()
		}
	}
	s.findNext()
}

// close is called when the client's connection has ended. The waiting requests are never sent. If any are in flight to another node, the
// link forgets them, and tells the leader to drop those that it has not begun to serve.
func (s *stream) close() {
	s.mu.Lock()
	s.closed = true
	if s.timer != nil {
		s.timer.Stop()
	}
	var inFlight []*request
	for q := s.first; q != nil; q = q.after {
		if !q.waiting {
			inFlight = append(inFlight, q)
		}
	}
	over := s.over
	s.mu.Unlock()
	s.router.forget(s)
	if len(inFlight) > 0 {
		over.abandon(s, inFlight)
	}
}

// yield refuses the requests that could keep the client here for long: those that wait for a leader, and a JoinGroup or SyncGroup in
// flight, which waits for other members. The router calls it when this daemon is stopping or isolated.
func (s *stream) yield() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for q := s.first; q != nil && !s.closed; q = q.after {
		switch {
		case q.done:
		case q.waiting:
			s.remove(q)
			q.refuse()
		case q.parks():
			// The request stays in the list, and counts as in flight, until the leader answers or declines it.
			q.done = true
			q.refuse()
		}
	}
}
