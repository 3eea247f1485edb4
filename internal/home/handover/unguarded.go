package handover

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// A group goes on without its guard member. The leader then watches Kafka's group, and stops the daemon's only for a member there.

const (
	// maxDeniedPause bounds the time between two joins that Kafka's ACLs deny. Each denial is a line in a broker's log.
	maxDeniedPause = 30 * time.Second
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
	denied       bool      // Kafka's ACLs have denied a guard member since the last one
	unmirrored   bool      // View.NeverMirrored has held since then; a stranger's commits can hide that later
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
	l.denied = l.denied || m.got(Join, Denied) || m.got(Probe, Denied)
	l.unmirrored = l.unmirrored || l.denied && v.NeverMirrored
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

// holds reports whether the guard member's session cannot have expired.
func (m *Machine) holds() bool { return m.view.Guard.Held && m.now.Before(m.view.Guard.Until) }

// write overwrites the commits that Kafka has accepted only because it took a running group for empty.
func (m *Machine) write() Action {
	if m.lapse.unwritten && m.lapse.live && m.holds() {
		return do(Overwrite)
	}
	return do(Write)
}

// withoutGuard gets a guard member for a group of the daemon that has members, or that must not start on Kafka.
func (m *Machine) withoutGuard() Action {
	v := m.view
	m.unguarded = m.unguarded || m.lapse.lost
	switch {
	case v.Guard.Contested, v.Guard.Held && !v.wantsGuard(): // after a failed join the other member may have partitions
		return do(Leave)
	case m.holds():
		return m.enterGuarded()
	case m.lapse.lost && v.Duplicates && v.wantsGuard():
		return m.seekGuard()
	case v.Record.Phase == home.Unguarded && m.needsNoRecord():
		return m.enter(home.None, "")
	case !v.active():
		return Action{Op: Stop}
	case v.Own.Foreign:
		m.unguarded = true
		m.lapse.exposed = false
		return m.stay(kafkaPoll, "stop all members before a return to Kafka: "+v.Own.Bound)
	case !v.wantsGuard():
		return Action{Op: Stop}
	case v.Record.Phase == home.None, v.Marks && v.Record.Mark == 0:
		return m.enter(home.Unguarded, "")
	}
	return m.seekGuard()
}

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

// seekGuard joins Kafka's group, and watches it between the attempts.
func (m *Machine) seekGuard() Action {
	if m.did(Describe) && len(m.kafka.Members) == 0 {
		m.visited = time.Time{}
	}
	switch outcome := m.result.Outcome; {
	case m.got(Join, InUse):
		return do(Describe)
	case m.did(Describe) && len(m.kafka.Members) > 0 && !m.kafka.HasGuard:
		return m.besideMembers()
	case m.did(Describe) && m.lapse.needsKafka && !m.now.Before(m.retryAt):
		m.backOff() // Kafka may deny the offsets too
		return m.enter(home.Returning, HiddenReason(m.view.Hidden))
	case m.last != Wait && outcome != OK && outcome != Lost:
		return m.joinLater()
	case m.now.Before(m.joinAt) && m.last == Wait && !m.blind:
		return do(Describe)
	case m.now.Before(m.joinAt):
		return wait(min(m.joinAt.Sub(m.now), kafkaPoll))
	case !m.resumed || m.view.Guard.Held:
		return m.resume()
	}
	return Action{Op: Join, Timeout: joinTimeout, Spec: m.spec}
}

// joinLater follows a failure. A group starts while Kafka is down, but not while its coordinator moves.
func (m *Machine) joinLater() Action {
	elapsed := m.now.Sub(m.began)
	pause := min(retryPoll+elapsed/4, firstBackoff)
	if m.result.Outcome != Failed {
		pause = min(firstBackoff+elapsed/4, maxDeniedPause)
	}
	if !m.now.Before(m.joinAt) {
		m.joinAt = m.now.Add(pause)
	}
	m.blind = m.got(Describe, Denied)
	m.unguarded = m.unguarded || m.result.Outcome != Failed || elapsed >= requestTimeout
	m.lapse.exposed = m.unguarded
	return m.stay(min(pause, kafkaPoll), noGuard+m.result.Error)
}

// besideMembers stops the group for members on Kafka, unless they read other topics or the group cannot return.
func (m *Machine) besideMembers() Action {
	theirs := m.kafka.Spec.Topics
	if known := &m.fitness.stable; slices.ContainsFunc(known.Members, m.isMember) { // a rebalance hides their topics
		theirs = known.Spec.Topics
	}
	overlaps := m.readsAny(theirs)
	if len(theirs) > 0 {
		m.visited = time.Time{}
	} else if overlaps = m.view.Joining || m.lasted(&m.visited, requestTimeout); !overlaps { // a classic group shows no topics in a rebalance
		return m.stay(retryPoll, noGuard+"a member is joining at Kafka")
	}
	m.lapse.exposed = true
	// They may have begun by auto.offset.reset, and the group would resume at their commits.
	maySkip := m.view.NeverMirrored && !m.lapse.lost || m.lapse.unmirrored
	if overlaps && m.view.Own.Bound == "" && !maySkip && !plant.StrangerIgnored {
		return m.stopForStranger()
	}
	m.unguarded = true
	m.joinAt = m.now.Add(firstBackoff)
	return m.stay(kafkaPoll, noGuard+"Kafka's group has other members")
}

func (m *Machine) readsAny(topics []string) bool {
	return slices.ContainsFunc(topics, func(topic string) bool { return slices.Contains(m.spec.Topics, topic) })
}

func (m *Machine) stopForStranger() Action {
	m.lapse.stranger = true
	return m.enter(home.Returning, "it has members on Kafka too")
}

// findGuard learns whether a guarded group still has its guard member, after an election or a session without a heartbeat.
func (m *Machine) findGuard() Action {
	v := m.view
	m.merging = time.Time{}
	switch {
	case m.resumed && !v.Guard.Held:
		return m.guardLost()
	case m.got(Resume, Denied), m.got(Describe, Denied):
		return m.goOn(m.result.Error)
	case m.last != Wait && m.result.Outcome != OK:
		m.lapse.exposed = v.active() && m.now.Sub(m.began) >= requestTimeout
		return m.stay(retryPoll, "its guard member may have expired: "+m.result.Error)
	case !v.Guard.Held, m.did(Describe) && !m.kafka.HasGuard:
		return m.resume()
	case m.last == Describe:
		return wait(kafkaPoll)
	}
	return do(Describe)
}

// guardLost lets the group go on. But if this leader has never had the guard member, the daemons may have been away or restored, and
// Kafka's newer commits count, unless the ACLs have kept the mirror from writing offsets at which they could have begun.
func (m *Machine) guardLost() Action {
	switch {
	case m.hadGuard || m.view.Own.Parked || m.lapse.unmirrored:
	case m.last == Resume && m.view.NeverMirrored:
		return Action{Op: Probe, Timeout: requestTimeout, Spec: m.spec}
	case m.last != Write && m.last != Describe && m.view.active(): // a write takes many round trips, during which both sides would consume
		return do(Describe)
	case m.did(Describe) && len(m.kafka.Members) > 0 && !m.kafka.HasGuard && m.readsAny(m.kafka.Spec.Topics) &&
		m.view.Own.Bound == "" && !plant.StrangerIgnored:
		m.lapse.lost, m.lapse.exposed = true, true
		return m.stopForStranger()
	case m.last != Write:
		return do(Write)
	case m.got(Write, InUse):
		m.lapse.stranger = true
		return m.enter(home.Returning, "another client has used its group on Kafka")
	case m.got(Write, Failed) && !m.lasted(&m.writing, requestTimeout):
		return wait(retryPoll)
	}
	return m.goOn("its session at Kafka has ended")
}

func (m *Machine) goOn(cause string) Action {
	m.lapse.lost = m.view.active() || m.view.Duplicates
	m.lapse.exposed = m.lapse.lost
	return m.enter(home.Unguarded, noGuard+cause)
}

// holdOff keeps a newcomer waiting at Kafka. Once it has gone, a new guard member takes over: the old one would not notice the next.
func (m *Machine) holdOff() Action {
	m.merging = time.Time{}
	m.holdsOff = true
	switch {
	case m.last == Wait:
		return do(Describe)
	case m.did(Describe) && len(m.kafka.Members) == 0:
		return Action{Op: Join, Timeout: joinTimeout, Spec: m.spec}
	case m.did(Describe) && m.view.Own.Parked && m.kafka.Rebalancing && !m.kafka.Spec.Consumer:
		return m.resume() // it completes the rebalance: Kafka keeps a member that waits in its join for minutes after its exit
	}
	return m.stay(2*guardPoll, "a member waits at Kafka until the group is empty on the daemon: "+m.view.Own.Bound)
}

// HoldsOff reports whether a member waits at Kafka for a group that cannot return while it runs.
func (m *Machine) HoldsOff() bool { return m.holdsOff }
