package group

import (
	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
)

// landed takes the outcome of a proposal.
func (m *Machine) landed(c *event.Committed) {
	f := m.reign.Flights.Land(c.Token)
	if f.Group == nil {
		m.reign.Landed(&f, &c.Outcome)
		return
	}
	m.unblock(f.Group, func() { m.reign.Landed(&f, &c.Outcome) })
}

// failed takes the failure of a proposal. The record may still be committed later: it then advances the image's sequence, and
// the next proposal is made from there.
func (m *Machine) failed(token event.Token, code image.Code) {
	f := m.reign.Flights.Land(token)
	if f.Group == nil {
		m.reign.Failed(&f, code)
		return
	}
	m.unblock(f.Group, func() { m.reign.Failed(&f, code) })
}

// unblock ends the flight that kept a group busy: the group becomes the kind that the record may have made it, answer replies to
// the record's own requests, and the queue is taken up in order. The group is looked up after each of these, since it may have
// gone to sleep, or been deleted and created again.
func (m *Machine) unblock(busy *kind.Group, answer func()) {
	busy.Busy = false
	m.enter(busy.Name)
	answer()
	if g := m.awake[busy.Name]; g != nil {
		queue, overdue := g.Queue, g.Overdue
		g.Queue, g.Overdue = nil, nil
		m.sleepIfIdle(g)
		for _, q := range queue {
			q.Retry()
		}
		for _, d := range overdue {
			m.fire(d)
		}
	}
	if g := m.awake[busy.Name]; g != nil {
		g.eachKind(kind.Kind.Proceed)
		m.sleepIfIdle(g)
	}
}
