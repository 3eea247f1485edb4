package handover

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// A group goes on without its guard member. The leader then watches Kafka's group, and stops the daemon's only for a reader there.

const (
	// maxDeniedPause bounds the time between two joins that Kafka's ACLs deny. Each denial is a line in a broker's log.
	maxDeniedPause = 30 * time.Second
	// topicsTime is how long a rebalance at Kafka may hide its members' topics before they count as readers. It outlasts Kafka's initial
	// rebalance delay, and ends before the members of a starting group get partitions without a guard member.
	topicsTime = 4 * time.Second
	// liveTime outlasts the usual session, which a new leader also gives to members that are long gone.
	liveTime = time.Minute

	noGuard = "it has no guard member: "
)

// lapseState is the knowledge of a group's time without a guard member. It ends when Kafka becomes the home.
type lapseState struct {
	exposed      bool      // members run, or are about to, and no guard member can be had
	lost         bool      // the group has had one since it started
	stranger     bool      // Kafka's group had a reader of the same topics, or its commits, when it was last seen
	unwritten    bool      // Kafka may have accepted a reset before the present guard member joined
	needsKafka   bool      // the group is to return because of View.Hidden
	slowReturn   bool      // a return has failed since the group became empty
	live         bool      // the members are known to run
	membersSince time.Time // zero: the group is empty
}

// Exposed reports whether a running group lacks the guard member that it should have.
func (m *Machine) Exposed() bool { return m.lapse.exposed }

func (m *Machine) noteMembers() {
	v, l := m.view, &m.lapse
	l.slowReturn = l.slowReturn && !v.active()
	if v.Record.Phase != home.Returning { // which removes the members
		l.needsKafka = v.Enabled && v.Hidden != "" && v.Own.Bound == ""
	}
	switch {
	case v.Record.Phase.AtKafka():
		*l = lapseState{}
	case !v.active():
		l.membersSince = time.Time{}
	case v.Joining, m.lasted(&l.membersSince, liveTime), m.holds() && v.Record.Phase == home.Guarded && !l.unwritten:
		l.live = true
	}
}

func (m *Machine) withoutGuard(r *Result) Action {
	m.unguarded = m.unguarded || m.lapse.lost
	switch duty := m.idleDuty(); {
	case m.step == open, m.within(duty):
		return m.run(r)
	case duty == seek && r != nil && r.Outcome != OK:
		return m.joinLater(r)
	}
	return m.begin(idle)
}

// idleDuty returns the first step of the procedure that is due; idle if there is none. Any other is interrupted. A group needs a guard
// member if it has members, or must not start on Kafka.
func (m *Machine) idleDuty() step {
	switch v := m.view; {
	case m.mustRewind():
		return rewind
	case v.Guard.Contested, v.Guard.Held && !v.wantsGuard(): // after a failed join the other member may have partitions
		return idleLeave
	case m.holds(), !v.wantsGuard():
		return idle
	case m.lapse.lost && v.Duplicates, v.active() && v.Record.Phase == home.Unguarded && v.Record.Mark != 0:
		return seek
	}
	return idle
}

func (m *Machine) idle(*Result) Action {
	switch v, duty := m.view, m.idleDuty(); {
	case duty != idle:
		return m.goTo(duty)
	case m.holds():
		return m.enterGuarded()
	case v.Record.Phase == home.Unguarded && m.needsNoRecord():
		return m.enter(home.None, "")
	case v.active() && v.wantsGuard(): // the guard member needs a record with a mark
		return m.enter(home.Unguarded, "")
	}
	return m.stop()
}

// idleLeave is repeated for as long as it is due.
func (m *Machine) idleLeave(*Result) Action { return m.act() }

func (m *Machine) needsNoRecord() bool {
	v := m.view
	return !v.Enabled || !v.Record.FromKafka && (!v.Mirrored || !v.active() && m.resumed) || !v.Stored && !v.active()
}

func (m *Machine) enterGuarded() Action {
	a := m.enter(home.Guarded, "")
	if m.unguarded { // the members have their partitions already
		a.Record.Since = m.view.Record.Since
	}
	m.failures = 0
	m.retryAt = time.Time{}
	m.lapse = lapseState{unwritten: true, live: m.lapse.live, membersSince: m.lapse.membersSince}
	return a
}

// seek joins Kafka's group, and watches it between the attempts.
func (m *Machine) seek(*Result) Action {
	if m.now.Before(m.joinAt) {
		return m.goTo(seekDescribe)
	}
	return m.joinWhenDue()
}

