package group

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// committed handles the outcome of a committed proposal.
func (m *Machine) committed(c *event.Committed) {
	f := m.leader.Proposals.Take(c.Token)
	if f.Group == nil {
		m.leader.Committed(&f, &c.Outcome)
		return
	}
	m.unblock(f.Group, func() { m.leader.Committed(&f, &c.Outcome) })
}

// failed handles a failed proposal. The record may still be committed later: it then advances the image's sequence number, and the next
// proposal starts from there.
func (m *Machine) failed(token event.Token, code image.Code) {
	f := m.leader.Proposals.Take(token)
	if f.Group == nil {
		m.leader.Failed(&f, code)
		return
	}
	m.unblock(f.Group, func() { m.leader.Failed(&f, code) })
}

// unblock ends the proposal that kept a group busy. It converts the group if the record changed its kind, calls respond for the record's
// own requests, and retries the queue in order. The group is looked up after each step, since it may have been unloaded, or deleted and
// recreated.
func (m *Machine) unblock(busy *kind.Group, respond func()) {
	busy.Busy = false
	m.followGrants(busy)
	m.stepProbe(busy.Name)
	m.enter(busy.Name)
	later := len(busy.Queue)
	respond()
	if len(busy.Queue) > later { // the record's own requests came first, and wait again
		busy.Queue = slices.Concat(busy.Queue[later:], busy.Queue[:later])
	}
	if g := m.loaded[busy.Name]; g != nil {
		queue, overdue := g.Queue, g.Overdue
		g.Queue, g.Overdue = nil, nil
		m.unloadIfIdle(g)
		for _, q := range queue {
			q.Retry()
		}
		for _, d := range overdue {
			m.fire(d)
		}
	}
	if g := m.loaded[busy.Name]; g != nil {
		g.eachKind(kind.Kind.Proceed)
		m.considerLanes(g)
		m.unloadIfIdle(g)
	}
}
