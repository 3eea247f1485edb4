package handover

import (
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// After an election, or a session without a heartbeat, the leader learns whether a guarded group still has its guard member. If not, the
// group goes on. But if this leader has never had the guard member, the daemons may have been away or restored, so it first looks for
// members and newer commits at Kafka.

const sessionEnded = "its session at Kafka has ended"

func (m *Machine) guardIsGone() bool { return m.resumed && !m.view.Guard.Held }

// ignoresKafka reports whether commits at Kafka cannot count: the group was guarded until now, has parked keys, or would skip records.
func (m *Machine) ignoresKafka() bool { return m.hadGuard || m.view.Own.Parked || m.view.NeverMirrored }

func (m *Machine) guardFind(r *Result) Action {
	switch gone := m.guardIsGone(); {
	case gone && m.ignoresKafka():
		return m.goOn(sessionEnded)
	case gone && m.view.active(): // a write takes many round trips, during which both sides would consume
		return m.goTo(lostDescribe)
	case gone:
		return m.goTo(lostWrite)
	case r != nil && r.Outcome == Denied:
		return m.goOn(r.Error)
	case r != nil && r.Outcome != OK:
		return m.guardInDoubt(r)
	case !m.view.Guard.Held, r != nil && !m.kafka.HasGuard:
		return m.goTo(guardResume)
	case r == nil:
		return m.act()
	}
	return m.pause(kafkaPoll)
}

func (m *Machine) guardResume(r *Result) Action {
	switch {
	case r == nil:
		return m.actAsGuard()
	case m.guardIsGone(), r.Outcome == OK:
		return m.goTo(guardFind)
	case r.Outcome == Denied:
		return m.goOn(r.Error)
	}
	return m.guardInDoubt(r)
}

func (m *Machine) guardInDoubt(r *Result) Action {
	m.lapse.exposed = m.view.active() && m.now.Sub(m.began) >= requestTimeout
	return m.stay(retryPoll, "its guard member may have expired: "+r.Error)
}

// lostDescribe looks for a reader of the same topics at Kafka.
func (m *Machine) lostDescribe(r *Result) Action {
	switch {
	case r == nil:
		return m.act()
	case m.ignoresKafka():
		return m.goOn(sessionEnded)
	case r.Outcome == OK && len(m.kafka.Members) > 0 && !m.kafka.HasGuard && m.hasReader(&m.kafka) &&
		m.view.Own.Bound == "" && !plant.StrangerIgnored:
		m.lapse.lost, m.lapse.exposed = true, true
		return m.stopForStranger()
	}
	return m.goTo(lostWrite)
}

// lostWrite looks for another client's commits, which the write would find.
func (m *Machine) lostWrite(r *Result) Action {
	switch {
	case r == nil:
		return m.act()
	case m.ignoresKafka():
	case r.Outcome == InUse:
		m.lapse.stranger = true
		return m.enter(home.Returning, "another client has used its group on Kafka")
	case r.Outcome == Failed && !m.overdue():
		return m.pause(retryPoll)
	}
	return m.goOn(sessionEnded)
}

func (m *Machine) goOn(cause string) Action {
	m.lapse.lost = m.view.active() || m.view.Duplicates
	m.lapse.exposed = m.lapse.lost
	return m.enter(home.Unguarded, noGuard+cause)
}
