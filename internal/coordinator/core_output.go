package coordinator

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Output is the work that the core requests, to be done in this order: notices, proposals, offset requests, replies. Notices and
// proposals may share memory with client requests, which is released by their reply.
type Output struct {
	Notices        []event.Notice
	Proposals      []Proposal
	Replies        []Reply
	OffsetRequests []event.Ask       // send to Kafka, and pass the responses to [Core.Listed]
	LaneLookups    event.LaneLookups // fill in the results, and pass them to [Core.LanesLookedUp]
	Confirm        bool              // verify leadership, and pass the result to [Core.Confirmed]
}

func (o *Output) empty() bool {
	return len(o.Notices)+len(o.Proposals)+len(o.Replies)+len(o.OffsetRequests) == 0 && o.LaneLookups.Empty() && !o.Confirm
}

// Proposal is one encoded record on its way to the log.
type Proposal struct {
	Ref      uint64 // identifies the proposal when its outcome is reported
	from, to int
}

// Reply is one response on its way to a client.
type Reply struct {
	To      Replier
	Resp    kmsg.Response
	Key     int16
	Code    image.Code // for metrics
	Outcome outcome
	// Refused are the refused ranges of a commit, for metrics; nil: none.
	Refused [][]image.RefusedRange
}

// Take returns the output collected since [Core.Reset].
func (c *Core) Take() *Output {
	if len(c.held) > 0 && !c.verifyingLeader {
		c.held, c.verifying = c.verifying[:0], c.held
		c.verifyingLeader = true
		c.out.Confirm = true
	}
	return &c.out
}

// Command returns the bytes of a proposal of the current output.
func (c *Core) Command(p Proposal) []byte { return c.arena[p.from:p.to] }

// maxArena is the largest buffer that is kept after a burst.
const maxArena = 1 << 20

// Reset clears the output, whose memory is reused.
func (c *Core) Reset() {
	clear(c.out.Notices)
	clear(c.out.Replies)
	c.out.Notices = c.out.Notices[:0]
	c.out.Replies = c.out.Replies[:0]
	c.out.Proposals = c.out.Proposals[:0]
	clear(c.out.OffsetRequests)
	c.out.OffsetRequests = c.out.OffsetRequests[:0]
	c.out.LaneLookups, c.out.Confirm = event.LaneLookups{}, false
	if cap(c.arena) > maxArena {
		c.arena = nil
	}
	c.arena = c.arena[:0]
}

// step is the only way from an event to the machine. Any step may propose a record, and a group whose proposal was dropped would stay busy
// until the next election. The result is for the caller of [event.ListBacklogs], which takes the backlogs and inspections itself.
func (c *Core) step(now time.Time, ev event.Event) event.LaneLookups {
	e := c.m.Step(now, ev)
	c.effects(now, e)
	return e.Lanes
}

// effects adds the effects of a step to the output. It does not call the state machine, so that e stays valid.
func (c *Core) effects(now time.Time, e event.Effects) {
	c.out.Notices = append(c.out.Notices, e.Notices...)
	c.out.OffsetRequests = append(c.out.OffsetRequests, e.Asks...)
	if to := &c.out.LaneLookups; !e.Lanes.Empty() {
		to.Surveys = append(to.Surveys, e.Lanes.Surveys...)
		to.BacklogsDue = to.BacklogsDue || e.Lanes.BacklogsDue
	}
	for i := range e.Proposals {
		p := &e.Proposals[i]
		ref := c.pending.add(pending{token: p.Token, proposedAt: now, rec: hot(p.Record)})
		c.deadline.add(ref, now)
		from := len(c.arena)
		c.arena = image.AppendRecord(c.arena, p.Record)
		c.out.Proposals = append(c.out.Proposals, Proposal{Ref: ref, from: from, to: len(c.arena)})
	}
	for i := range e.Replies {
		id, res := uint64(e.Replies[i].Req), e.Replies[i].Result
		r, ok := c.waiting.take(id)
		if !ok {
			continue // failed already, when leadership ended
		}
		code := resultCode(res)
		resp := r.Answer(res)
		if commit, ok := res.(*event.CommitResult); ok {
			c.out.Replies = append(c.out.Replies, Reply{To: r.To, Resp: resp, Key: r.Key, Code: code, Outcome: c.outcomeOf(r.Key, code), Refused: commit.Refused})
			continue
		}
		if (r.Read || endsMember(r.Key, code)) && c.leading {
			c.held = append(c.held, heldRead{req: r, resp: resp, code: code})
			continue
		}
		c.reply(r, resp, code, c.outcomeOf(r.Key, code))
	}
}

// hot returns the record if it is a commit, which is frequent, and else nil. Other records are decoded again.
func hot(r image.Record) image.Record {
	switch r.(type) {
	case *image.OffsetCommit, *image.RangeCommit:
		return r
	}
	return nil
}

func (c *Core) reply(r *Request, resp kmsg.Response, code image.Code, f outcome) {
	c.out.Replies = append(c.out.Replies, Reply{To: r.To, Resp: resp, Key: r.Key, Code: code, Outcome: f})
}
