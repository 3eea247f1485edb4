package handover

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/plant"
)

const (
	// urgentPatience is how long members get for their revocation when Kafka's members may have partitions.
	urgentPatience = 5 * time.Second
	// writePatience is how long members pause while Kafka does not take the offsets for a newcomer that waits there.
	writePatience = 30 * time.Second
	// maxEmptyReturns is how often the guard member of an empty group stays because Kafka does not take its offsets.
	maxEmptyReturns = 3
)

// returning empties the daemon's group, and gives Kafka its offsets. Only then, or once Kafka has passed them, is Kafka the home.
func (m *Machine) returning() Action {
	a := m.returnStep()
	// The gateways hold the joins of an empty group's next start. But only a resumed session tells whether a newcomer waits.
	a.Brief = a.Op != Resume && !m.boundForKafka() && !m.lapse.stranger
	return a
}

func (m *Machine) returnStep() Action {
	if !m.closed {
		return m.awaitRevocation()
	}
	wrote := m.last == Write || m.last == Overwrite
	switch {
	case m.last == Wait:
		return do(Close)
	case m.got(Close, Pending) && m.view.Staged && !m.boundForKafka() && !m.lapse.stranger: // the next member may be the one to abort it
		return m.enter(home.Guarded, "it has an open transaction")
	case m.got(Close, Pending) && !plant.ReturnInTransaction:
		return m.stay(handOverPoll, "the return waits for an open transaction")
	case m.got(Close, Failed):
		return wait(retryPoll)
	case m.last == Close && m.writing.IsZero():
		return do(Pin)
	case m.last == Pin && !m.did(Pin) && m.leased() && m.now.Sub(m.began) < m.returnPatience():
		return m.stay(retryPoll, m.result.Error)
	case (m.last == Close || m.last == Pin) && !m.resumed:
		return m.resume()
	case m.last == Close, m.last == Pin, m.last == Resume && m.resumed:
		m.lasted(&m.writing, 0)
		if plant.ReturnUnwritten {
			return m.enter(home.OnKafka, "")
		}
		return m.write()
	case m.got(Write, InUse), wrote && m.result.Outcome == OK && m.boundForKafka():
		m.failures = 0
		return m.enter(home.OnKafka, "")
	case m.got(Write, Behind):
		m.lapse.stranger, m.lapse.exposed = true, true
		return m.stay(2*retryPoll, m.result.Error)
	case wrote && m.result.Outcome == OK, m.result.Outcome == Denied && m.last != Leave && !m.leased():
		return do(Leave)
	case m.last == Leave && m.result.Outcome != Failed:
		m.lapse = lapseState{}
		return m.enter(home.Unguarded, "")
	}
	return m.returnFailed()
}

// boundForKafka tells a return from the end of an empty group's guard member, which takes the same steps.
func (m *Machine) boundForKafka() bool {
	return m.view.Guard.Contested || m.unselected() || m.lapse.needsKafka
}

// HiddenReason explains [View.Hidden] to an operator.
func HiddenReason(topic string) string {
	return "the daemon's user may not describe topic " + topic + ", so the daemon cannot store its offsets; grant it READ on the topic"
}

// MayReturn reports whether, as of the last call of Next, a topic like [View.Hidden] would soon take the group to Kafka.
func (m *Machine) MayReturn() bool {
	v := m.view
	return v.Enabled && v.Own.Bound == "" && !m.blind && (v.Record.Phase == home.Returning || m.last == Store || !m.now.Before(m.retryAt))
}

func (m *Machine) returnPatience() time.Duration {
	if m.boundForKafka() {
		return writePatience
	}
	return requestTimeout
}

// returnFailed calls the return off in time, so that the group does not depend on Kafka. Only a stranger keeps it stopped.
func (m *Machine) returnFailed() Action {
	if m.lapse.stranger || m.result.Outcome != Denied && !m.lasted(&m.writing, m.returnPatience()) {
		return m.stay(retryPoll, "the group waits for Kafka: "+m.result.Error)
	}
	m.lapse.slowReturn = !m.boundForKafka()
	m.backOff()
	return m.enter(home.Guarded, "the return will be tried again: "+m.result.Error)
}

// releaseEmpty ends the guard member of an empty group. If Kafka was too slow for that once, the group stays open to members meanwhile.
func (m *Machine) releaseEmpty() Action {
	switch {
	case !m.lapse.slowReturn:
		return m.enter(home.Returning, "it is empty")
	case m.last != Write:
		return do(Write)
	case m.got(Write, Failed) && m.failures < maxEmptyReturns: // it must not block an export for ever
		m.backOff()
		return m.stay(guardPoll, "its guard member waits for Kafka: "+m.result.Error)
	}
	return do(Leave)
}

func (m *Machine) awaitRevocation() Action {
	v := m.view
	urgent := m.lapse.stranger || !m.leased() && (v.Guard.Contested || m.resumed && !v.Guard.Held)
	if !urgent {
		m.unsafe = time.Time{}
	}
	switch {
	case urgent && m.lasted(&m.unsafe, urgentPatience), m.now.Sub(m.began) >= maxPatience, plant.ReturnUnrevoked,
		m.did(QueryMembers) && !slices.ContainsFunc(v.Own.Members, m.holdsUpReturn):
		m.closed = true
		return do(Close)
	case m.last == QueryMembers:
		return wait(handOverPoll)
	case m.last == Wait:
		return do(Unpark)
	case m.last == Unpark && !m.resumed:
		return m.resume()
	case m.last == Unpark && v.Guard.Contested && m.leased():
		return do(Describe)
	}
	return do(QueryMembers)
}

// holdsUpReturn is false for a static member with a successor, unless it still runs: Kafka's may be its predecessor.
func (m *Machine) holdsUpReturn(member Member) bool {
	heard := m.result.Sightings[member.ID].At
	runs := heard.After(m.began) && m.now.Sub(heard) < urgentPatience
	return m.mayOwn(member) && !slices.Contains(m.departed, member.ID) && (runs || !m.hasSuccessor(member))
}

// hasSuccessor reports whether the instance id of a static member has joined at Kafka, which would have fenced it there.
func (m *Machine) hasSuccessor(member Member) bool {
	return member.Instance != "" && slices.ContainsFunc(m.kafka.Members, func(other Member) bool { return other.Instance == member.Instance })
}
