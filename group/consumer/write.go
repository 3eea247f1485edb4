package consumer

import (
	"slices"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
)

// batch is the decisions that share one ConsumerUpdate, and the answers that wait for it.
type batch struct {
	changes int // 0: there is nothing to write
	members []*member
	removed []string
	left    bool // a member has left, and the group epoch does not stand for that yet
	answers []answer
}

type answer struct {
	req     event.ReqID
	request event.Event // decided anew if the record is stale
	result  event.Result
}

// touch lets the next record store a member.
func (g *Group) touch(mb *member) {
	g.next.changes++
	if !mb.unwritten {
		mb.unwritten = true
		g.next.members = append(g.next.members, mb)
	}
}

func (g *Group) takeNext() batch {
	b := g.next
	g.next = batch{}
	return b
}

// mustQueue tells whether a request has to wait undecided: for a conversion or deletion, or behind others that wait. Requests keep
// their order, or else the repeated join of a static member would be fenced by its first one.
func (g *Group) mustQueue() bool { return g.Busy && (g.flight == nil || len(g.Queue) > 0) }

// answer replies as soon as the state that the result shows is committed: that of one member, or of the whole group if about is nil.
func (g *Group) answer(about *member, req event.ReqID, request event.Event, result event.Result) {
	if g.inDoubt() {
		g.endDoubt()
		about = nil
	}
	switch a := (answer{req, request, result}); {
	case g.next.changes > 0 && (about == nil || about.unwritten):
		g.next.answers = append(g.next.answers, a)
		g.Parked++
	case g.flight != nil && (about == nil || about.inFlight):
		g.flight.answers = append(g.flight.answers, a)
		g.Parked++
	default:
		g.Reply(req, result)
	}
	g.Proceed()
}

// inDoubt tells whether a record that was reported as failed may still take effect, and so contradict an answer given now.
func (g *Group) inDoubt() bool { return g.sequence < g.failedSequence }

// endDoubt sees to a record of the same sequence as the failed one, even an empty one: only one of the two can take effect.
func (g *Group) endDoubt() {
	if g.inDoubt() && g.flight == nil {
		g.next.changes++
	}
}

// Proceed proposes one record for all that was decided since the last one.
func (g *Group) Proceed() {
	if g.Busy || g.next.changes == 0 {
		g.show()
		return
	}
	protocol := ""
	if len(g.next.removed) > 0 || g.next.left {
		protocol = g.downgradeTo()
	}
	if protocol == "" && g.next.left {
		g.advance("") // a join has called off the downgrade
	}
	g.show()
	b := g.takeNext()
	r := &image.ConsumerUpdate{
		Group: g.Name, Sequence: g.sequence + 1, Time: g.Wall, ConsumerEpochs: g.ConsumerEpochs, Protocol: g.assignor, Removed: b.removed,
	}
	if protocol != "" {
		r.End, r.Protocol, r.Rebalance = true, protocol, b.left || g.State != kind.StateStable ||
			slices.ContainsFunc(g.Members, func(mb *member) bool { return mb.Protocols[0].Name != protocol }) // as its join was answered
	}
	b.members = slices.DeleteFunc(b.members, func(mb *member) bool { return g.ByID[mb.ID] != mb })
	for _, mb := range b.members {
		mb.unwritten, mb.inFlight = false, true
		r.Members = append(r.Members, mb.now)
	}
	g.flight = &b
	g.ProposeAlone(r, &kind.Waiter{
		Landed:    func(o image.Outcome) { g.landed(r, o) },
		Failed:    func(code image.Code) { g.failed(r, code) },
		Abandoned: func(code image.Code) { g.refuse(b.answers, code) },
	})
}

func (g *Group) landed(r *image.ConsumerUpdate, o image.Outcome) {
	if o.Stale && !g.active { // the next kind has later requests already, which these must not undo
		g.refuse(g.rollBack(), image.CoordinatorNotAvailable)
		return
	}
	if o.Stale {
		for _, a := range g.rollBack() {
			g.Parked--
			g.Dispatch(a.request)
		}
		return
	}
	b := g.flight
	g.flight, g.sequence = nil, r.Sequence
	for i, mb := range b.members {
		mb.inFlight, mb.toldEpoch = false, r.Members[i].Epoch
	}
	for _, a := range b.answers {
		g.Parked--
		g.Reply(a.req, a.result)
	}
}

func (g *Group) failed(r *image.ConsumerUpdate, code image.Code) {
	g.refuse(g.rollBack(), code)
	if g.active {
		g.failedSequence = r.Sequence
		g.Timers.Arm(&g.retry, g.Now+kind.RetryDelay)
	}
}

// rollBack gives up the record in flight and all that was decided on top of it, and returns the answers that waited.
func (g *Group) rollBack() []answer {
	answers := slices.Concat(g.flight.answers, g.takeNext().answers)
	g.flight = nil
	if g.active {
		g.load(true)
	}
	return answers
}

func (g *Group) refuse(answers []answer, code image.Code) {
	for _, a := range answers {
		g.Parked--
		g.Fail(a.request, code)
	}
}
