package coordinator

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
)

// Output is what the core wants done, in this order: notices, proposals, asks, replies. Notices and proposals may share memory
// with requests, which is given back by their reply.
type Output struct {
	Notices   []event.Notice
	Proposals []Proposal
	Replies   []Reply
	Asks      []event.Ask // ask Kafka, and tell the answers with [Core.Listed]
	Confirm   bool        // start a proof of leadership, and tell its end with [Core.Confirmed]
}

// Proposal is one encoded record on its way to the log.
type Proposal struct {
	Ref      uint64
	from, to int
}

// Reply is one response on its way to a client.
type Reply struct {
	To   Replier
	Resp kmsg.Response
	Key  int16
	Code image.Code // for metrics
	Fate fate
	// Refused are the refused ranges of a commit, for metrics; nil: none.
	Refused [][]image.RefusedRange
}

// Take returns what has been collected since [Core.Reset].
func (c *Core) Take() *Output {
	if len(c.held) > 0 && !c.inProof {
		c.held, c.proving = c.proving[:0], c.held
		c.inProof = true
		c.out.Confirm = true
	}
	return &c.out
}

// Command returns the bytes of a proposal of the current output.
func (c *Core) Command(p Proposal) []byte { return c.arena[p.from:p.to] }

// maxArena is what a burst may leave behind as buffer.
const maxArena = 1 << 20

// Reset forgets the output, whose memory is used again.
func (c *Core) Reset() {
	clear(c.out.Notices)
	clear(c.out.Replies)
	c.out.Notices, c.out.Replies, c.out.Proposals = c.out.Notices[:0], c.out.Replies[:0], c.out.Proposals[:0]
	clear(c.out.Asks)
	c.out.Asks = c.out.Asks[:0]
	c.out.Confirm = false
	if cap(c.arena) > maxArena {
		c.arena = nil
	}
	c.arena = c.arena[:0]
}

// effects carries out what a step asked for. It does not call the machine, so that e stays valid.
func (c *Core) effects(now time.Time, e event.Effects) {
	c.out.Notices = append(c.out.Notices, e.Notices...)
	c.out.Asks = append(c.out.Asks, e.Asks...)
	for i := range e.Proposals {
		p := &e.Proposals[i]
		ref := c.pending.add(pending{token: p.Token, at: now, rec: hot(p.Record)})
		c.deadline.add(ref, now)
		from := len(c.arena)
		c.arena = image.AppendRecord(c.arena, p.Record)
		c.out.Proposals = append(c.out.Proposals, Proposal{Ref: ref, from: from, to: len(c.arena)})
	}
	for i := range e.Replies {
		id, res := uint64(e.Replies[i].Req), e.Replies[i].Result
		r, ok := c.waiting.take(id)
		if !ok {
			continue // answered already, when leadership ended
		}
		code := resultCode(res)
		resp := r.Answer(res)
		if commit, ok := res.(*event.CommitResult); ok {
			c.out.Replies = append(c.out.Replies, Reply{To: r.To, Resp: resp, Key: r.Key, Code: code, Fate: c.fateOf(r.Key, code), Refused: commit.Refused})
			continue
		}
		if (r.Read || endsMember(r.Key, code)) && c.leading {
			c.held = append(c.held, heldRead{req: r, resp: resp, code: code})
			continue
		}
		c.reply(r, resp, code, c.fateOf(r.Key, code))
	}
}

// hot keeps commits, which are frequent; other records are decoded again.
func hot(r image.Record) image.Record {
	switch r.(type) {
	case *image.OffsetCommit, *image.RangeCommit:
		return r
	}
	return nil
}

func (c *Core) reply(r *Request, resp kmsg.Response, code image.Code, f fate) {
	c.out.Replies = append(c.out.Replies, Reply{To: r.To, Resp: resp, Key: r.Key, Code: code, Fate: f})
}
