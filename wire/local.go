package wire

import "github.com/twmb/franz-go/pkg/kmsg"

// Request is a request that is answered locally, decoded and inside the version table.
type Request struct {
	// Msg has its version set. Its strings and byte slices alias the request's frame, which belongs to this request alone and is never
	// reused, so they stay valid. Data that outlives the request (the state of a group) should still be copied, or a few bytes keep
	// the whole frame in memory.
	Msg      kmsg.Request
	Body     []byte // the bytes that Msg was decoded from; must not be modified
	ClientID string
	Host     string // the client's address in Kafka's form: "/127.0.0.1"
	Broker   int32  // the id of the broker whose port this is; -1 on the bootstrap port
	slot     *slot
}

// Local answers the requests that the daemon serves itself.
type Local interface {
	// Serve receives the requests of one connection in order, on the connection's reading goroutine. It calls req.Reply exactly once,
	// now or later, from any goroutine. OffsetCommit and plain heartbeats are pipelined: they do not wait for earlier responses.
	// Before any other request, all earlier ones have been answered.
	Serve(req *Request)
}

// Leaver is a per-connection Local that is notified when its client disconnects.
type Leaver interface {
	Local
	// Left is called once, after the last Serve, when the client has closed the connection, or at least its sending half. Responses
	// may still be outstanding, and the client may or may not read them.
	Left()
}

// slot holds a request's response until it is written. Its fields are guarded by the connection's lock.
type slot struct {
	conn  *Conn
	reply func(kmsg.Response) // set for a request without a connection
	resp  kmsg.Response
	done  bool

	unfinished bool // the reader has yet to apply Finish to resp
	arrived    bool // resp has arrived and awaits Finish
	abandoned  bool // the request was dropped, since its client has hung up
}

// NewRequest returns a request without a connection; reply receives its response.
func NewRequest(msg kmsg.Request, clientID, host string, broker int32, reply func(kmsg.Response)) *Request {
	return &Request{Msg: msg, ClientID: clientID, Host: host, Broker: broker, slot: &slot{reply: reply}}
}

// AwaitTurn waits until Local has answered the connection's earlier requests. Permit may then pass a request of its own to Local. After
// an error the connection is closed.
func (r *Request) AwaitTurn() error {
	c := r.slot.conn
	if err := c.up.Flush(); err != nil { // their responses may be queued behind the broker's
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.own > 0 && !c.closed {
		c.change.Wait()
	}
	if c.closed {
		return errClosing
	}
	c.served = true
	return nil
}

// Reply sends resp, which belongs to the connection from now on. A nil resp closes the connection, as Kafka does with a request that
// it cannot answer; earlier requests are answered first. A second call panics: the caller has lost track of its requests, and all
// later responses would be in doubt.
func (r *Request) Reply(resp kmsg.Response) {
	if c := r.slot.conn; c != nil {
		c.reply(r.slot, resp)
		return
	}
	if r.slot.done {
		panic("wire: a request was answered twice")
	}
	r.slot.done = true
	r.slot.reply(resp)
}
