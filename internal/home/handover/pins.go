package handover

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

// pinTime is how long Kafka's group must have been stable before its members count as having begun at their pins.
const pinTime = 10 * time.Second

// pinState is the knowledge of the pins that the last hand-over has left in Kafka's group.
type pinState struct {
	found, ended bool
	hadMembers   bool
	retryAt      time.Time
	triedEmpty   bool // the last attempt was for an empty group
}

// onKafkaWithPins is onKafka, and ends the pins once they have served: otherwise each start of a group that never commits would replay.
func (m *Machine) onKafkaWithPins() Action {
	p := &m.pins
	if m.last == FindPins || m.last == EndPins {
		p.ended = m.result.Outcome == OK || m.result.Outcome == Denied
		p.found = p.found || m.result.Outcome == Pending
		if !m.got(FindPins, Pending) {
			p.retryAt = m.now.Add(pinTime)
		}
		return do(Describe)
	}
	if p.ended || len(m.view.Record.Spec.Topics) == 0 {
		return m.onKafka()
	}
	if m.did(Describe) && !m.kafka.HasGuard && !m.view.Guard.Held {
		if a, due := m.tendPins(); due {
			return a
		}
	}
	a := m.onKafka()
	if a.Op == Store && a.Record.Phase == home.None || a.Op == Wait && a.Timeout > boundPoll && p.found {
		return wait(boundPoll)
	}
	return a
}

// tendPins follows a description of Kafka's group.
func (m *Machine) tendPins() (a Action, due bool) {
	p, empty := &m.pins, len(m.kafka.Members) == 0 && !m.kafka.Rebalancing
	p.hadMembers = p.hadMembers || len(m.kafka.Members) > 0
	mayTry := !m.now.Before(p.retryAt)
	switch {
	case !p.found:
		return do(FindPins), mayTry
	case empty && !p.hadMembers && m.now.Sub(m.began) < arrivalTime:
		return wait(boundPoll), true
	case empty && (mayTry || !p.triedEmpty), mayTry && !m.settled.IsZero() && m.now.Sub(m.settled) >= pinTime:
		p.triedEmpty = empty
		return m.forMembers(EndPins), true
	}
	return a, false
}

// forMembers returns an action with the members of Kafka's group.
func (m *Machine) forMembers(op Op) Action {
	a := do(op)
	a.Spec = m.kafka.Spec
	for _, member := range m.kafka.Members {
		a.Members = append(a.Members, member.ID)
	}
	return a
}
