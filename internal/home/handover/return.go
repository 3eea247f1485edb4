package handover

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// A return empties the daemon's group, and gives Kafka its offsets. Only then, or once Kafka has passed them, is Kafka the home. The end
// of an empty group's guard member takes the same steps, and leaves the group on the daemon.

const (
	// urgentPatience is how long members get for their revocation when Kafka's members may have partitions.
	urgentPatience = 5 * time.Second
	// writePatience is how long members pause while Kafka does not take the offsets for a newcomer that waits there.
	writePatience = 30 * time.Second

	waitsForTransaction = "the return waits for an open transaction"
)

func (m *Machine) returning(r *Result) (a Action) {
	if m.within(returnUnpark) && m.revocationOverdue() {
		a = m.begin(returnClose)
	} else {
		a = m.run(r)
	}
	// The gateways hold the joins of an empty group's next start. But only a resumed session tells whether a newcomer waits.
	a.Brief = a.Op != Resume && !m.boundForKafka() && !m.lapse.stranger
	return a
}

// revocationOverdue is the deadline of the steps before returnClose.
func (m *Machine) revocationOverdue() bool {
	g := m.view.Guard
	urgent := m.lapse.stranger || m.view.Restored || !m.leased() && (g.Contested || m.guardIsGone())
	if !urgent {
		m.unsafe = time.Time{}
	}
	return urgent && m.lasted(&m.unsafe, urgentPatience) || m.now.Sub(m.began) >= maxPatience || plant.ReturnUnrevoked
}

// returnUnpark sends the joins that wait in the daemon's group back to the gateways, which note that those members have revoked.
func (m *Machine) returnUnpark(r *Result) Action {
	if r == nil {
		m.own = ownRestricted
		return m.act()
	}
	if r.Outcome == OK {
		m.departed = r.Departed
	}
	switch {
	case !m.resumed:
		return m.goTo(returnListen)
	case m.view.Guard.Contested && m.leased():
		return m.goTo(returnDescribe)
	}
	return m.goTo(returnRevoke)
}

// returnListen continues the guard member's session after an election, so that it lasts for the revocation.
func (m *Machine) returnListen(r *Result) Action {
	if r == nil {
		return m.actAsGuard()
	}
	return m.goTo(returnRevoke)
}

// returnDescribe looks for the successors of static members.
func (m *Machine) returnDescribe(r *Result) Action {
	if r == nil {
		return m.act()
	}
	return m.goTo(returnRevoke)
}

func (m *Machine) returnRevoke(r *Result) Action {
	switch {
	case r == nil:
		return m.askMembers()
	case r.Outcome != OK:
		return m.pause(handOverPoll)
	}
	m.running = nil
	paused := false
	for _, member := range m.view.Own.Members {
		released := r.Sightings[member.ID].Released == m.epoch
		paused = paused || released && !m.isSlow(member)
		if member.Instance != "" && (released || m.runs(r, member)) {
			m.running = append(m.running, member.Instance)
		}
	}
	switch p, _ := m.reviewRevocation(r); {
	case p == revoked, p == outlasted:
		return m.goTo(returnClose)
	case p == heldUp && paused && m.leased() && m.boundForKafka() && !m.lapse.stranger: // nobody has partitions at Kafka meanwhile
		return m.goTo(returnCallOff)
	}
	return m.pause(handOverPoll)
}

// returnCallOff lets the members that have revoked work on, until the slow ones have. It first completes the positions that they have
// forgotten; if that fails, they resume at those that the phase began with.
func (m *Machine) returnCallOff(r *Result) Action {
	if r == nil {
		return m.act()
	}
	m.own = ownMerging
	return m.enter(home.Guarded, "the return "+m.slowCause())
}

// returnClose removes the members, and waits until no transaction can change the offsets.
func (m *Machine) returnClose(r *Result) Action {
	switch {
	case r == nil:
		m.own, m.slow = ownRestricted, slowMembers{}
		return m.act()
	case r.Outcome == Pending && m.view.Staged && !m.boundForKafka() && !m.lapse.stranger && !m.view.Restored: // the next member may be the one to abort it
		return m.enter(home.Guarded, "it has an open transaction")
	case r.Outcome == Pending && plant.ReturnInTransaction:
	case r.Outcome == Pending && m.view.Staged && m.now.Sub(m.began) >= slowAfter:
		return m.goTo(returnSuccessors)
	case r.Outcome == Pending:
		return m.stay(handOverPoll, waitsForTransaction)
	case r.Outcome == Failed:
		return m.pause(retryPoll)
	case !m.pinned:
		return m.goTo(returnPin)
	}
	return m.goToWrite()
}

// returnSuccessors looks for the successors of static members, once a transaction has stayed open for long.
func (m *Machine) returnSuccessors(r *Result) Action {
	if r == nil {
		return m.act()
	}
	return m.goTo(returnAbort)
}

