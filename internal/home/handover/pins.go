package handover

import (
	"time"
)

// The pins that a hand-over leaves in Kafka's group end once they have served: otherwise each start of a group that never commits would
// replay.

// pinTime is how long Kafka's group must have been stable before its members count as having begun at their pins.
const pinTime = 10 * time.Second

type pinStage uint8

const (
	pinsUnknown pinStage = iota
	pinsFound
	pinsEnded // or there were none, or the daemon may not end them
)

// pinState is the knowledge of the pins that the last hand-over has left in Kafka's group.
type pinState struct {
	stage      pinStage
	hadMembers bool
	retryAt    time.Time
	triedEmpty bool // the last attempt was for an empty group
}

func (m *Machine) mayHavePins() bool {
	return m.pins.stage != pinsEnded && len(m.view.Record.Spec.Topics) > 0
}

// tendPins follows a description of Kafka's group.
func (m *Machine) tendPins() (a Action, due bool) {
	p, empty := &m.pins, m.kafka.empty()
	p.hadMembers = p.hadMembers || len(m.kafka.Members) > 0
	switch mayTry := !m.now.Before(p.retryAt); {
	case !m.mayHavePins(), !empty && m.asksSlowMembers(): // those may yet resume at them
	case p.stage == pinsUnknown:
		if mayTry {
			return m.goTo(kafkaFindPins), true
		}
	case empty && !p.hadMembers && m.now.Sub(m.began) < arrivalTime:
		return m.pause(boundPoll), true
	case empty && (mayTry || !p.triedEmpty), mayTry && !m.settled.IsZero() && m.now.Sub(m.settled) >= pinTime:
		p.triedEmpty = empty
		return m.goTo(kafkaEndPins), true
	}
	return a, false
}

func (m *Machine) kafkaFindPins(r *Result) Action {
	switch {
	case r == nil:
		return m.act()
	case r.Outcome == Pending:
		m.pins.stage = pinsFound
	case r.Outcome == OK, r.Outcome == Denied:
		m.pins.stage = pinsEnded
	default:
		m.pins.retryAt = m.now.Add(pinTime)
	}
	return m.goTo(kafkaWatch)
}

func (m *Machine) kafkaEndPins(r *Result) Action {
	switch {
	case r == nil:
		return m.actForMembers()
	case r.Outcome == OK, r.Outcome == Denied:
		m.pins.stage = pinsEnded
	default:
		m.pins.retryAt = m.now.Add(pinTime)
	}
	return m.goTo(kafkaWatch)
}
