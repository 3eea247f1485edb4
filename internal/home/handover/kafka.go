package handover

import (
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

// A group on Kafka is watched until all its members come through the daemons, and nothing speaks against a takeover.

const (
	// settleTime is how long Kafka's group must have had the same members before a takeover.
	settleTime = 4 * time.Second

	// unprovedPoll is the pause of a group for which an ACL is missing. Each denial is a line in a broker's log.
	unprovedPoll = time.Hour

	staysOnKafka = "it stays on Kafka: "
	notSelected  = "--coordinate-groups does not name it"
)

func (m *Machine) onKafka(r *Result) Action {
	if m.view.Urged && !m.fitness.urged { // the operator's command is worth one attempt
		m.retryAt = time.Time{}
		m.fitness.refusal, m.fitness.blamed = "", nil
	}
	m.fitness.urged = m.view.Urged
	a := m.run(r)
	if a.Op == Wait && m.pins.stage == pinsFound && m.view.Missing == "" { // they may have to end in a moment in which the group is empty
		a.Timeout = min(a.Timeout, boundPoll)
	}
	return a
}

func (m *Machine) kafkaWatch(r *Result) Action {
	v := m.view
	switch {
	case v.Guard.Held && m.now.Sub(m.began) < routeDelay: // the daemon's members join the rebalance that the guard member holds
		return m.pause(handOverPoll)
	case r == nil:
		return m.act()
	case r.Outcome == Denied && v.Guard.Held: // one hidden topic hides a whole consumer group
		return m.goTo(kafkaLeave)
	case r.Outcome == Denied && v.Missing != "":
		return m.awaitProof()
	case r.Outcome != OK:
		return m.stay(kafkaPoll, r.Error)
	case m.kafka.HasGuard || v.Guard.Held:
		return m.goTo(kafkaLeave)
	}
	if a, due := m.tendPins(); due {
		return a
	}
	switch unselected := v.Enabled && !v.Selected; {
	case unselected && v.Stored:
		return m.stay(kafkaPoll, notSelected)
	case unselected && m.mayHavePins():
		return m.stay(boundPoll, notSelected)
	case unselected:
		return m.enter(home.None, notSelected)
	case v.Missing != "" && m.mayHavePins():
		return m.stay(kafkaPoll, v.Missing)
	case v.Missing != "":
		return m.awaitProof()
	case m.kafka.empty():
		return m.takeOverEmpty()
	case m.kafka.Stays != "":
		return m.stay(kafkaPoll, staysOnKafka+m.kafka.Stays)
	case m.kafka.Bound != "":
		m.wasBound = true
		return m.stay(boundPoll, "it stays on Kafka until it is next empty: "+m.kafka.Bound)
	case m.now.Before(m.retryAt):
		return m.pause(kafkaPoll)
	}
	return m.goTo(kafkaQuery)
}

// awaitProof leaves the group alone. Without a record, its next request would be proved anew.
func (m *Machine) awaitProof() Action {
	if m.view.Unused && !m.view.Stored {
		return m.enter(home.None, "none of its clients comes through the daemon")
	}
	return m.stay(unprovedPoll, m.view.Missing)
}

func (m *Machine) takeOverEmpty() Action {
	if !m.wasBound && !m.view.Urged && m.now.Sub(m.settled) < kafkaPoll {
		return m.pause(kafkaPoll)
	}
	return m.goTo(kafkaProbeEmpty)
}

func (m *Machine) kafkaProbeEmpty(r *Result) Action {
	switch {
	case r == nil:
		return m.act()
	case r.Outcome != OK:
		return m.stay(kafkaPoll, r.Error)
	}
	m.spec, m.fitness = home.Spec{}, fitness{}
	return m.enter(home.TakingOver, "it is empty on Kafka")
}

// kafkaLeave removes the guard member that a return or an abandoned takeover has left.
func (m *Machine) kafkaLeave(r *Result) Action {
	switch {
	case r == nil:
		return m.act()
	case r.Outcome != OK:
		return m.stay(kafkaPoll, r.Error)
	}
	return m.pause(retryPoll)
}

// kafkaQuery asks the gateways whether they know all members. It spares Kafka the inspection of a group that is half deployed.
func (m *Machine) kafkaQuery(r *Result) Action {
	switch {
	case r == nil:
		return m.act()
	case r.Outcome != OK:
		return m.stay(kafkaPoll, r.Error)
	case m.strangers(r) > 0:
		return m.awaitStrangers(r)
	case len(m.slow.since) > 0 && (!m.kafka.Rebalancing || m.kafka.Spec.Consumer): // a classic rebalance would wait for their held joins
		return m.goTo(kafkaSlowFirst)
	}
	return m.goTo(kafkaInspect)
}

// kafkaSlowFirst waits until the members that have held up the last takeover have revoked or expired, while the others work.
func (m *Machine) kafkaSlowFirst(r *Result) Action {
	switch {
	case r == nil:
		return m.askMembers()
	case r.Outcome != OK:
		return m.stay(kafkaPoll, r.Error)
	}
	switch p, slow := m.reviewSlowMembers(r); p {
	case revoking, heldUp:
		return m.stay(retryPoll, "the takeover "+slowReason(slow))
	case outlasted:
		m.fitness.refusal, m.fitness.blamed = m.blameSlow(slow)
		return m.stay(kafkaPoll, m.fitness.refusal)
	case revoked:
	}
	return m.goTo(kafkaInspect)
}

// kafkaInspect waits for a stable group that would work on the daemon.
func (m *Machine) kafkaInspect(r *Result) Action {
	switch {
	case r == nil:
		return m.actForMembers()
	case r.Outcome != OK:
		return m.stay(kafkaPoll, r.Error)
	case m.strangers(r) > 0:
		return m.awaitStrangers(r)
	}
	compared, stable := m.noteInspection(r), &m.fitness.stable
	// A member that has died stays in the group for its session, and would never revoke.
	silent := func(member Member) bool { return m.mayOwn(r, member) && r.Sightings[member.ID].At.Before(m.settled) }
	switch obstacle := m.obstacle(r); {
	case obstacle != "":
		m.slow = slowMembers{}
		return m.stay(kafkaPoll, staysOnKafka+obstacle)
	case m.view.Urged && len(stable.Members) > 0 && stable.Bound == "":
		m.kafka.Spec = stable.Spec
	case !compared || m.now.Sub(m.settled) < settleTime || slices.ContainsFunc(m.kafka.Members, silent):
		return m.stay(m.membersPoll(), "the takeover waits until the group has gone a while without a rebalance; only if its members keep crashing, run keys park or stop them all")
	}
	if m.stillRefused() {
		m.slow = slowMembers{}
		return m.stay(kafkaPoll, m.fitness.refusal)
	}
	return m.goTo(kafkaProbe)
}

func (m *Machine) kafkaProbe(r *Result) Action {
	switch {
	case r == nil:
		return m.actForMembers()
	case r.Outcome != OK:
		return m.stay(kafkaPoll, r.Error)
	}
	return m.goTo(kafkaSecure)
}

// kafkaSecure replicates the positions of the partitions without a commit, which the members forget when they revoke.
func (m *Machine) kafkaSecure(r *Result) Action {
	switch {
	case r == nil:
		return m.actForMembers()
	case r.Outcome != OK: // it may take long, and the slow members would stand still meanwhile
		m.slow = slowMembers{}
		return m.stay(kafkaPoll, r.Error)
	}
	m.spec = m.kafka.Spec
	return m.enter(home.TakingOver, "all members come through the daemons")
}

func (m *Machine) membersPoll() time.Duration {
	if m.view.Urged || len(m.fitness.stable.Members) == 0 { // a group that is crashing is stable only for moments
		return boundPoll
	}
	return kafkaPoll
}

func (m *Machine) awaitStrangers(r *Result) Action {
	reason := fmt.Sprintf("%d of its %d members connect to Kafka directly", m.strangers(r), len(m.kafka.Members))
	if m.kafka.Rebalancing && !m.kafka.Spec.Consumer { // a static member has no id before its first join has ended
		reason += ", or are still joining"
	}
	return m.stay(m.membersPoll(), reason)
}

// strangers counts the members of Kafka's group that no gateway has seen.
func (m *Machine) strangers(r *Result) (n int) {
	for _, member := range m.kafka.Members {
		if _, seen := r.Sightings[member.ID]; !seen {
			n++
		}
	}
	return n
}
