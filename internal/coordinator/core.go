package coordinator

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator/resolver"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/protocol"
)

// Core is the synchronous part of the coordinator. It owns the group state machine, tracks waiting requests and proposals, turns the
// machine's effects into log commands and responses, and collects them in an [Output]. It has no goroutine, clock or lock; [Loop]
// drives it, and so can a simulation.
type Core struct {
	m          *group.Machine
	decoder    image.Decoder
	topics     *resolver.ImageTopics
	assigned   *assignedGroups
	known      knownGroups
	homes      knownHomes
	unheard    unheardGroups
	apps       published[scale.Apps]
	lanes      published[*lane.Tables]
	laneSource LaneSource      // may be nil
	staged     func(image.Txn) // is called for each TxnStage; may be nil

	leading   bool
	term      uint64  // the newest one in which this node has led
	index     uint64  // the log index of the last batch that was applied or loaded
	declining outcome // the outcome recorded for requests that the current step fails with NOT_COORDINATOR

	waiting         slab[*Request] // requests that wait for the state machine's result
	pending         slab[pending]  // proposals whose outcome is open
	deadline        deadlines      // the timeouts of the proposals
	held            []heldRead     // reads that wait for the next verification of leadership
	verifying       []heldRead     // reads that the verification in flight covers
	verifyingLeader bool           // a verification of leadership is in flight
	seenTopics      map[string]seenTopic

	out     Output
	arena   []byte // the commands of out.Proposals
	scratch []byte
}

// Request is one request inside the core.
type Request struct {
	protocol.Request
	Key           int16
	Term          uint64  // see [Call]
	To            Replier // receives the response
	Read          bool    // the response is held until leadership is verified
	ChangedTopics []Topic // topics of the request that are missing or outdated in the image
}

type pending struct {
	token      event.Token
	proposedAt time.Time
	rec        image.Record // kept only for commits, to avoid decoding them; see applyOne
}

// seenTopic is a topic that was reported to the machine. Repeats are dropped for seenPause, so that a burst of commits proposes
// the topic once.
type seenTopic struct {
	topic Topic
	until time.Time
}

const seenPause = 5 * time.Second

type heldRead struct {
	req  *Request
	resp kmsg.Response
	code image.Code
}

// NewCore returns a core with an empty machine that does not lead.
func NewCore(cfg group.Config) *Core {
	c := &Core{m: group.New(cfg), topics: resolver.NewImageTopics(), assigned: newAssignedGroups(), seenTopics: make(map[string]seenTopic)}
	c.lanes.publish(nil)
	c.apps.publish(nil)
	return c
}

// Serve takes a client's request.
func (c *Core) Serve(now time.Time, r *Request) {
	for _, t := range r.ChangedTopics {
		c.ReportTopic(now, t)
	}
	if !c.serves(r) {
		code := protocol.NotHere(r.Key)
		c.reply(r, r.Fail(code), code, outcomeUntouched)
		return
	}
	id := c.waiting.add(r)
	ev := r.Event(event.ReqID(id))
	if ev == nil {
		c.waiting.take(id)
		c.reply(r, r.Answer(nil), image.None, outcomeServed)
		return
	}
	c.addLogEnds(ev)
	c.step(now, ev)
}

// ReportTopic reports a topic to the state machine.
func (c *Core) ReportTopic(now time.Time, t Topic) {
	if s := c.seenTopics[t.Name]; !c.leading || s.topic == t && now.Before(s.until) {
		return
	}
	c.seenTopics[t.Name] = seenTopic{t, now.Add(seenPause)}
	c.step(now, event.TopicSeen{Name: t.Name, ID: t.ID, Partitions: t.Partitions})
}

// Gone reports a deleted topic to the state machine.
func (c *Core) Gone(now time.Time, t Topic) {
	delete(c.seenTopics, t.Name)
	c.step(now, event.TopicGone{Name: t.Name, ID: t.ID})
}

// Listed takes the responses to [Output.OffsetRequests], for one or more groups, in any order.
func (c *Core) Listed(now time.Time, responses []event.ListedOffset) {
	var order []string
	byGroup := make(map[string][]event.ListedOffset)
	for _, a := range responses {
		if byGroup[a.Group] == nil {
			order = append(order, a.Group)
		}
		byGroup[a.Group] = append(byGroup[a.Group], a)
	}
	for _, name := range order {
		c.step(now, event.OffsetsListed{Group: name, Answers: byGroup[name]})
	}
}

// Tick handles the deadlines that have passed.
func (c *Core) Tick(now time.Time) {
	for {
		ref, ok := c.deadline.due(now, &c.pending)
		if !ok {
			break
		}
		c.fail(now, ref, image.CoordinatorNotAvailable)
	}
	if at, ok := c.m.NextDeadline(); ok && !at.After(now) {
		c.step(now, event.Tick{})
	}
}

// NextDeadline returns when Tick is next due.
func (c *Core) NextDeadline() (time.Time, bool) {
	a, okA := c.m.NextDeadline()
	b, okB := c.deadline.next(&c.pending)
	if !okA || okB && b.Before(a) {
		return b, okB
	}
	return a, true
}

// Lead begins leadership in a term.
func (c *Core) Lead(now time.Time, term uint64) {
	if c.leading {
		c.Resign(now) // a new term: the proposals of the old one are abandoned
	}
	c.leading, c.term = true, term
	c.unheard.reset(c.m.Image())
	clear(c.seenTopics)
	c.effects(now, c.m.Lead(now))
}

// Resign ends leadership, and fails all waiting requests.
func (c *Core) Resign(now time.Time) {
	c.leading = false
	clear(c.seenTopics)
	c.declining = outcomeUnknown
	c.effects(now, c.m.Resign())
	c.declining = outcomeServed
	c.pending.all(func(ref uint64) { c.pending.take(ref) })
	c.deadline = deadlines{timeout: c.deadline.timeout}
	c.waiting.all(func(id uint64) {
		r, _ := c.waiting.take(id)
		c.reply(r, r.Fail(image.NotCoordinator), image.NotCoordinator, outcomeUnknown)
	})
	c.failReads(&c.held)
	c.failReads(&c.verifying)
}

// Confirmed takes the result of the verification that [Output.Confirm] requested.
func (c *Core) Confirmed(err error) {
	c.verifyingLeader = false
	if err != nil {
		c.failReads(&c.verifying)
		return
	}
	for _, h := range c.verifying {
		c.reply(h.req, h.resp, h.code, outcomeServed)
	}
	clear(c.verifying)
	c.verifying = c.verifying[:0]
}
