package handover

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// A takeover waits until all members have revoked, replaces them by the guard member, and makes the offsets of both sides equal while
// neither has an owner. That of an empty group needs no revocation and no guard member.

const (
	// firstPatience is how long members pause for a slow one, or for a step that fails. The latter doubles with each failure, up to maxPatience.
	firstPatience = 15 * time.Second
	// silence is the time without a request after which a member has died, or waits at Kafka for one that has.
	silence = 6 * time.Second

	joinedAtKafka = "a member has joined at Kafka during the takeover"
)

func (m *Machine) takingOver(r *Result) Action {
	m.spec = m.view.Record.Spec
	return m.run(r)
}

// takeoverPatience counts from when members began to pause. The clock restarts while a park waits for a dead member, and for the copy.
func (m *Machine) takeoverPatience() time.Duration {
	return min(firstPatience<<m.failures, maxPatience)
}

func (m *Machine) wasEmpty() bool { return len(m.view.Record.Spec.ClientIDs) == 0 }

func (m *Machine) takeoverDescribe(r *Result) Action {
	m.lasted(&m.clock, 0)
	switch {
	case r == nil && m.wasEmpty() && m.now.Sub(m.began) < routeDelay:
		return m.pause(handOverPoll)
	case r == nil:
		return m.act()
	case r.Outcome != OK:
		return m.takeoverFailed(r)
	case !m.wasEmpty():
		return m.goTo(takeoverRevoke)
	case !m.kafka.empty():
		return m.abandon(joinedAtKafka)
	}
	m.clock = m.now
	return m.goTo(takeoverClose)
}

func (m *Machine) takeoverRevoke(r *Result) Action {
	switch {
	case r == nil:
		return m.askMembers()
	case r.Outcome != OK:
		return m.takeoverFailed(r)
	case m.strangers(r) > 0:
		return m.abandon(joinedAtKafka)
	case m.obstacle(r) != "": // a gateway that has restarted learns of a session only now
		return m.abandon(staysOnKafka + m.obstacle(r))
	}
	dead := func(member Member) bool { return m.now.Sub(r.Sightings[member.ID].At) >= silence }
	switch p, owners := m.reviewRevocation(r); {
	case p == revoked, plant.TakeoverUnrevoked:
		return m.goTo(takeoverJoin)
	case p == outlasted:
		return m.giveUp(m.blameSlow(owners[0]))
	case m.view.Urged && slices.ContainsFunc(owners, dead): // a group that keeps crashing would always have another
		m.clock = m.now
		return m.stay(handOverPoll, "the takeover waits for the session of a member that has died")
	case p == heldUp && m.now.Sub(m.clock) >= firstPatience:
		return m.abandon("the takeover " + m.slowCause())
	}
	return m.pause(handOverPoll)
}

// blameSlow returns the refusal of a takeover that a member has outlasted.
func (m *Machine) blameSlow(slow Member) (reason string, blamed []Member) {
	m.slow = slowMembers{}
	return "it stays on Kafka until the member " + slow.ID + " has left, which does not give up its partitions in time", []Member{slow}
}

// takeoverJoin replaces the members by the guard member.
func (m *Machine) takeoverJoin(r *Result) Action {
	switch {
	case r == nil:
		a := m.actAsGuard()
		a.Remove = idsOf(m.kafka.Members)
		return a
	case r.Outcome == InUse:
		return m.abandon(joinedAtKafka)
	case r.Outcome != OK:
		return m.takeoverFailed(r)
	}
	m.clock = m.now
	return m.goTo(takeoverClose)
}

// takeoverClose keeps the daemon's group from taking a commit beside the copy.
func (m *Machine) takeoverClose(r *Result) Action {
	switch {
	case r == nil:
		m.own, m.slow = ownRestricted, slowMembers{}
		return m.act()
	case r.Outcome != OK:
		return m.takeoverFailed(r)
	}
	return m.goTo(takeoverCopy)
}

func (m *Machine) takeoverCopy(r *Result) Action {
	switch {
	case plant.OffsetsUncopied:
		return m.goTo(takeoverWrite)
	case r == nil:
		return m.act()
	case r.Outcome != OK:
		return m.takeoverFailed(r)
	case m.wasEmpty(), plant.StartUnpinned:
		return m.goTo(takeoverWrite)
	}
	return m.goTo(takeoverPin)
}

func (m *Machine) takeoverPin(r *Result) Action {
	switch {
	case r == nil:
		return m.act()
	case r.Outcome != OK:
		return m.takeoverFailed(r)
	}
	return m.goTo(takeoverWrite)
}

// takeoverWrite proves that Kafka takes the guard member's commits, and only then makes the daemon the home.
func (m *Machine) takeoverWrite(r *Result) Action {
	switch {
	case r == nil:
		return m.act()
	case m.wasEmpty(): // it only updates the link
		return m.enter(home.Unguarded, "")
	case r.Outcome != OK:
		return m.takeoverFailed(r)
	case !m.leased():
		return m.postpone("the guard member has lost its session")
	case m.view.Guard.Contested:
		return m.enter(home.OnKafka, joinedAtKafka)
	}
	m.failures, m.fitness = 0, fitness{}
	return m.enter(home.Guarded, "")
}

// takeoverAbandon gives Kafka the positions that the members have forgotten. If that fails, the revocation was like any eager rebalance.
func (m *Machine) takeoverAbandon(r *Result) Action {
	switch {
	case r == nil:
		return m.act()
	case r.Outcome == Failed && !m.overdue():
		return m.pause(retryPoll)
	}
	return m.enter(home.OnKafka, m.abandoned)
}

// takeoverFailed is how each step of a takeover fails: it is tried again until its deadline, unless Kafka has refused it.
func (m *Machine) takeoverFailed(r *Result) Action {
	switch {
	case r.Outcome == Refused:
		return m.giveUp("it stays on Kafka until a member restarts: "+r.Error, nil)
	case r.Outcome == Denied, m.overdue(): // the ACL has gone since the proof, and the next attempt needs another
		return m.postpone(r.Error)
	}
	return m.stay(handOverPoll, r.Error)
}

// abandon is safe at any point of a takeover, because Kafka has all commits until the record says otherwise.
func (m *Machine) abandon(reason string) Action {
	m.abandoned, m.clock = reason, time.Time{}
	return m.goTo(takeoverAbandon)
}

func (m *Machine) postpone(cause string) Action {
	m.backOff()
	return m.abandon("the takeover will be tried again: " + cause)
}
