package relay

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"
)

// ErrHere is the error of [Router.View] on the node that leads.
var ErrHere = errors.New("this node leads")

// viewRoom is what a view that is being made takes of a link's room.
const viewRoom = 1 << 20

// view is an operator's question on its way to the leader: a path with its query, as HTTP has it.
type view struct {
	sequence uint64
	target   string
	seen     chan seen // capacity 1
}

// seen is the answer to a view; status 0: the leader was lost.
type seen struct {
	status int
	body   []byte
}

// View has the leader answer what only it knows: target is a path with its query, status that of HTTP. It waits for a leader as
// long as a group request does.
func (r *Router) View(ctx context.Context, target string) (status int, body []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
	defer cancel()
	for {
		to, err := r.await(ctx)
		if err != nil {
			return 0, nil, err
		}
		if to.link == nil {
			return 0, nil, ErrHere
		}
		v := &view{target: target, seen: make(chan seen, 1)}
		if to.link.expect(v, &v.sequence) {
			to.link.send(v)
			select {
			case s := <-v.seen:
				if s.status != 0 {
					return s.status, s.body, nil
				}
			case <-ctx.Done():
				to.link.drop(&v.sequence)
				return 0, nil, ctx.Err()
			}
		}
		select { // the router is about to hear of the link's end
		case <-time.After(pause):
		case <-ctx.Done():
			return 0, nil, ctx.Err()
		}
	}
}

// await returns the way to the leader as soon as there is one.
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
			return nil, fmt.Errorf("no leader was found: %w", ctx.Err())
		}
	}
}

// appendTo implements frame.
func (v *view) appendTo(dst []byte) []byte {
	start := len(dst)
	dst = binary.BigEndian.AppendUint64(begin(dst, kindView), v.sequence)
	dst, _ = finish(append(dst, v.target...), start) // as short as HTTP lets it be
	return dst
}

const viewHead = 1 + 8

// settle implements waiter.
func (v *view) settle(o outcome, body []byte) error {
	switch {
	case o != outcomeAnswered:
		v.lose()
	case len(body) < 2:
		v.lose()
		return fmt.Errorf("%w: a view of %d bytes", errFrame, len(body))
	default:
		v.seen <- seen{int(binary.BigEndian.Uint16(body)), body[2:]}
	}
	return nil
}

// lose implements waiter.
func (v *view) lose() { v.seen <- seen{} }

// show answers a view on the leader.
func (l *leaderEnd) show(b []byte) error {
	if len(b) < viewHead {
		return fmt.Errorf("%w: a question of %d bytes", errFrame, len(b))
	}
	if err := l.room.Acquire(l.ctx, viewRoom); err != nil {
		return err
	}
	go func() {
		defer l.room.Release(viewRoom)
		status, body := l.follower.server.cfg.View(l.ctx, string(b[viewHead:]))
		l.send(&shown{binary.BigEndian.Uint64(b[1:]), seen{status, body}})
	}()
	return nil
}

// shown is the frame of an answered view.
type shown struct {
	sequence uint64
	seen
}

// appendTo implements frame.
func (s *shown) appendTo(dst []byte) []byte {
	return appendAnswer(dst, s.sequence, outcomeAnswered, func(dst []byte) []byte {
		return append(binary.BigEndian.AppendUint16(dst, uint16(s.status)), s.body...)
	})
}
