package home

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/plant"
)

const (
	// arrivalTime is how long the guard member waits for the first member after a takeover, and lingerTime after the last has left.
	arrivalTime = 15 * time.Second
	lingerTime  = time.Second
	// mergeTime bounds the wait of a newcomer for a rebalance, or for a merge by force. The wait for the slowest lane does not count.
	mergeTime = 150 * time.Second
)

// withoutGuard gets a guard member for a group of the daemon that has members.
func (m *Machine) withoutGuard() Action {
	v := m.view
	switch {
	case v.Guard.Contested && v.Record.Phase == Unguarded: // it is left from a failed join, so the other member may have partitions
		return do(Leave)
	case v.Guard.Held:
		m.failures = 0
		return m.enter(Guarded, "")
	case m.got(Join, InUse):
		return m.enter(Returning, "it has members on Kafka too")
	case m.last != Wait && m.result.Outcome == Failed:
		// A known group starts while Kafka is down, but not while its coordinator moves.
		m.unguarded = m.now.Sub(m.began) >= requestTimeout
		return m.stay(min(retryPoll+m.now.Sub(m.began)/4, firstBackoff), "it has no guard member: "+m.result.Error)
	case m.last != Wait && m.result.Outcome != OK && m.result.Outcome != Lost:
		m.unguarded = true
		m.backOff()
		return m.stay(guardPoll, "it has no guard member: "+m.result.Error)
	case v.Record.Phase == Unguarded && m.needsNoRecord():
		return m.enter(None, "")
	case !v.active():
		return Action{Op: Stop}
	case v.Own.Foreign:
		m.unguarded = true
		return m.stay(kafkaPoll, "stop all members before a return to Kafka: "+v.Own.Bound)
	case !v.wantsGuard():
		return Action{Op: Stop}
	case m.now.Before(m.retryAt):
		m.unguarded = true
		return wait(guardPoll)
	case !m.resumed:
		return m.resume()
	case v.Record.Phase == None && m.last != Write: // Kafka needs the offsets before a newcomer can force a return
		return do(Write)
	}
	return Action{Op: Join, Timeout: joinTimeout, Spec: m.spec}
}

func (m *Machine) needsNoRecord() bool {
	v := m.view
	return !v.Enabled || !v.Record.FromKafka && !v.Mirrored || !v.Stored && !v.active()
}

// guarded watches the guard member.
func (m *Machine) guarded() Action {
	v := m.view
	switch {
	case len(v.Own.Members) > 0:
		m.leavesAt = m.now.Add(lingerTime)
	case m.leavesAt.IsZero():
		m.leavesAt = m.now.Add(arrivalTime)
	}
	switch {
	case !m.resumed && m.last == Resume && m.now.Sub(m.began) < requestTimeout:
		return wait(handOverPoll)
	case !m.resumed && m.now.Sub(m.began) < requestTimeout:
		a := m.resume()
		a.Timeout -= m.now.Sub(m.began)
		return a
	case !m.leased() && !plant.LeaseIgnored:
		return m.enter(Returning, "the guard member cannot keep its session at Kafka")
	case m.now.Before(m.retryAt):
		return wait(guardPoll)
	case !v.active() && !m.now.Before(m.leavesAt) && !v.Guard.Contested && !v.Duplicates:
		return m.enter(Returning, "it is empty")
	case v.Guard.Contested && v.Own.Bound != "":
		m.merging = time.Time{}
		return m.stay(guardPoll, "a member waits at Kafka until the group is empty on the daemon: "+v.Own.Bound)
	case v.Guard.Contested:
		return m.mergeAndReturn("a member has joined at Kafka")
	case !v.wantsGuard():
		return m.mergeAndReturn("it is to have no guard member")
	case m.unselected():
		return m.mergeAndReturn(notSelected)
	}
	m.merging = time.Time{}
	if v.Duplicates {
		return m.stay(guardPoll, stoppedUneven)
	}
	return m.stay(guardPoll, "")
}

const stoppedUneven = "it commits in transactions and has stopped on uneven lanes, so a member at Kafka would wait; " +
	"run a member on the daemon, or accept duplicates with coordinatord lanes disable --force"

// unselected reports whether the operator wants a group back on Kafka, and it can go.
func (m *Machine) unselected() bool {
	v := m.view
	return v.Enabled && !v.Selected && v.Own.Bound == ""
}

func (m *Machine) mergeAndReturn(reason string) Action {
	if m.got(Merge, Uneven) {
		m.merging = m.now
		m.uneven = m.result.Error
	} else if m.got(Merge, Pending) {
		m.uneven = ""
	}
	switch {
	case m.lasted(&m.merging, mergeTime) && m.uneven == "", m.did(Merge):
		return m.enter(Returning, reason)
	case m.last == Merge && slices.ContainsFunc(m.view.Own.Members, func(member Member) bool { return member.Instance != "" }):
		return do(Describe)
	case (m.last == Merge || m.last == Describe) && m.uneven != "":
		return m.stay(guardPoll, reason+"; "+m.uneven)
	case m.last == Merge, m.last == Describe:
		return m.stay(handOverPoll, reason+"; its lanes are being merged")
	}
	a := do(Merge)
	for _, member := range m.view.Own.Members {
		if m.hasSuccessor(member) { // it has stopped, and would keep its lanes for its session
			a.Remove = append(a.Remove, member.ID)
		}
	}
	return a
}
