package relay

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/wire"
)

func parseTerm(b []byte) uint64 { return binary.BigEndian.Uint64(b) }

// waiter is a request or query that awaits the leader's response.
type waiter interface {
	// complete delivers the response. An error ends the link.
	complete(o outcome, body []byte) error
	// lose reports that the link has ended without a response.
	lose()
}

// followerEnd is a follower's end of the link to a leader.
type followerEnd struct {
	*pipe

	mu       sync.Mutex
	open     map[uint64]waiter // by sequence; nil: the link has ended
	sequence uint64
	resigned bool // the leader knows that its term is over
	retired  bool // there is a newer leader
}

// declineTime is how long a resigned leader may take to decline its open requests.
const declineTime = time.Second

// lossDelay is how long the open requests of a broken link stay unanswered. The leader has probably died, and its connections to
// clients close a little later than the link. A client that is refused sooner may send its lookup to the dead daemon, and librdkafka
// then waits up to a second before the next one.
const lossDelay = 100 * time.Millisecond

var errReplaced = errors.New("there is a newer leader")

// retire ends the link. A leader that has resigned gets time to report which requests had no effect; any other is cut off at
// once.
func (l *followerEnd) retire() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.retired = true
	if !l.resigned || len(l.open) == 0 {
		l.close(errReplaced)
		return
	}
	time.AfterFunc(declineTime, func() { l.close(errReplaced) })
}

func newFollowerEnd(c *peer.Conn) *followerEnd {
	return &followerEnd{pipe: newPipe(c.Conn), open: make(map[uint64]waiter)}
}

// forward sends a request to the leader.
func (l *followerEnd) forward(q *request) {
	q.written = false
	if !l.expect(q, &q.sequence) {
		q.Decline(nil, true)
		return
	}
	l.send(q)
}

// expect gives a waiter its sequence, unless the link has ended.
func (l *followerEnd) expect(w waiter, sequence *uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open == nil {
		return false
	}
	l.sequence++
	*sequence = l.sequence
	l.open[l.sequence] = w
	return true
}

// drop removes a waiter.
func (l *followerEnd) drop(sequence *uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.open, *sequence)
}

// abandon drops the requests of a client that has disconnected, and notifies the leader.
func (l *followerEnd) abandon(s *stream, inFlight []*request) {
	for _, q := range inFlight {
		l.drop(&q.sequence)
	}
	l.send(gone(s.id))
}

// serve runs the link to its end and returns the reason. It calls over as soon as the link accepts no more requests.
func (l *followerEnd) serve(over func()) error {
	if _, err := l.conn.Write([]byte{version, welcomeAccepted}); err != nil {
		l.close(err)
	}
	err := l.run(func(b []byte) error {
		switch b[0] {
		case kindResponse:
			return l.responded(b)
		case kindOver:
			l.mu.Lock()
			l.resigned = true
			l.mu.Unlock()
			over()
			return nil
		}
		return fmt.Errorf("%w: kind %d", errFrame, b[0])
	})
	over()
	l.mu.Lock()
	open, broken := l.open, !l.retired && !l.resigned
	l.open = nil
	l.mu.Unlock()
	if broken && len(open) > 0 {
		time.Sleep(lossDelay)
	}
	for _, w := range open {
		w.lose()
	}
	return err
}

func (l *followerEnd) responded(b []byte) error {
	sequence, o, body, err := parseResponse(b)
	if err != nil {
		return err
	}
	l.mu.Lock()
	w := l.open[sequence]
	delete(l.open, sequence)
	last := l.retired && len(l.open) == 0
	l.mu.Unlock()
	if last {
		defer l.close(errReplaced)
	}
	if w == nil {
		return nil // the request was abandoned
	}
	return w.complete(o, body)
}

// complete implements waiter.
func (q *request) complete(o outcome, body []byte) error {
	q.stream.router.cfg.Metrics.forwarded(o)
	switch o {
	case outcomeUntouched, outcomeUnknown:
		q.Decline(nil, o == outcomeUntouched)
	case outcomeClose:
		q.Reply(nil)
	case outcomeAnswered:
		resp, err := q.response(body)
		if err != nil {
			q.Reply(nil)
			return fmt.Errorf("cannot decode a response to %s: %w", kmsg.NameForKey(q.client.Msg.Key()), err)
		}
		q.Reply(resp)
	}
	return nil
}

// lose implements waiter.
func (q *request) lose() {
	q.stream.router.cfg.Metrics.forwarded(outcomeUnknown)
	q.Decline(nil, !q.written)
}

// response wraps the body of a response. A ListGroups response is decoded, because each port lists only its own groups.
func (q *request) response(body []byte) (kmsg.Response, error) {
	if list, ok := q.client.Msg.(*kmsg.ListGroupsRequest); ok {
		resp := list.ResponseKind()
		return resp, resp.ReadFrom(body)
	}
	q.encoded = wire.Encoded{Request: q.client.Msg, Body: body}
	return &q.encoded, nil
}
