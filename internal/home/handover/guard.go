package handover

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

// A guarded group runs on the daemon. At each call, guardDuty says which procedure is due, and any other is interrupted.

const (
	// arrivalTime is how long the guard member waits for the first member after a takeover, and lingerTime after the last has left.
	arrivalTime = 15 * time.Second
	lingerTime  = time.Second
	// maxEmptyReturns is how often the guard member of an empty group stays because Kafka does not take its offsets.
	maxEmptyReturns = 3

	stoppedUneven = "it commits in transactions and has stopped on uneven lanes, so a member at Kafka would wait; " +
		"run a member on the daemon, or accept duplicates with coordinatord lanes disable --force"
)

func (m *Machine) guarded(r *Result) Action {
	switch {
	case m.view.active(), m.leavesAt.IsZero() && m.lapse.unwritten:
		m.leavesAt = m.now.Add(lingerTime)
	case m.leavesAt.IsZero():
		m.leavesAt = m.now.Add(arrivalTime)
	}
	duty := m.guardDuty()
	m.holdsOff = duty == holdOff || m.holdsOff && !m.holds()
	m.lapse.exposed = m.lapse.exposed && !m.holds()
	if duty == guardFind || duty == holdOff {
		m.callOffMerge()
	}
	switch {
	case m.step == open, m.within(duty):
		return m.run(r)
	case duty == guardFind && !m.guardIsGone() && r != nil && r.Outcome != OK:
		return m.guardInDoubt(r)
	}
	return m.begin(guard)
}

// guardDuty returns the first step of the most urgent procedure; guard if there is none.
func (m *Machine) guardDuty() step {
	switch v := m.view; {
	case m.mustRewind():
		return rewind
	case !m.holds():
		return guardFind
	case m.mustOverwrite() && !m.now.Before(m.writeAt):
		return guardOverwrite
	case m.backsOff():
		return guard
	case !v.active() && !m.now.Before(m.leavesAt) && !v.Guard.Contested && !v.Guard.Leads && !v.Duplicates && !v.Staged:
		return emptyWrite
	case v.Guard.Contested && v.Own.Bound != "":
		return holdOff
	case v.Guard.Contested, v.wantsGuard() && m.boundForKafka():
		return merge
	case v.Guard.Unfit && v.active() && v.wantsGuard():
		return guardReplace
	}
	return guard
}

func (m *Machine) guard(*Result) Action {
	switch duty := m.guardDuty(); {
	case duty != guard:
		return m.goTo(duty)
	case m.backsOff():
		return m.pause(guardPoll)
	case !m.view.wantsGuard():
		return m.enter(home.Unguarded, "it is to have no guard member")
	}
	m.callOffMerge()
	if m.view.Duplicates {
		return m.stay(guardPoll, stoppedUneven)
	}
	if m.view.Guard.Leads && !m.view.active() {
		return m.stay(guardPoll, "it is empty, and its guard member assigns the partitions of other topics at Kafka")
	}
	return m.stay(guardPoll, "")
}

// backsOff reports whether a failed return is too recent for another. If no member has come back, the next one pauses nobody.
func (m *Machine) backsOff() bool {
	allWaitAtKafka := m.view.Guard.Contested && !m.view.active() && m.now.Sub(m.began) >= arrivalTime
	return m.now.Before(m.retryAt) && !allWaitAtKafka
}

// mustOverwrite reports whether Kafka may have commits that it has accepted only because it took a running group for empty.
func (m *Machine) mustOverwrite() bool { return m.lapse.unwritten && m.lapse.live && m.holds() }

// guardOverwrite ignores its result, which [Machine.learn] has kept.
func (m *Machine) guardOverwrite(*Result) Action {
	m.writeAt = m.now.Add(firstBackoff)
	return m.act()
}

// guardReplace gets a guard member of the members' present kind, as when a release of Kafka Streams has a new topology.
func (m *Machine) guardReplace(r *Result) Action {
	if r == nil {
		return m.actAsGuard()
	}
	return m.pause(retryPoll)
}

// emptyWrite ends the guard member of an empty group, by a return. If Kafka was too slow for that once, the group stays open to members
// while its offsets are written.
func (m *Machine) emptyWrite(r *Result) Action {
	switch {
	case !m.lapse.slowReturn:
		return m.enter(home.Returning, "it is empty")
	case r == nil:
		return m.act()
	case r.Outcome == Failed && m.failures < maxEmptyReturns: // it must not block an export for ever
		m.backOff()
		return m.stay(guardPoll, "its guard member waits for Kafka: "+r.Error)
	}
	return m.goTo(emptyLeave)
}

// emptyLeave is usually interrupted by guardFind, since the guard member is gone.
func (m *Machine) emptyLeave(r *Result) Action {
	if r == nil {
		return m.act()
	}
	return m.pause(retryPoll)
}

// holdOff keeps a newcomer waiting at Kafka, beside a group that cannot return while it runs.
func (m *Machine) holdOff(r *Result) Action {
	switch {
	case r == nil:
		return m.act()
	case r.Outcome != OK:
	case len(m.kafka.Members) == 0:
		return m.goTo(holdOffJoin)
	}
	return m.keepWaiting()
}

// holdOffJoin gets a new guard member once the newcomer has gone: one that cannot tell the topics of newcomers would not notice the next.
func (m *Machine) holdOffJoin(r *Result) Action {
	if r == nil {
		return m.actAsGuard()
	}
	return m.keepWaiting()
}

func (m *Machine) keepWaiting() Action {
	if m.view.Scaled { // Kafka's offsets are those of before the scaling
		return m.stay(2*guardPoll, "an instance waits at Kafka, where it cannot run: stop it; a scaled application returns only by streams undo")
	}
	return m.stay(2*guardPoll, "a member waits at Kafka until the group is empty on the daemon: "+m.view.Own.Bound)
}

// HoldsOff reports whether a member waits at Kafka for a group that cannot return while it runs.
func (m *Machine) HoldsOff() bool { return m.holdsOff }
