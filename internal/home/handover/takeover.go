package handover

import (
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/plant"
)

const (
	// settleTime is how long Kafka's group must have had the same members before a takeover.
	settleTime = 4 * time.Second
	// firstPatience is how long members pause for a slow one, or for a transaction. It doubles with each failure, up to maxPatience.
	firstPatience = 15 * time.Second
	// maxPatience is the clients' default max.poll.interval.ms.
	maxPatience = 5 * time.Minute
	// silence is the time without a request after which a member has died, or waits at Kafka for one that has.
	silence = 6 * time.Second
)

func (m *Machine) noteKafka(g *Group) {
	switch {
	case g.Rebalancing:
		m.settled = time.Time{}
	case m.settled.IsZero() || !slices.Equal(g.Members, m.kafka.Members):
		m.settled = m.now
	}
	m.kafka = *g
	if len(g.Spec.Topics) > 0 {
		m.fitness.stable = *g
	}
}

// onKafka waits until all members come through the daemons.
func (m *Machine) onKafka() Action {
	v := m.view
	if v.Urged && !m.fitness.urged { // the operator's command is worth one attempt
		m.retryAt = time.Time{}
		m.fitness.refusal, m.fitness.blamed = "", nil
	}
	m.fitness.urged = v.Urged
	switch {
	case v.Guard.Held && m.now.Sub(m.began) < routeDelay: // the daemon's members join the rebalance that the guard member holds
		return wait(handOverPoll)
	case m.last == Wait || m.last == Open:
		return do(Describe)
	case m.got(Describe, Denied) && v.Guard.Held: // one hidden topic hides a whole consumer group
		return do(Leave)
	case m.result.Outcome != OK:
		return m.stay(kafkaPoll, m.result.Error)
	case m.last == Leave:
		return wait(retryPoll)
	case m.kafka.HasGuard || v.Guard.Held:
		return do(Leave)
	case v.Enabled && !v.Selected && !v.Stored:
		return m.enter(home.None, notSelected)
	case v.Enabled && !v.Selected:
		return m.stay(kafkaPoll, notSelected)
	case len(m.kafka.Members) == 0 && !m.kafka.Rebalancing:
		return m.takeOverEmpty()
	case m.kafka.Bound != "":
		m.wasBound = true
		return m.stay(boundPoll, "it stays on Kafka until it is next empty: "+m.kafka.Bound)
	case m.now.Before(m.retryAt):
		return wait(kafkaPoll)
	case m.last == Describe:
		return do(QueryMembers)
	case m.last == QueryMembers, m.last == Inspect:
		return m.awaitMembers()
	case m.last == Probe:
		return m.forMembers(Secure)
	}
	m.spec = m.kafka.Spec
	return m.enter(home.TakingOver, "all members come through the daemons")
}

const (
	staysOnKafka  = "it stays on Kafka: "
	notSelected   = "--coordinate-groups does not name it"
	joinedAtKafka = "a member has joined at Kafka during the takeover"
)

func (m *Machine) takeOverEmpty() Action {
	if !m.wasBound && !m.view.Urged && m.now.Sub(m.settled) < kafkaPoll {
		return wait(kafkaPoll)
	}
	m.spec, m.fitness = home.Spec{}, fitness{}
	return m.enter(home.TakingOver, "it is empty on Kafka")
}

func (m *Machine) awaitMembers() Action {
	poll, stable := kafkaPoll, &m.fitness.stable
	if m.view.Urged || len(stable.Members) == 0 { // a group that is crashing is stable only for moments
		poll = boundPoll
	}
	switch n := m.strangers(); {
	case n > 0 && m.kafka.Rebalancing && !m.kafka.Spec.Consumer: // a static member has no id before its first join has ended
		return m.stay(poll, fmt.Sprintf("%d of its %d members connect to Kafka directly, or are still joining", n, len(m.kafka.Members)))
	case n > 0:
		return m.stay(poll, fmt.Sprintf("%d of its %d members connect to Kafka directly", n, len(m.kafka.Members)))
	case m.last == QueryMembers:
		return m.forMembers(Inspect)
	}
	compared := m.noteInspection()
	// A member that has died stays in the group for its session, and would never revoke.
	silent := func(member Member) bool { return m.result.Sightings[member.ID].At.Before(m.settled) }
	switch obstacle := m.obstacle(); {
	case obstacle != "":
		return m.stay(kafkaPoll, staysOnKafka+obstacle)
	case m.view.Urged && len(stable.Members) > 0 && stable.Bound == "":
		m.kafka.Spec = stable.Spec
	case !compared || m.now.Sub(m.settled) < settleTime || slices.ContainsFunc(m.kafka.Members, silent):
		return m.stay(poll, "the takeover waits for the group to be stable; if its members keep crashing, run keys park or stop them all")
	}
	if m.stillRefused() {
		return m.stay(kafkaPoll, m.fitness.refusal)
	}
	return m.forMembers(Probe)
}

// strangers counts the members of Kafka's group that the last query lacks.
func (m *Machine) strangers() (n int) {
	for _, member := range m.kafka.Members {
		if _, seen := m.result.Sightings[member.ID]; !seen {
			n++
		}
	}
	return n
}

