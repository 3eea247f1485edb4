package admin

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
)

// A Place says which node serves an operation, and from when.
type Place int

// The places of an operation.
const (
	Receiver      Place = iota // the node that receives it, once its log is open
	EarlyReceiver              // that node, also before its log is open
	Leader                     // the leader, to which any node with an open log forwards it
)

// None is the request or response of an operation that has no fields there.
type None struct{}

// An Op declares an operation. Req and Resp are structs, whose JSON fields share one object with those of the transport: op, wait_ms and
// passed in a request, code and error in a response. Other releases rely on the name, the fields and the codes.
type Op[Req, Resp any] struct {
	Name  string
	Place Place
	// Bounded ends the handler's context early enough for its response to arrive before the caller gives up.
	Bounded bool
	// Codes has the errors that keep their identity on the way to the caller, by the code that stands for each.
	Codes map[string]error

	received func(*Server, Req) // called once, at the node that the caller has dialled; may be nil
}

// A Schema describes the messages of an operation.
type Schema struct {
	Request, Response reflect.Type
	Codes             map[string]error
}

// handler is a registered operation.
type handler struct {
	schema Schema
	typed  any // the function given to Handle
	// serve returns an error for a malformed body.
	serve func(ctx context.Context, head request, body []byte) (any, response, error)
}

// Handle registers the handler of the operation, before s serves. A response is sent along with an error too. After
// [raftstore.ErrNotLeader] a request for the leader is tried again.
func (op Op[Req, Resp]) Handle(s *Server, handle func(context.Context, Req) (Resp, error)) {
	serve := func(ctx context.Context, head request, body []byte) (any, response, error) {
		var req Req
		if err := decode(body, &req); err != nil {
			return nil, response{}, err
		}
		resp, r := op.serve(ctx, s, head, req)
		return resp, r, nil
	}
	s.handlers[op.Name] = handler{Schema{reflect.TypeFor[Req](), reflect.TypeFor[Resp](), op.Codes}, handle, serve}
}

// At sends a request to one node. A release that does not know the operation responds with [ErrRefused].
func (op Op[Req, Resp]) At(ctx context.Context, c *Client, req Req) (Resp, error) {
	var resp, none Resp
	r, err := c.roundTrip(ctx, request{Op: op.Name}, req, &resp)
	if err != nil {
		return none, err
	}
	return resp, r.err(op.Codes)
}

// AtLeader runs a request on the leader, and retries across elections until ctx ends. A single node calls the handler directly.
func (op Op[Req, Resp]) AtLeader(ctx context.Context, s *Server, req Req) (resp Resp, err error) {
	if s.Dial == nil {
		return op.call(ctx, s, req)
	}
	if s.store.Load() == nil {
		return resp, ErrStarting
	}
	resp, r := op.toLeader(ctx, s, req, false)
	return resp, r.err(op.Codes)
}

// AtAll starts a query for each of some nodes at once. results waits for them, and keeps the order of the nodes.
func AtAll[R any](clients []*Client, query func(*Client) R) (results func() []R) {
	all := make([]R, len(clients))
	var requests sync.WaitGroup
	for i, c := range clients {
		requests.Go(func() { all[i] = query(c) })
	}
	return func() []R {
		requests.Wait()
		return all
	}
}

func (op Op[Req, Resp]) call(ctx context.Context, s *Server, req Req) (Resp, error) {
	return s.handlers[op.Name].typed.(func(context.Context, Req) (Resp, error))(ctx, req)
}

func (op Op[Req, Resp]) serve(ctx context.Context, s *Server, head request, req Req) (resp Resp, r response) {
	if op.Place != EarlyReceiver && s.store.Load() == nil {
		return resp, s.starting()
	}
	if op.Bounded && head.WaitMs > 0 && !head.Forwarded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(head.WaitMs)*time.Millisecond)
		defer cancel()
	}
	if op.received != nil && !head.Forwarded {
		op.received(s, req)
	}
	if op.Place == Leader {
		return op.toLeader(ctx, s, req, head.Forwarded)
	}
	resp, err := op.call(ctx, s, req)
	return resp, outcome(err, op.Codes)
}

func (op Op[Req, Resp]) toLeader(ctx context.Context, s *Server, req Req, forwarded bool) (Resp, response) {
	for {
		resp, r := op.tryLeader(ctx, s, req, forwarded)
		if r.Code != CodeNoLeader || forwarded || !await.Sleep(ctx, retryPause) {
			return resp, r
		}
	}
}

func (op Op[Req, Resp]) tryLeader(ctx context.Context, s *Server, req Req, forwarded bool) (Resp, response) {
	var resp, none Resp
	leader, addrs := s.store.Load().Leader()
	switch {
	case leader == s.NodeID:
		resp, err := op.call(ctx, s, req)
		return resp, outcome(err, op.Codes)
	case forwarded:
		return none, response{CodeNoLeader, fmt.Sprintf("node %d does not lead any more", s.NodeID)}
	case leader == 0 || len(addrs) == 0:
		return none, response{CodeNoLeader, fmt.Sprintf("node %d knows no leader: no majority of the voters answers, or it is no member", s.NodeID)}
	}
	c := Client{Dial: s.Dial, Addr: addrs[0], others: addrs[1:], ID: leader}
	r, err := c.roundTrip(ctx, request{Op: op.Name, Forwarded: true}, req, &resp)
	if err != nil {
		reason := strings.ReplaceAll(err.Error(), "\n", "; ")
		return none, response{CodeNoLeader, fmt.Sprintf("the leader, node %d, cannot be reached: %s", leader, reason)}
	}
	return resp, r
}