func (m *Machine) joinWhenDue() Action {
	switch {
	case m.now.Before(m.joinAt):
		return m.pause(min(m.joinAt.Sub(m.now), kafkaPoll))
	case !m.resumed || m.view.Guard.Held:
		return m.goTo(seekResume)
	}
	return m.goTo(seekJoin)
}

func (m *Machine) seekDescribe(r *Result) Action {
	switch {
	case r == nil:
		return m.act()
	case r.Outcome != OK:
		return m.joinLater(r)
	case len(m.kafka.Members) == 0:
		m.visited = time.Time{}
	case !m.kafka.HasGuard:
		return m.besideMembers()
	}
	if m.lapse.needsKafka && !m.now.Before(m.retryAt) {
		m.backOff() // Kafka may deny the offsets too
		return m.enter(home.Returning, HiddenReason(m.view.Hidden))
	}
	return m.joinWhenDue()
}

// seekResume looks for a guard member that an earlier leader, or a join without a response, has left.
func (m *Machine) seekResume(r *Result) Action {
	switch {
	case r == nil:
		return m.actAsGuard()
	case r.Outcome != OK && r.Outcome != Lost:
		return m.joinLater(r)
	}
	return m.goTo(seek)
}

// seekJoin is interrupted by idle once the guard member is held.
func (m *Machine) seekJoin(r *Result) Action {
	switch {
	case r == nil:
		return m.actAsGuard()
	case r.Outcome == InUse:
		return m.goTo(seekDescribe)
	case r.Outcome != OK:
		return m.joinLater(r)
	}
	return m.pause(handOverPoll)
}

// joinLater follows a failure. A group starts while Kafka is down, but not while its coordinator moves.
func (m *Machine) joinLater(r *Result) Action {
	elapsed := m.now.Sub(m.began)
	pause := min(retryPoll+elapsed/4, firstBackoff)
	if r.Outcome != Failed {
		pause = min(firstBackoff+elapsed/4, maxDeniedPause)
	}
	if !m.now.Before(m.joinAt) {
		m.joinAt = m.now.Add(pause)
	}
	pause = min(pause, kafkaPoll)
	if m.step == seekDescribe && r.Outcome == Denied { // it can neither watch Kafka's group nor return
		pause, m.retryAt = m.joinAt.Sub(m.now), m.joinAt
	}
	m.unguarded = m.unguarded || r.Outcome != Failed || elapsed >= requestTimeout
	m.lapse.exposed = m.unguarded
	return m.stay(pause, noGuard+r.Error)
}

// besideMembers stops the group for a reader on Kafka, unless the group cannot return.
func (m *Machine) besideMembers() Action {
	theirs := &m.kafka
	if known := &m.fitness.stable; slices.ContainsFunc(known.Members, m.isMember) { // a rebalance hides their topics
		theirs = known
	}
	if len(theirs.Spec.Topics) > 0 {
		m.visited = time.Time{}
	} else if !m.lasted(&m.visited, topicsTime) { // a classic group shows no topics in a rebalance
		return m.stay(retryPoll, noGuard+"a member is joining at Kafka")
	}
	if len(theirs.Spec.Topics) > 0 && !m.hasReader(theirs) {
		return m.besideVisitors()
	}
	m.lapse.exposed = true
	if m.view.Own.Bound == "" && !m.view.NeverMirrored && !plant.StrangerIgnored {
		return m.stopForStranger()
	}
	m.unguarded = true
	m.joinAt = m.now.Add(firstBackoff)
	return m.stay(kafkaPoll, noGuard+"Kafka's group has other members")
}

// besideVisitors waits for the next attempt to join. The last one may have met their rebalance.
func (m *Machine) besideVisitors() Action {
	if !m.now.Before(m.joinAt) {
		m.joinAt = m.now.Add(retryPoll)
		m.reason = noGuard + "members of other topics rebalance at Kafka"
	}
	m.unguarded = m.unguarded || m.now.Sub(m.began) >= requestTimeout
	m.lapse.exposed = m.unguarded
	return m.joinWhenDue()
}

// hasReader reports whether a description of Kafka's group shows a member that reads one of the group's own topics, or may.
func (m *Machine) hasReader(g *Group) bool {
	return g.HasRegex || plant.VisitorReturns || slices.ContainsFunc(g.Spec.Topics, func(topic string) bool {
		return slices.Contains(m.spec.Topics, topic) || slices.Contains(m.view.Topics, topic)
	})
}

func (m *Machine) stopForStranger() Action {
	m.lapse.stranger = true
	return m.enter(home.Returning, "it has members on Kafka too")
}
