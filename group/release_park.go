package group

import (
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
)

// A return may wait for a lane with a stuck key, and a park is the way past that key. But a returning group cuts no lanes, and Kafka knows
// no parks. So a park suspends the return: the group runs as before it, until its keys are retried or skipped.

const (
	// replanTime is how long a group may take to act on a new mode of its lanes.
	replanTime = 2 * time.Second
	// parkTime is how long a suspended return waits for the park to be asked for again.
	parkTime = 15 * time.Second

	waitsForParks = "a key was parked during the return, which goes on when all parked keys are retried or skipped, " +
		"or with coordinatord lanes disable --force"
)

// suspension replaces the release of a group meanwhile.
type suspension struct {
	since          time.Duration
	repeatedBefore int64 // of the release
}

func (m *Machine) suspensionOf(name string) *suspension {
	if g := m.loaded[name]; g != nil {
		return g.suspension
	}
	return nil
}

// postponesPark suspends a waiting return, and reports whether it has told the operator to ask again.
func (m *Machine) postponesPark(c *event.ChangePark) bool {
	m.suspendReturn(c.Group)
	if s := m.suspensionOf(c.Group); s == nil || m.reign.Now >= s.since+replanTime {
		return false
	}
	m.reign.Reply(c.Req, event.ChangeParkResult{Code: image.RebalanceInProgress, Message: "the group's return to Kafka is being suspended; try again"})
	return true
}

func (m *Machine) suspendReturn(name string) {
	if r := m.reign.Releases[name]; r != nil && r.Waits && m.runsWithLanes(name) {
		g := m.loaded[name]
		g.suspension = &suspension{since: m.reign.Now, repeatedBefore: r.RepeatedBefore}
		m.setRelease(g.Name, event.ReleaseOff)
	}
}

func (m *Machine) runsWithLanes(name string) bool {
	im := m.image.Group(name)
	return im != nil && m.loaded[name] != nil && len(im.Members) > 0 && m.LanesOn(name)
}

// staysSuspended reports whether a step of a return has to wait for parked keys. If not, it ends the suspension.
func (m *Machine) staysSuspended(name string, step event.ReleaseStep) bool {
	s := m.suspensionOf(name)
	if s == nil {
		return false
	}
	if step == event.ReleaseMerge && m.runsWithLanes(name) && (m.image.Group(name).HasParks() || m.reign.Now < s.since+parkTime) {
		return true
	}
	m.loaded[name].suspension = nil
	if r := m.setRelease(name, step); r != nil {
		r.RepeatedBefore = s.repeatedBefore
	}
	return false
}
