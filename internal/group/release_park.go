package group

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// A return may wait for a lane with a stuck key, and a park is the way past that key. But a returning group cuts no lanes, so the return
// pauses until the park is stored. From then on package home keeps the group on the daemon, like any that has parked keys.

const (
	// replanTime is how long a group may take to act on a new mode of its lanes.
	replanTime = 2 * time.Second
	// parkTime is how long a suspended return waits for the park to be asked for again.
	parkTime = 15 * time.Second

	waitsForPark = "a key is being parked"
)

// postponesPark suspends a waiting return, and reports whether it has told the operator to ask again.
func (m *Machine) postponesPark(c *event.ChangePark) bool {
	g := m.loaded[c.Group]
	if r := m.lanes.Releases[c.Group]; r != nil && r.Waits && m.runsWithLanes(c.Group) {
		g.suspendedUntil = m.leader.Now + replanTime + parkTime
		m.setRelease(g.Name, event.ReleaseOff)
	}
	if g == nil || m.leader.Now+parkTime >= g.suspendedUntil {
		return false
	}
	m.leader.Reply(c.Req, event.ChangeParkResult{Code: image.RebalanceInProgress, Message: "the group's return to Kafka is being suspended; try again"})
	return true
}

func (m *Machine) runsWithLanes(name string) bool {
	im := m.image.Group(name)
	return im != nil && m.loaded[name] != nil && len(im.Members) > 0 && m.LanesOn(name)
}

// awaitsPark reports whether the merge of a return is suspended.
func (m *Machine) awaitsPark(name string) bool {
	return m.runsWithLanes(name) && m.leader.Now < m.loaded[name].suspendedUntil
}
