package home

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/plant"
)

const (
	// urgentPatience is how long members get for their revocation when the lease ends.
	urgentPatience = 5 * time.Second
	// writePatience is how long members pause while Kafka refuses the offsets of a live guard member.
	writePatience = 30 * time.Second
)

// returning empties the daemon's group, and gives Kafka its offsets. It is the only way out of the phase Guarded.
func (m *Machine) returning() Action {
	if !m.closed {
		return m.awaitRevocation()
	}
	v := m.view
	switch {
	case m.last == Wait:
		return do(Close)
	case m.got(Close, Pending) && !plant.ReturnInTransaction:
		return m.stay(handOverPoll, "the return waits for an open transaction")
	case m.got(Close, Failed):
		return wait(retryPoll)
	case m.last == Close && m.writing.IsZero():
		return do(Pin)
	case m.last == Pin && !m.did(Pin) && m.leased() && m.now.Sub(m.began) < writePatience:
		return m.stay(retryPoll, m.result.Error)
	case (m.last == Close || m.last == Pin) && !m.resumed:
		return m.resume()
	case m.last == Close, m.last == Pin, m.last == Resume && m.resumed:
		m.lasted(&m.writing, 0)
		if plant.ReturnUnwritten {
			return m.enter(OnKafka, "")
		}
		return do(Write)
	case m.got(Write, InUse), m.did(Write) && (v.Guard.Contested || m.unselected()):
		m.failures = 0
		return m.enter(OnKafka, "")
	case m.did(Write), m.result.Outcome == Denied && m.last != Leave && !m.leased():
		return do(Leave)
	case m.last == Leave && m.result.Outcome != Failed:
		return m.enter(Unguarded, "")
	case m.last == Write && m.leased() && (m.result.Outcome == Denied || m.lasted(&m.writing, writePatience)):
		m.backOff()
		return m.enter(Guarded, "the return will be tried again: "+m.result.Error)
	case m.last == Leave:
		m.resumed = false
	}
	return m.stay(retryPoll, "the group waits for Kafka: "+m.result.Error)
}

func (m *Machine) awaitRevocation() Action {
	v := m.view
	if m.leased() {
		m.unsafe = time.Time{}
	}
	switch {
	case !m.leased() && m.lasted(&m.unsafe, urgentPatience), m.now.Sub(m.began) >= maxPatience, plant.ReturnUnrevoked,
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

func (m *Machine) holdsUpReturn(member Member) bool {
	return m.mayOwn(member) && !m.hasSuccessor(member)
}

// hasSuccessor reports whether the instance id of a static member has joined at Kafka, which would have fenced it there.
func (m *Machine) hasSuccessor(member Member) bool {
	return member.Instance != "" && slices.ContainsFunc(m.kafka.Members, func(other Member) bool { return other.Instance == member.Instance })
}
