package handover

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

// A return begins while the group is still guarded: its lanes are merged, since Kafka has one offset for each partition.

// mergeTime bounds the wait of a newcomer for a rebalance, or for a merge by force. The wait for the slowest lane does not count.
const mergeTime = 150 * time.Second

// boundForKafka tells a return from the end of an empty group's guard member, which takes the same steps.
func (m *Machine) boundForKafka() bool {
	return !m.view.Scaled && (m.view.Guard.Contested || m.unselected() || m.lapse.needsKafka)
}

// unselected reports whether the operator wants a group back on Kafka, and it can go.
func (m *Machine) unselected() bool {
	v := m.view
	return v.Enabled && !v.Selected && v.Own.Bound == ""
}

// returnCause explains boundForKafka to an operator.
func (m *Machine) returnCause() string {
	switch {
	case m.view.Guard.Contested:
		return "a member has joined at Kafka"
	case m.unselected():
		return notSelected
	}
	return HiddenReason(m.view.Hidden)
}

func (m *Machine) merge(r *Result) Action {
	switch {
	case r == nil:
	case r.Outcome == Uneven: // the slow members must work to level their lanes
		m.clock, m.uneven, m.slow = m.now, r.Error, slowMembers{}
	case r.Outcome == Pending:
		m.uneven = ""
	}
	if r != nil && r.Outcome != Failed {
		m.departed = r.Departed
	}
	isStatic := func(member Member) bool { return member.Instance != "" }
	switch merged := m.overdue() && m.uneven == "" || r != nil && r.Outcome == OK; {
	case merged && !m.slowGoFirst():
		return m.enter(home.Returning, m.returnCause())
	case r == nil:
		m.own = ownMerging
		a := m.act()
		for _, member := range m.view.Own.Members {
			if m.hasSuccessor(member) && !m.slowGoFirst() { // it has stopped, and would keep its lanes for its session
				a.Remove = append(a.Remove, member.ID)
			}
		}
		return a
	case slices.ContainsFunc(m.view.Own.Members, isStatic), m.view.Staged && m.uneven != "":
		return m.goTo(mergeDescribe)
	case m.slowGoFirst():
		return m.goTo(mergeSlowFirst)
	}
	return m.awaitMerge()
}

// slowGoFirst reports whether a return was called off for slow members, and there is time to wait for them. The lanes are merged then.
func (m *Machine) slowGoFirst() bool { return len(m.slow.since) > 0 && m.leased() }

// mergeDescribe looks for the successors of static members.
func (m *Machine) mergeDescribe(r *Result) Action {
	switch {
	case r == nil:
		return m.act()
	case m.slowGoFirst():
		return m.goTo(mergeSlowFirst)
	case m.view.Staged && m.uneven != "":
		return m.goTo(mergeAbort)
	}
	return m.awaitMerge()
}

// mergeAbort is returnAbort for a transaction that keeps the lanes from being level.
func (m *Machine) mergeAbort(r *Result) Action {
	if r == nil {
		return m.abortSuperseded()
	}
	return m.awaitMerge()
}

// mergeSlowFirst waits until the members that have held up the last return have revoked or expired, while the others work.
func (m *Machine) mergeSlowFirst(r *Result) Action {
	switch {
	case r == nil:
		return m.askMembers()
	case r.Outcome != OK:
		return m.pause(retryPoll)
	}
	if p, slow := m.reviewSlowMembers(r); p == heldUp {
		return m.stay(retryPoll, m.returnCause()+"; the return "+slowReason(slow))
	}
	return m.enter(home.Returning, m.returnCause())
}

func (m *Machine) awaitMerge() Action {
	if m.uneven != "" {
		return m.stay(guardPoll, m.returnCause()+"; "+m.uneven)
	}
	return m.stay(handOverPoll, m.returnCause()+"; its lanes are being merged")
}

// callOffMerge makes open the next step, if a merge is under way.
func (m *Machine) callOffMerge() {
	if m.own == ownMerging {
		m.own, m.clock, m.slow = ownRestricted, time.Time{}, slowMembers{}
	}
}

// hasSuccessor reports whether the instance id of a static member has joined at Kafka, which would have fenced it there. If the member has
// joined the daemon while a reader was waiting already, that one may be its predecessor.
func (m *Machine) hasSuccessor(member Member) bool {
	return member.Instance != "" && slices.ContainsFunc(m.kafka.Members, func(other Member) bool { return other.Instance == member.Instance }) &&
		slices.Contains(m.earlier, member)
}
