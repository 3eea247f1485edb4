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
	case r.Outcome == Uneven:
		m.clock, m.uneven = m.now, r.Error
	case r.Outcome == Pending:
		m.uneven = ""
	}
	switch {
	case m.overdue() && m.uneven == "", r != nil && r.Outcome == OK:
		return m.enter(home.Returning, m.returnCause())
	case r == nil:
		m.own = ownMerging
		a := m.act()
		for _, member := range m.view.Own.Members {
			if m.hasSuccessor(member) { // it has stopped, and would keep its lanes for its session
				a.Remove = append(a.Remove, member.ID)
			}
		}
		return a
	case slices.ContainsFunc(m.view.Own.Members, func(member Member) bool { return member.Instance != "" }):
		return m.goTo(mergeDescribe)
	}
	return m.awaitMerge()
}

// mergeDescribe looks for the successors of static members.
func (m *Machine) mergeDescribe(r *Result) Action {
	if r == nil {
		return m.act()
	}
	return m.awaitMerge()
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
		m.own, m.clock = ownRestricted, time.Time{}
	}
}

// hasSuccessor reports whether the instance id of a static member has joined at Kafka, which would have fenced it there.
func (m *Machine) hasSuccessor(member Member) bool {
	return member.Instance != "" && slices.ContainsFunc(m.kafka.Members, func(other Member) bool { return other.Instance == member.Instance })
}
