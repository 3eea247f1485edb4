package relay

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// stream is one connection of a client: a wire.Local that sends its requests to the leader, in their order.
type stream struct {
	router *Router
	id     uint64

	mu           sync.Mutex
	first, last  *request  // unanswered requests, oldest first
	next         *request  // the first request to send; nil: all are in flight
	sent         int       // requests in flight
	over         *route    // the route of the requests in flight
	lastSent     uint64    // the number of the last request that was sent
	count        uint64    // requests so far
	sending      bool      // a goroutine is in send
	stalledSince time.Time // since when a request has waited; zero: none does
	inputEnded   bool      // the client has closed its side, so no request may wait
	closed       bool
	timer        *time.Timer // expires the waiting requests
}

// Serve implements wire.Local.
func (s *stream) Serve(r *wire.Request) {
	q := &request{stream: s, client: r, since: time.Now(), waiting: true}
	if s.router.yielding.Load() && q.moves() {
		q.refuse()
		return
	}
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

// send sends the waiting requests, as far as their order allows. The lock is held, but not while a request is forwarded.
//
// All requests in flight use one route. A request is sent again only after all requests in flight have ended, which keeps the
// order.
func (s *stream) send() {
	if s.sending {
		return // the goroutine in send will get to it
	}
	s.sending = true
	for s.next != nil && !s.closed {
		to := s.router.route(s)
		if to == nil {
			break // the router calls resume when there is one
		}
		q := s.next
		if s.sent > 0 && (s.over != to || q.number < s.lastSent) {
			break // the last request in flight calls resume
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
			to.abandon(s, []*request{q}) // close did not find it there yet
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

// findNext advances next to a waiting request.
func (s *stream) findNext() {
	for s.next != nil && !s.next.waiting {
		s.next = s.next.after
	}
}

// resume sends the waiting requests.
func (s *stream) resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.send()
}

// expire refuses the requests that have waited for longer than the timeout.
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

// responded passes a response to the client.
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

// declined handles a request that a former leader has declined: it is queued again, or refused.
func (s *stream) declined(q *request, untouched bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sent--
	switch {
	case q.done || s.closed:
		s.remove(q)
	case (untouched || q.repeatable()) && !s.inputEnded && !s.router.yielding.Load():
		q.waiting, q.again = true, true
		if q.parks() {
			q.since = time.Now()
		}
		if s.next == nil || q.number < s.next.number {
			s.next = q
		}
		s.router.refusedBy(s.over)
		s.router.cfg.Metrics.again()
	default:
		s.remove(q)
		if q.commits() {
			s.overtaken(q)
		}
		s.router.cfg.Metrics.refused()
		q.refuse()
	}
	s.resumeIfIdle()
}

// overtaken refuses waiting commits that are older than by. by may have taken effect, and they would undo it.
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

// resumeIfIdle resumes sending once nothing is in flight. It uses a new goroutine, since the caller must not block.
func (s *stream) resumeIfIdle() {
	if s.sent == 0 && s.next != nil && !s.sending && !s.closed {
		go s.resume()
	}
}

// remove unlinks a request. The request keeps its successor, so a loop over the list can go on.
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

// Left implements wire.Leaver. Requests that wait for a leader are refused: the client may have committed further through
// another daemon, and a late commit would undo that.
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

// close abandons all requests: the client's connection has ended.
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

// yield refuses the requests that wait for a leader or for other members.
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
			q.done = true
			q.refuse()
		}
	}
}