// mayOwn reports whether the last query leaves it open that a member has partitions.
func (m *Machine) mayOwn(member Member) bool {
	return m.result.Sightings[member.ID].Released != m.epoch
}

func (m *Machine) patience() time.Duration { return min(firstPatience<<m.failures, maxPatience) }

// takingOver waits for the revocation, and replaces the members by the guard member.
func (m *Machine) takingOver() Action {
	m.spec = m.view.Record.Spec
	m.lasted(&m.pausing, 0)
	wasEmpty := len(m.spec.ClientIDs) == 0
	switch {
	case m.got(PinAtKafka, Failed) && !m.lasted(&m.pinning, requestTimeout):
		return wait(retryPoll)
	case m.last == PinAtKafka: // if it has failed, the revocation was like any eager rebalance
		return m.enter(home.OnKafka, m.abandoned)
	case m.abandoned != "":
		return do(PinAtKafka)
	case !m.joined.IsZero():
		return m.copyOffsets(wasEmpty)
	case m.did(Join), m.did(Describe) && wasEmpty && len(m.kafka.Members) == 0 && !m.kafka.Rebalancing:
		m.joined = m.now
		return do(Close)
	case m.got(Join, InUse), m.did(Describe) && wasEmpty, m.did(QueryMembers) && m.strangers() > 0:
		return m.abandon(joinedAtKafka)
	case m.result.Outcome != OK && m.last != Wait:
		return m.retryTakeover(m.pausing)
	case wasEmpty && m.now.Sub(m.began) < routeDelay:
		return wait(handOverPoll)
	case m.last == Wait:
		return do(Describe)
	case m.last == Describe:
		return do(QueryMembers)
	case m.obstacle() != "": // a gateway that has restarted learns of a session only now
		return m.abandon(staysOnKafka + m.obstacle())
	case !slices.ContainsFunc(m.kafka.Members, m.mayOwn) || plant.TakeoverUnrevoked:
		a := Action{Op: Join, Timeout: joinTimeout, Spec: m.spec}
		for _, member := range m.kafka.Members {
			a.Remove = append(a.Remove, member.ID)
		}
		return a
	}
	return m.awaitRelease()
}

// awaitRelease bounds the pause of the members that have revoked.
func (m *Machine) awaitRelease() Action {
	var slow []Member // that may own partitions
	var paused, dead, silent bool
	for _, member := range m.kafka.Members {
		switch s := m.result.Sightings[member.ID]; {
		case !m.mayOwn(member):
			paused = paused || !s.Slow
		case m.view.Urged && m.now.Sub(s.At) >= silence:
			dead = true
		case s.Slow:
			slow = append(slow, member)
		case !m.kafka.Spec.Consumer && m.now.Sub(s.At) >= firstPatience: // its join may wait at Kafka
			silent = true
		}
	}
	switch mayWait := m.now.Sub(m.began) < maxPatience; {
	case mayWait && dead:
		m.pausing = m.now
		return m.stay(handOverPoll, "the takeover waits for the session of a member that has died")
	case (slow != nil || silent) && m.kafka.Rebalancing && !m.view.Urged: // Kafka would wait for the joins that the gateways hold
		return m.postpone("the group has begun to rebalance")
	case mayWait && slow != nil && !paused:
		m.pausing = m.now
		return m.stay(retryPoll, "the slow member "+slow[0].ID+" gives up its partitions first")
	case mayWait && m.now.Sub(m.pausing) < m.patience():
		return wait(handOverPoll)
	case slow != nil:
		return m.giveUp("it stays on Kafka until the member "+slow[0].ID+" has left, which does not give up its partitions in time", slow[:1])
	}
	return m.postpone("a member did not give up its partitions in time")
}

// copyOffsets makes the offsets of both sides equal, while neither has an owner.
func (m *Machine) copyOffsets(wasEmpty bool) Action {
	switch {
	case m.last == Wait:
		return do(Close)
	case m.last == Write && wasEmpty: // it only updates the link
		return m.enter(home.Unguarded, "")
	case m.result.Outcome != OK:
		return m.retryTakeover(m.joined)
	case m.last == Close && !plant.OffsetsUncopied:
		return do(Copy)
	case m.last == Copy && !wasEmpty && !plant.StartUnpinned:
		return do(Pin)
	case m.last != Write:
		return do(Write)
	case !m.leased():
		return m.postpone("the guard member has lost its session")
	case m.view.Guard.Contested:
		return m.enter(home.OnKafka, joinedAtKafka)
	}
	m.failures, m.fitness = 0, fitness{}
	return m.enter(home.Guarded, "")
}

func (m *Machine) retryTakeover(since time.Time) Action {
	if m.result.Outcome == Denied || m.result.Outcome == Refused {
		return m.giveUp("it stays on Kafka until a member restarts: "+m.result.Error, nil)
	}
	if m.now.Sub(since) >= m.patience() {
		return m.postpone(m.result.Error)
	}
	return m.stay(handOverPoll, m.result.Error)
}

// abandon is safe at any point of a takeover, because Kafka has all commits until the record says otherwise.
func (m *Machine) abandon(reason string) Action {
	m.abandoned = reason
	return do(PinAtKafka)
}

func (m *Machine) postpone(cause string) Action {
	m.backOff()
	return m.abandon("the takeover will be tried again: " + cause)
}
