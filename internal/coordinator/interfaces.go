package coordinator

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator/resolver"
	"github.com/coordinatord/coordinatord/protocol"
	"github.com/coordinatord/coordinatord/raftstore"
)

// Log is the replicated log, as the loop needs it; its errors are those of [raftstore.Store].
type Log interface {
	// Propose queues one command and copies it. On an error neither Loop.Apply nor Loop.Failed will be called for ref.
	Propose(ref uint64, cmd []byte) error
	// Confirm calls done once this node has proved that it still leads; done may be called before Confirm returns.
	Confirm(done func(err error))
}

// Clock is the loop's only source of time.
type Clock = resolver.Clock

// Topic is what Kafka says of a topic.
type Topic = protocol.Topic

// Replier takes the answer of one request; wire.Request is one.
type Replier interface {
	// Reply is called exactly once, from any goroutine. The response belongs to the callee; nil closes the connection.
	Reply(resp kmsg.Response)
}

// Decliner is a [Replier] that can have its request served by another node.
type Decliner interface {
	Replier
	// Decline is called instead of Reply when this node does not lead, or no longer does. untouched says that the request has
	// had no effect and never will; otherwise nobody knows. resp is Kafka's retriable answer, for when nobody else can be asked.
	Decline(resp kmsg.Response, untouched bool)
}

// Call is one request of a client.
type Call struct {
	Msg      kmsg.Request // lives until To.Reply has been called
	ClientID string
	Host     string // "/127.0.0.1"
	Broker   int32  // the broker id of the port it came in on; -1: the bootstrap port
	Term     uint64 // the request may take effect in this term of leadership only; 0: in any
	To       Replier
}

// Batch is one committed entry of the log.
type Batch = raftstore.Batch
