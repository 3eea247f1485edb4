package group

import (
	"slices"

	"github.com/coordinatord/coordinatord/group/classic"
	"github.com/coordinatord/coordinatord/group/consumer"
	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/group/ranges"
)

// This file is the door between the kinds of group, and the only one of the package that knows them by name.

// awakeGroup is the volatile half of a group.
type awakeGroup struct {
	kind.Group
	id    kindID    // of the kind that is awake
	heir  kind.Kind // prepares the conversion to a range group that a join asks for; nil: none does
	place int       // in Machine.order
}

// kindID names a kind of group.
type kindID uint8

const (
	classicKind kindID = iota
	rangeKind
	consumerKind
)

// kindOf returns the kind of an image, which may be nil.
func kindOf(im *image.Group) kindID {
	switch {
	case im.IsRange():
		return rangeKind
	case im.IsConsumer():
		return consumerKind
	}
	return classicKind
}

// newKind returns the kind that the image of a group asks for.
func newKind(g *kind.Group) kind.Kind {
	switch kindOf(g.Image) {
	case rangeKind:
		return ranges.New(g)
	case consumerKind:
		return consumer.New(g)
	case classicKind:
	}
	return classic.New(g)
}

// outdated tells whether the image is of another kind than the one that is awake.
func (g *awakeGroup) outdated() bool { return g.id != kindOf(g.Image) }

// enter returns a group that is about to take an event, as the kind that its image has; nil if the group is asleep or missing.
// The image may have changed its kind at any time: a record that was reported as failed can still be committed.
func (m *Machine) enter(name string) *awakeGroup {
	g := m.entered
	if g == nil || g.Name != name {
		g = m.awake[name]
		m.entered = g
	}
	if g != nil && g.outdated() {
		return m.become(g)
	}
	return g
}

// become retires the kind that is awake and begins that of the image. It returns the group, or nil if that has gone to sleep.
func (m *Machine) become(g *awakeGroup) *awakeGroup {
	legacy := g.Kind.Retire()
	if g.id = kindOf(g.Image); g.id == rangeKind && g.heir != nil {
		g.Kind, g.heir = g.heir, nil
	} else {
		g.Kind = newKind(&g.Group)
	}
	g.Kind.Begin(&legacy)
	younger := len(g.Queue)
	for _, ev := range legacy.Requests {
		m.redispatch(ev)
	}
	g.Queue = slices.Concat(g.Queue[younger:], g.Queue[:younger]) // requests that were taken before stay ahead
	m.sleepIfIdle(g)
	return m.awake[g.Name]
}

// convertFor takes a join that needs another kind of group. The heir proposes the record that converts the group, and takes over
// in become when the image has changed.
func (g *awakeGroup) convertFor(j *event.Join) {
	if g.heir == nil {
		g.heir = ranges.New(&g.Group)
	}
	g.heir.Join(j)
}

// upgradeFor takes a heartbeat that needs a consumer group.
func (g *awakeGroup) upgradeFor(h *event.ConsumerHeartbeat) { consumer.Upgrade(&g.Group, h) }

// eachKind calls f for the kind that is awake, and for its heir.
func (g *awakeGroup) eachKind(f func(kind.Kind)) {
	f(g.Kind)
	if g.heir != nil {
		f(g.heir)
	}
}

// reader returns the kind that completes descriptions and fetched offsets of a group; nil if the image says all. Unlike enter it
// has no effects: reads change nothing.
func (m *Machine) reader(im *image.Group) kind.Kind {
	if g := m.awake[im.Name]; g != nil && !g.outdated() {
		return g.Kind
	}
	if len(im.Members) == 0 && !im.IsConsumer() {
		return nil
	}
	standIn := m.reign.NewGroup(im.Name)
	return newKind(&standIn)
}

// create begins a group that has neither half yet, as a classic one.
func (m *Machine) create(name string) *awakeGroup {
	g := m.addAwake(name)
	first := classic.New(&g.Group)
	g.Kind = first
	first.Create()
	return g
}

// wake builds the volatile half of a sleeping group from its image.
func (m *Machine) wake(name string) *awakeGroup {
	g := m.addAwake(name)
	g.Kind, g.id = newKind(&g.Group), kindOf(g.Image)
	g.Kind.Begin(nil)
	g.Kind.Proceed()
	return g
}

func (m *Machine) addAwake(name string) *awakeGroup {
	g := &awakeGroup{Group: m.reign.NewGroup(name), place: len(m.order)}
	m.awake[g.Name] = g
	m.order = append(m.order, g)
	return g
}

// idle tells whether the volatile half says nothing that the image does not.
func (g *awakeGroup) idle() bool {
	return !g.Busy && g.heir == nil && len(g.Tickets) == 0 && len(g.Queue) == 0 && g.Kind.Idle()
}

// sleepIfIdle lets go of an heir that nobody waits for, and of the volatile half of a group that has become idle.
func (m *Machine) sleepIfIdle(g *awakeGroup) {
	if g.heir != nil && g.heir.Idle() {
		g.heir.Retire()
		g.heir = nil
	}
	if g.Kind == nil || !g.idle() {
		return
	}
	g.Kind.Retire()
	g.Kind, m.entered = nil, nil
	delete(m.awake, g.Name)
	last := len(m.order) - 1
	m.order[last].place = g.place
	m.order[g.place] = m.order[last]
	m.order[last] = nil
	m.order = m.order[:last]
}

// markKind tells operators the kind of a listed group, which need not be awake.
func markKind(listed *event.ListedGroup, im *image.Group) {
	listed.Type, listed.IsRange = "classic", im.IsRange()
	if im.IsConsumer() {
		listed.Type = "consumer"
	}
}
