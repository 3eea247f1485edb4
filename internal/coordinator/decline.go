package coordinator

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/protocol"
)

// outcome says whether a request was served, or declined because this node is not the leader.
type outcome uint8

const (
	outcomeServed    outcome = iota
	outcomeUntouched         // declined: the request has had no effect and never will
	outcomeUnknown           // declined: it may have had one, or may yet
)

// serves reports whether a request goes to the state machine. On a follower only requests that cannot be relayed do, and the machine
// responds as a coordinator that is still loading.
func (c *Core) serves(r *Request) bool {
	if c.leading {
		return r.Term == 0 || r.Term == c.term
	}
	_, canRelay := r.To.(Decliner)
	return !canRelay
}

// Failed reports that proposals of this node were not committed or, with maybe, that their outcome is unknown. In that case the record
// may still be applied, after the client has got a retriable error.
func (c *Core) Failed(now time.Time, refs []uint64, code image.Code, maybe bool) {
	c.declining = outcomeUntouched
	if maybe {
		c.declining = outcomeUnknown
	}
	for _, ref := range refs {
		c.fail(now, ref, code)
	}
	c.declining = outcomeServed
}

func (c *Core) fail(now time.Time, ref uint64, code image.Code) {
	if p, ok := c.pending.take(ref); ok {
		c.step(now, event.ProposalFailed{Token: p.token, Err: code})
	}
}

// outcomeOf returns the outcome of a request with a result code. Commits, OffsetDelete and LeaveGroup share the outcome of their one
// record. (A LeaveGroup has also removed its member from memory, but a retry is harmless.) Any other request that waited for a record
// has changed the state machine.
func (c *Core) outcomeOf(key int16, code image.Code) outcome {
	if c.declining == outcomeServed || code != image.NotCoordinator {
		return outcomeServed
	}
	switch kmsg.Key(key) { //nolint:exhaustive // everything else is the same.
	case kmsg.OffsetCommit, kmsg.TxnOffsetCommit, kmsg.OffsetDelete, kmsg.LeaveGroup:
		return c.declining
	}
	return outcomeUnknown
}

// failReads declines reads for which leadership will not be verified.
func (c *Core) failReads(reads *[]heldRead) {
	for _, h := range *reads {
		code := protocol.NotHere(h.req.Key)
		c.reply(h.req, h.req.Fail(code), code, outcomeUntouched)
	}
	clear(*reads)
	*reads = (*reads)[:0]
}
