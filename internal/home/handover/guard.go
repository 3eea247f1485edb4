package handover

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

const (
	// arrivalTime is how long the guard member waits for the first member after a takeover, and lingerTime after the last has left.
	arrivalTime = 15 * time.Second
	lingerTime  = time.Second
	// mergeTime bounds the wait of a newcomer for a rebalance, or for a merge by force. The wait for the slowest lane does not count.
	mergeTime = 150 * time.Second
)

// guarded watches the guard member.
func (m *Machine) guarded() Action {
	v := m.view
	switch {
	case v.active(), m.leavesAt.IsZero() && m.lapse.unwritten:
		m.leavesAt = m.now.Add(lingerTime)
	case m.leavesAt.IsZero():
		m.leavesAt = m.now.Add(arrivalTime)
	}
	m.holdsOff = m.holdsOff && !m.holds()
	m.lapse.exposed = m.lapse.exposed && !m.holds()
	switch {
	case !m.holds():
		return m.findGuard()
	case m.write().Op == Overwrite && !m.now.Before(m.writeAt):
		m.writeAt = m.now.Add(firstBackoff)
		return m.write()
	case m.now.Before(m.retryAt) && !m.allWaitAtKafka():
		return wait(guardPoll)
	case !v.active() && !m.now.Before(m.leavesAt) && !v.Guard.Contested && !v.Duplicates && !v.Staged:
		return m.releaseEmpty()
	case v.Guard.Contested && v.Own.Bound != "":
		return m.holdOff()
	case v.Guard.Contested:
		return m.mergeAndReturn("a member has joined at Kafka")
	case !v.wantsGuard():
		return m.enter(home.Unguarded, "it is to have no guard member")
	case m.unselected():
		return m.mergeAndReturn(notSelected)
	case m.lapse.needsKafka:
		return m.mergeAndReturn(HiddenReason(v.Hidden))
	}
	m.merging = time.Time{}
	if v.Duplicates {
		return m.stay(guardPoll, stoppedUneven)
	}
	return m.stay(guardPoll, "")
}

// allWaitAtKafka reports whether no member has come back after a failed return. The next attempt then pauses nobody, and needs no backoff.
func (m *Machine) allWaitAtKafka() bool {
	return m.view.Guard.Contested && !m.view.active() && m.now.Sub(m.began) >= arrivalTime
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
		return m.enter(home.Returning, reason)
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
