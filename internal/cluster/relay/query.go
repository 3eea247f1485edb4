package relay

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"
)

// ErrHere is the error of [Router.Query] on the leader, which serves the request itself.
var ErrHere = errors.New("this node leads")

// queryBudget is the part of a link's budget that a running query takes.
const queryBudget = 1 << 20

// queryTimeout exceeds the 10 s for which the leader's HTTP API may wait for a slow Kafka, and is below the 15 s of a command.
const queryTimeout = 13 * time.Second

// query is an HTTP request on its way to the leader.
type query struct {
	sequence uint64
	target   string
	result   chan queryResult // capacity 1
}

// gaveUpError wraps the error of a context, whose own text would tell an operator nothing.
type gaveUpError struct {
	text  string
	cause error
}

func (e gaveUpError) Error() string { return e.text }

func (e gaveUpError) Unwrap() error { return e.cause }

// queryResult is the response to a query; status 0: the leader was lost.
type queryResult struct {
	status int
	body   []byte
}

// Query forwards an HTTP request to the leader. target is the path and query string, and status is that of HTTP. It waits for a leader as
// long as a group request does, and [queryTimeout] in all.
func (r *Router) Query(ctx context.Context, target string) (status int, body []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	search, endSearch := context.WithTimeout(ctx, r.cfg.Timeout)
	defer endSearch()
	for {
		to, err := r.await(search)
		if err != nil {
			return 0, nil, err
		}
		if to.link == nil {
			return 0, nil, ErrHere
		}
		q := &query{target: target, result: make(chan queryResult, 1)}
		if to.link.expect(q, &q.sequence) {
			to.link.send(q)
			select {
			case s := <-q.result:
				if s.status != 0 {
					return s.status, s.body, nil
				}
			case <-ctx.Done():
				to.link.drop(&q.sequence)
				return 0, nil, gaveUpError{"the leader has not responded", ctx.Err()}
			}
		}
		select { // the router is about to notice the end of the link
		case <-time.After(retryDelay):
		case <-search.Done():
			return 0, nil, gaveUpError{"the leader was lost", search.Err()}
		}
	}
}

// await returns the route to the leader as soon as there is one.
func (r *Router) await(ctx context.Context) (*route, error) {
	for {
		r.mu.Lock()
		to, found := r.current.Load(), r.found
		r.mu.Unlock()
		if to != nil {
			return to, nil
		}
		select {
		case <-found:
		case <-ctx.Done():
			return nil, gaveUpError{"no leader was found", ctx.Err()}
		}
	}
}

// appendTo implements frame.
func (q *query) appendTo(dst []byte) []byte {
	start := len(dst)
	dst = binary.BigEndian.AppendUint64(begin(dst, kindQuery), q.sequence)
	dst, _ = finish(append(dst, q.target...), start) // the HTTP server bounds its length
	return dst
}

const queryHead = 1 + 8

// complete implements waiter.
func (q *query) complete(o outcome, body []byte) error {
	switch {
	case o != outcomeAnswered:
		q.lose()
	case len(body) < 2:
		q.lose()
		return fmt.Errorf("%w: a query response of %d bytes", errFrame, len(body))
	default:
		q.result <- queryResult{int(binary.BigEndian.Uint16(body)), body[2:]}
	}
	return nil
}

// lose implements waiter.
func (q *query) lose() { q.result <- queryResult{} }

// serveQuery serves a query on the leader.
func (l *leaderEnd) serveQuery(b []byte) error {
	if len(b) < queryHead {
		return fmt.Errorf("%w: a query of %d bytes", errFrame, len(b))
	}
	if err := l.budget.Acquire(l.ctx, queryBudget); err != nil {
		return err
	}
	go func() {
		defer l.budget.Release(queryBudget)
		status, body := l.follower.server.cfg.Query(l.ctx, string(b[queryHead:]))
		l.send(&queryResponse{binary.BigEndian.Uint64(b[1:]), queryResult{status, body}})
	}()
	return nil
}

// queryResponse is the response frame of a query.
type queryResponse struct {
	sequence uint64
	queryResult
}

// appendTo implements frame.
func (s *queryResponse) appendTo(dst []byte) []byte {
	return appendResponse(dst, s.sequence, outcomeAnswered, func(dst []byte) []byte {
		return append(binary.BigEndian.AppendUint16(dst, uint16(s.status)), s.body...)
	})
}
