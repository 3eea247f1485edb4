package wire

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/memory"
)

// Route says how a request is handled.
type Route uint8

const (
	// Forward streams the request to the broker without inspecting it.
	Forward Route = iota
	// Serve hands the request to Local.
	Serve
	// Look means "inspect": the whole request is read, and Upstream.Look decides how to handle it.
	Look
	// Peek is Look if the Upstream is a [Peeker] that inspects the request, and otherwise Forward. A request that is too large for the
	// read buffer (64 KiB) is forwarded.
	Peek
)

// Peeker is an [Upstream] that selects requests for Look by their content, at no cost in allocations or copies for the others.
type Peeker interface {
	// Inspects sees the body of a request with the route Peek. It must not keep or change body.
	Inspects(h Header, body []byte) bool
}

// Slot is a pending request: its entry in the connection's response queue. Upstream.Receive gets it back. It is unrelated to the slots
// of key ranges.
type Slot struct {
	Key, Version int16
	Corr         int32 // the correlation id
	Note         any   // Verdict.Note of an inspected request
}

// Verdict is the decision on an inspected request: at most one of Resp, Body, Parts, Leased and Pass is set. If none is, the request gets
// no response.
type Verdict struct {
	Resp  kmsg.Response // the response
	Body  []byte        // the encoded response, without its header; must not be modified
	Parts *Parts        // the encoded response, in pieces
	Pass  bool          // forward the request to the broker
	Note  any           // stored in the Slot of a forwarded request

	// Leased is the encoded response, held under [Config.Budget]. The connection closes it.
	Leased *memory.Outgoing

	// After delays Resp, as a broker does with a fetch that finds no records.
	After time.Duration
}

// Parts is an encoded response, without its header, whose pieces are written without being copied together.
type Parts struct {
	Pieces [][]byte // must not be modified until Done is called
	Done   func()   // called once, when the pieces were written or the connection has ended
}

func (p *Parts) size() (n int) {
	for _, piece := range p.Pieces {
		n += len(piece)
	}
	return n
}

// Permission is the result of authorizing a request for Local. The zero value permits the whole request.
type Permission struct {
	// Resp is the response if no part of the request remains for Local.
	Resp kmsg.Response
	// Finish turns Local's response into the client's. It is called like Permit, and may block too; nothing more is read from the
	// client until it has returned.
	Finish func(resp kmsg.Response) (kmsg.Response, error)
}

// Upstream is the broker behind one connection. Route, Look, Connect, Refusable, Refuse, Send, SendFrom and Flush are called by
// the goroutine that reads from the client, Receive and Review by the one that writes to it, Close by either.
//
// Every error closes the client's connection, after the responses to earlier requests, except an error of Connect for a request that
// is Refusable.
type Upstream interface {
	// Route decides on a request by its header. That has the client id if the API is of the class Passed, and not Produce.
	Route(h Header) (Route, error)
	// Look inspects a request's body, which it may keep or change in place, and decides on the request. It may block: nothing more is
	// read from the client meanwhile, as Kafka reads nothing from a connection whose request it works on.
	Look(h Header, body []byte) (Verdict, error)
	// Connect ensures that there is a connection to the broker; the bytes of the request follow through Send. answered is false if the
	// broker will not respond (acks=0).
	Connect(h Header, answered bool) error
	// Refusable reports whether Refuse may have a response to a request that could not be forwarded.
	Refusable(h Header) bool
	// Refuse answers a request that could not be forwarded, if Kafka has a retriable error for it.
	Refuse(h Header, body []byte) (Verdict, error)
	// Send takes bytes of requests in order; it does not keep p.
	Send(p []byte) error
	// SendFrom takes the n bytes of one request that are next in r, as [Writer.Stream] does.
	SendFrom(r *Reader, n int) error
	// Unsent is the number of bytes that Send has taken and that wait for Flush.
	Unsent() int
	// Flush sends the bytes that Send has buffered.
	Flush() error
	// Receive writes the broker's next response, which must be the one to s, to w.
	Receive(s Slot, w *Writer) error
	// Review sees a response of Local before it is sent, and may change it.
	Review(resp kmsg.Response)
	// Close ends a Receive or Send that waits and closes the connection to the broker, if there is one.
	Close()
}

// AuthorizingUpstream is an [Upstream] that also authorizes requests for Local. The goroutine that reads from the client calls Permit.
type AuthorizingUpstream interface {
	Upstream
	// Permit authorizes a request for Local, and may cut Msg and Body down to the permitted part. Like Look, it may wait.
	Permit(req *Request) (Permission, error)
}
