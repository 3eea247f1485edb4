package relay

import (
	"unsafe"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/wire"
)

// call is a request that a follower has forwarded, and then its response.
type call struct {
	link *leaderEnd
	forwarded
	size int64 // bytes of the link's budget, held until the response or, for a call that parks, until the coordinator has the call
	turn coordinator.Turn

	outcome outcome
	resp    kmsg.Response
}

// queue holds the calls of one client connection that have not reached the coordinator. It outlives the link, so calls over the
// next link keep their order.
type queue struct{ calls []*call }

// add queues a call. Each busy stream has its own goroutine, so a call that waits for Kafka delays only its own stream.
func (f *follower) add(c *call) {
	f.mu.Lock()
	defer f.mu.Unlock()
	c.reserve()
	if q := f.streams[c.stream]; q != nil {
		q.calls = append(q.calls, c)
		return
	}
	q := &queue{calls: []*call{c}}
	f.streams[c.stream] = q
	go f.drain(c.stream, q)
}

// reserver is a [Coordinator] that keeps the commits of a member in order across its connections.
type reserver interface {
	Reserve(group, memberID, clientID string) coordinator.Turn
}

var _ reserver = (*coordinator.Loop)(nil)

// reserve takes the turn of a commit, which may have to wait behind the earlier calls of its stream.
func (c *call) reserve() {
	to, ok := c.link.follower.server.cfg.Coordinator.(reserver)
	if !ok || c.key != int16(kmsg.OffsetCommit) {
		return
	}
	r := kbin.Reader{Src: c.body}
	text := r.UnsafeString
	if (&kmsg.OffsetCommitRequest{Version: c.version}).IsFlexible() {
		text = r.UnsafeCompactString
	}
	group, memberID := text(), ""
	if c.version > 0 {
		r.Int32() // the generation
		memberID = text()
	}
	c.turn = to.Reserve(group, memberID, alias(c.client))
}

func (f *follower) drain(stream uint64, q *queue) {
	for {
		f.mu.Lock()
		if len(q.calls) == 0 {
			delete(f.streams, stream)
			f.mu.Unlock()
			return
		}
		c := q.calls[0]
		q.calls[0] = nil
		q.calls = q.calls[1:]
		f.mu.Unlock()
		if c.link.ctx.Err() == nil {
			c.serve()
		} else {
			c.turn.End()
		}
	}
}

// dropStream drops the queued calls of a client that has disconnected.
func (f *follower) dropStream(stream uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if q := f.streams[stream]; q != nil {
		for _, c := range q.calls {
			c.link.budget.Release(c.size)
			c.turn.End()
		}
		q.calls = nil
	}
}

// parks reports whether the coordinator may hold the request until other members have sent theirs.
func (c *call) parks() bool { return parks(c.key) }

func (c *call) serve() {
	if c.parks() {
		defer c.link.budget.Release(c.size)
	}
	msg, err := wire.DecodeFine(c.key, c.version, c.body)
	if err != nil {
		c.link.follower.server.cfg.Logger.Warn("cannot decode a request that another node has forwarded",
			zap.Uint64("node", c.link.follower.id), zap.ByteString("client", c.client), zap.Error(err))
		c.turn.End()
		c.Reply(nil)
		return
	}
	c.link.follower.server.cfg.Coordinator.Serve(coordinator.Call{
		Msg: msg, ClientID: alias(c.client), Host: alias(c.host), Broker: c.broker, Term: c.link.follower.leaderTerm.term, Turn: c.turn, To: c,
	})
}

// alias returns the bytes of a frame as a string. They are never changed.
func alias(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// Reply implements coordinator.Replier.
func (c *call) Reply(resp kmsg.Response) {
	c.resp, c.outcome = resp, outcomeAnswered
	if resp == nil {
		c.outcome = outcomeClose
	}
	c.link.send(c)
}

// Decline implements coordinator.Decliner.
func (c *call) Decline(_ kmsg.Response, untouched bool) {
	c.outcome = outcomeUnknown
	if untouched {
		c.outcome = outcomeUntouched
	}
	c.link.send(c)
}

// appendTo implements frame.
func (c *call) appendTo(dst []byte) []byte {
	if !c.parks() {
		c.link.budget.Release(c.size)
	}
	if c.resp == nil {
		return appendResponse(dst, c.sequence, c.outcome, nil)
	}
	return appendResponse(dst, c.sequence, c.outcome, c.resp.AppendTo)
}
