package consumer

import (
	"slices"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
)

// batch holds the decisions that share one ConsumerUpdate, and the responses that wait for it.
type batch struct {
	changes    int // 0: there is nothing to write
	members    []*member
	removed    []string
	memberLeft bool // a member has left, and the group epoch has not been raised for that yet
	responses  []response
}

type response struct {
	req     event.ReqID
	request event.Event // decided again if the record is stale
	result  event.Result
}

// markDirty includes a member in the next record.
func (g *Group) markDirty(mb *member) {
	g.next.changes++
	if !mb.dirty {
		mb.dirty = true
		g.next.members = append(g.next.members, mb)
	}
}

func (g *Group) takeNext() batch {
	b := g.next
	g.next = batch{}
	return b
}

// mustQueue reports whether a request must be queued: for a conversion or deletion, or behind queued requests. Requests keep their order,
// or else the repeated join of a static member would be fenced by its first one.
func (g *Group) mustQueue() bool { return g.Busy && (g.proposed == nil || len(g.Queue) > 0) }

// respond sends a response once the state that it shows is committed: that of the member about, or of the whole group if about is nil.
func (g *Group) respond(about *member, req event.ReqID, request event.Event, result event.Result) {
	if g.outcomeUnknown() {
		g.resolveOutcome()
		about = nil
	}
	switch a := (response{req, request, result}); {
	case g.next.changes > 0 && (about == nil || about.dirty):
		g.next.responses = append(g.next.responses, a)
		g.Parked++
	case g.proposed != nil && (about == nil || about.inFlight):
		g.proposed.responses = append(g.proposed.responses, a)
		g.Parked++
	default:
		g.Reply(req, result)
	}
	g.Proceed()
}

// outcomeUnknown reports whether a proposal that was reported as failed may still take effect, and so contradict a response sent now.
func (g *Group) outcomeUnknown() bool { return g.sequence < g.failedSequence }

// resolveOutcome forces a record, even an empty one, with the sequence number of the failed one: only one of the two can take effect.
func (g *Group) resolveOutcome() {
	if g.outcomeUnknown() && g.proposed == nil {
		g.next.changes++
	}
}

// Proceed proposes one record for all decisions since the last one.
func (g *Group) Proceed() {
	if g.Busy || g.next.changes == 0 {
		g.publish()
		return
	}
	protocol := ""
	if len(g.next.removed) > 0 || g.next.memberLeft {
		protocol = g.downgradeTo()
	}
	if protocol == "" && g.next.memberLeft {
		g.bumpEpoch("") // a join has cancelled the downgrade
	}
	g.publish()
	b := g.takeNext()
	r := &image.ConsumerUpdate{
		Group: g.Name, Sequence: g.sequence + 1, Time: g.Wall, ConsumerEpochs: g.ConsumerEpochs, Protocol: g.assignor, Removed: b.removed,
	}
	if protocol != "" {
		r.End, r.Protocol, r.Rebalance = true, protocol, b.memberLeft || g.State != kind.StateStable ||
			slices.ContainsFunc(g.Members, func(mb *member) bool { return mb.Protocols[0].Name != protocol }) // the protocol of its JoinGroup response
	}
	b.members = slices.DeleteFunc(b.members, func(mb *member) bool { return g.ByID[mb.ID] != mb })
	for _, mb := range b.members {
		mb.dirty, mb.inFlight = false, true
		r.Members = append(r.Members, mb.state)
	}
	g.proposed = &b
	g.ProposeAlone(r, &kind.Waiter{
		Landed:    func(o image.Outcome) { g.committed(r, o) },
		Failed:    func(code image.Code) { g.failed(r, code) },
		Abandoned: func(code image.Code) { g.refuse(b.responses, code) },
	})
}

func (g *Group) committed(r *image.ConsumerUpdate, o image.Outcome) {
	if o.Stale && !g.active { // the next kind has handled later requests, which these must not undo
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
	b := g.proposed
	g.proposed, g.sequence = nil, r.Sequence
	for i, mb := range b.members {
		mb.inFlight, mb.committedEpoch = false, r.Members[i].Epoch
	}
	for _, a := range b.responses {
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

// rollBack discards the pending record and all decisions based on it, and returns the responses that waited.
func (g *Group) rollBack() []response {
	responses := slices.Concat(g.proposed.responses, g.takeNext().responses)
	g.proposed = nil
	if g.active {
		g.load(true)
	}
	return responses
}

func (g *Group) refuse(responses []response, code image.Code) {
	for _, a := range responses {
		g.Parked--
		g.Fail(a.request, code)
	}
}