// returnAbort ends the transactions of the members that have a successor, which may wait for the return before it does so itself.
func (m *Machine) returnAbort(r *Result) Action {
	switch {
	case r == nil:
		return m.abortSuperseded()
	case r.Outcome != OK:
		return m.stay(retryPoll, waitsForTransaction+": "+r.Error)
	}
	return m.stay(retryPoll, waitsForTransaction)
}

// abortSuperseded names the instance ids that wait at Kafka behind the guard member, unless they may still run on the daemon.
func (m *Machine) abortSuperseded() Action {
	a := m.act()
	for _, successor := range m.kafka.Members {
		isMember := slices.ContainsFunc(m.view.Own.Members, func(member Member) bool {
			return member.Instance == successor.Instance && !slices.Contains(m.departed, member.ID)
		})
		if successor.Instance != "" && m.leased() && !isMember && !slices.Contains(m.running, successor.Instance) {
			a.Members = append(a.Members, successor.Instance)
		}
	}
	return a
}

// returnPin is tried again only while the guard member keeps Kafka's members waiting, and within the patience from the phase's start.
func (m *Machine) returnPin(r *Result) Action {
	switch {
	case r == nil:
		return m.act()
	case r.Outcome != OK && m.leased() && m.now.Sub(m.began) < m.returnPatience():
		return m.stay(retryPoll, r.Error)
	}
	return m.goToWrite()
}

func (m *Machine) goToWrite() Action {
	if !m.resumed {
		return m.goTo(returnResume)
	}
	m.pinned = true
	m.lasted(&m.clock, 0)
	if m.mustOverwrite() {
		return m.goTo(returnOverwrite)
	}
	return m.goTo(returnWrite)
}

// returnResume finds the guard member, without which Kafka takes no commit for a group that has one.
func (m *Machine) returnResume(r *Result) Action {
	switch {
	case r == nil:
		return m.actAsGuard()
	case m.resumed:
		m.pinned = true
		return m.goTo(returnClose)
	}
	return m.writeFailed(r)
}

func (m *Machine) returnWrite(r *Result) Action {
	switch {
	case plant.ReturnUnwritten:
		return m.arriveAtKafka()
	case r == nil:
		return m.act()
	case r.Outcome == InUse:
		return m.arriveAtKafka()
	case r.Outcome == Behind:
		m.lapse.stranger, m.lapse.exposed = true, true
		return m.stay(2*retryPoll, r.Error)
	}
	return m.afterWrite(r)
}

// returnOverwrite takes the place of returnWrite if the present guard member has not written yet.
func (m *Machine) returnOverwrite(r *Result) Action {
	if r == nil {
		return m.act()
	}
	return m.afterWrite(r)
}

func (m *Machine) afterWrite(r *Result) Action {
	switch {
	case r.Outcome != OK:
		return m.writeFailed(r)
	case m.boundForKafka():
		return m.arriveAtKafka()
	case m.view.Scaled && m.view.Guard.Contested:
		return m.enter(home.Guarded, "an instance has joined at Kafka")
	}
	return m.goTo(returnLeave)
}

func (m *Machine) arriveAtKafka() Action {
	m.failures = 0
	return m.enter(home.OnKafka, "")
}

func (m *Machine) writeFailed(r *Result) Action {
	if (r.Outcome == Denied || r.Outcome == Refused) && !m.leased() {
		return m.goTo(returnLeave)
	}
	return m.returnFailed(r)
}

// returnLeave ends the guard member of a group that stays on the daemon.
func (m *Machine) returnLeave(r *Result) Action {
	switch {
	case r == nil:
		return m.act()
	case r.Outcome == Failed:
		return m.returnFailed(r)
	}
	m.lapse = lapseState{}
	return m.enter(home.Unguarded, "")
}

// returnPatience counts from the first write.
func (m *Machine) returnPatience() time.Duration {
	if m.boundForKafka() {
		return writePatience
	}
	return requestTimeout
}

// returnFailed calls the return off in time, so that the group does not depend on Kafka. Only a stranger keeps it stopped.
func (m *Machine) returnFailed(r *Result) Action {
	if m.lapse.stranger || r.Outcome != Denied && !m.overdue() {
		return m.stay(retryPoll, "the group waits for Kafka: "+r.Error)
	}
	m.lapse.slowReturn = !m.boundForKafka()
	m.backOff()
	return m.enter(home.Guarded, "the return will be tried again: "+r.Error)
}

// HiddenReason explains [View.Hidden] to an operator.
func HiddenReason(topic string) string {
	return "the daemon's user may not describe topic " + topic + ", so the daemon cannot store its offsets; grant it READ on the topic"
}

// MayReturn reports whether, as of the last call of Next, a topic like [View.Hidden] would soon take the group to Kafka.
func (m *Machine) MayReturn() bool {
	v := m.view
	return v.Enabled && v.Own.Bound == "" && (v.Record.Phase == home.Returning || m.awaited == aStore || !m.now.Before(m.retryAt))
}
