package group

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// A group assigns only the partitions that its guard member holds at Kafka.
//
// For example, a topic grows from 1 to 4 partitions while a consumer waits at Kafka. The broker gives that consumer two of the new ones at
// once, since nobody has to release them. The daemon's members may see the growth before the leader knows of the consumer. So they get no new
// partition by default, but only those that the driver of homes has reported as held.
//
// A member keeps a partition that it has. A topic leaves the holdings only after the members have dropped it.

// holder is a kind of group that follows its holdings. A streams group does not: a newcomer at Kafka gets none of its tasks.
type holder interface {
	// HoldingsChanged assigns the partitions that were withheld and no longer are.
	HoldingsChanged()
}

func (m *Machine) hold(ev *event.Hold) {
	name := strings.Clone(ev.Group)
	if !m.hasStarts(name, ev.Starts) {
		m.leader.Reply(ev.Req, event.HoldResult{Pending: true})
		return
	}
	m.leader.Holdings[name] = ev.Holdings
	if home := m.image.Home(name); ev.Holdings.Unlimited() && (home == nil || !home.Phase.HasGuard()) {
		delete(m.leader.Holdings, name)
	}
	if g := m.enter(name); g != nil {
		if h, ok := g.Kind.(holder); ok {
			h.HoldingsChanged()
		}
	}
	m.leader.Reply(ev.Req, event.HoldResult{})
}

// hasStarts reports whether the image has the starts of a group, and otherwise proposes them. A group without members needs none, unless it
// is about to pass them on to Kafka.
func (m *Machine) hasStarts(name string, starts []image.Position) bool {
	im := m.image.Group(name)
	if im == nil || len(starts) == 0 {
		return true
	}
	lacks := func(ps *image.Positions) func(image.Position) bool {
		return func(p image.Position) bool {
			_, committed := im.Committed(p.Topic, p.ID, p.Partition)
			stored := ps.Find(p.Topic, p.ID, p.Partition)
			return !committed && (stored == nil || stored.Resume < p.Resume)
		}
	}
	with := func(ps *image.Positions) image.Positions {
		next := ps.Clone()
		for _, p := range starts {
			if lacks(ps)(p) {
				next.Put(p)
			}
		}
		return next
	}
	switch g := m.enter(name); {
	case m.image.HandsOver(name): // no other record of positions applies
		if slices.ContainsFunc(starts, lacks(im.Positions)) {
			m.leader.Propose(&image.PositionUpdate{Group: name, HandOver: true, Positions: with(im.Positions)}, nil)
			return false
		}
		return true
	case g == nil || len(im.Members) == 0:
		return true
	default:
		if slices.ContainsFunc(starts, lacks(g.Positions())) {
			g.StorePositions(with(g.Positions()))
		}
		return g.PositionsStored()
	}
}
