package coordinator

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/protocol"
)

// fate says whether a request was answered, or declined because this node does not lead.
type fate uint8

const (
	fateAnswered  fate = iota
	fateUntouched      // declined: the request has had no effect and never will
	fateUnknown        // declined: it may have had one, or may yet
)

// serves reports whether a request goes to the machine. On a follower only requests that cannot be relayed do, and the machine
// answers as a loading coordinator.
func (c *Core) serves(r *Request) bool {
	if c.leading {
		return r.Term == 0 || r.Term == c.term
	}
	_, elsewhere := r.To.(Decliner)
	return !elsewhere
}

// Failed tells that own proposals were not committed, or, with maybe, that nobody knows. Then the record may yet be applied;
// the client has had a retriable error by then.
func (c *Core) Failed(now time.Time, refs []uint64, code image.Code, maybe bool) {
	c.losing = fateUntouched
	if maybe {
		c.losing = fateUnknown
	}
	for _, ref := range refs {
		c.fail(now, ref, code)
	}
	c.losing = fateAnswered
}

func (c *Core) fail(now time.Time, ref uint64, code image.Code) {
	if p, ok := c.pending.take(ref); ok {
		c.effects(now, c.m.Step(now, event.ProposalFailed{Token: p.token, Err: code}))
	}
}

// fateOf returns the fate of a request with a result code. Commits, OffsetDelete and LeaveGroup share the fate of their one
// record. (A LeaveGroup has also removed its member from memory, but a retry is harmless.) Any other request that waited for a
// record has changed the machine.
func (c *Core) fateOf(key int16, code image.Code) fate {
	if c.losing == fateAnswered || code != image.NotCoordinator {
		return fateAnswered
	}
	switch kmsg.Key(key) { //nolint:exhaustive // everything else is the same.
	case kmsg.OffsetCommit, kmsg.TxnOffsetCommit, kmsg.OffsetDelete, kmsg.LeaveGroup:
		return c.losing
	}
	return fateUnknown
}

// failReads declines reads that no proof of leadership will cover.
func (c *Core) failReads(reads *[]heldRead) {
	for _, h := range *reads {
		code := protocol.NotHere(h.req.Key)
		c.reply(h.req, h.req.Fail(code), code, fateUntouched)
	}
	clear(*reads)
	*reads = (*reads)[:0]
}
