package coordinator

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator/resolver"
	"github.com/coordinatord/coordinatord/protocol"
	"github.com/coordinatord/coordinatord/raftstore"
)

// Log is the part of the replicated log that the loop uses. It returns the errors of [raftstore.Store].
type Log interface {
	// Propose queues one command and copies it. On an error neither Loop.Apply nor Loop.Failed will be called for ref.
	Propose(ref uint64, cmd []byte) error
	// Confirm calls done once this node has verified that it is still the leader; done may be called before Confirm returns.
	Confirm(done func(err error))
}

// Clock is the loop's only source of time.
type Clock = resolver.Clock

// Topic is a topic's name, id and partition count.
type Topic = protocol.Topic

// Replier receives the response to one request. wire.Request implements it.
type Replier interface {
	// Reply is called exactly once, from any goroutine. The response belongs to the callee; nil closes the connection.
	Reply(resp kmsg.Response)
}

// Decliner is a [Replier] that can have its request served by another node.
type Decliner interface {
	Replier
	// Decline is called instead of Reply if this node is not the leader. untouched means that the request has had no effect and never
	// will; otherwise its effect is unknown. resp is a retriable error response, for use if no other node can serve the request.
	Decline(resp kmsg.Response, untouched bool)
}

// Call is one request of a client.
type Call struct {
	Msg      kmsg.Request // lives until To.Reply has been called
	ClientID string
	Host     string // "/127.0.0.1"
	Broker   int32  // the broker id of the port it came in on; -1: the bootstrap port
	Term     uint64 // the request may take effect in this term of leadership only; 0: in any
	Turn     Turn   // of a commit, from [Loop.Reserve]; zero: it takes its turn now
	To       Replier
}

// Batch is one committed entry of the log.
type Batch = raftstore.Batch
