package handover

import (
	"maps"
	"slices"
	"time"
)

// A takeover and a return revoke in the same way. Nobody knows that a member is slow, or has died, before it has been asked:
//
//  1. In the phase of the hand-over, the gateways ask all members. Those that still own partitions after slowAfter are slow.
//  2. The hand-over is called off, and the others get their partitions back.
//  3. The gateways go on asking the slow members, for as long as the machine's queries name them, until each has released or expired.
//  4. The hand-over begins again, and only now pauses all.
//
// A member that has been slow for maxPatience ends the takeover. A return goes on without it.

const (
	// slowAfter leaves a member the usual heartbeat interval of 5 s to hear of a hand-over, and then time to commit.
	slowAfter = 7500 * time.Millisecond
	// maxPatience is the clients' default max.poll.interval.ms.
	maxPatience = 5 * time.Minute
	// SlowLease is how long [Action.First] holds. It spans the pauses between two queries, and bounds the needless pause of a slow member
	// if the hand-over is not tried again.
	SlowLease = 10 * time.Second
)

// slowMembers revoke first. They are forgotten when the hand-over is complete, or no longer wanted.
type slowMembers struct {
	since   map[string]time.Time // by member id: when it was asked
	namedAt time.Time            // in the last query
}

// progress is how far the members have come with their revocation.
type progress uint8

const (
	revoked   progress = iota // no member may own partitions
	revoking                  // some may, and are worth the wait
	heldUp                    // only slow members may
	outlasted                 // likewise, and they have all had maxPatience
)

// homeMembers returns the members that have to revoke.
func (m *Machine) homeMembers() []Member {
	if m.view.Record.Phase.AtKafka() {
		return m.kafka.Members
	}
	return m.view.Own.Members
}

// mayOwn reports whether a query leaves it open that a member has partitions. A static member of the daemon's group with a successor at
// Kafka has none, unless it still runs: Kafka's may be its predecessor.
func (m *Machine) mayOwn(r *Result, member Member) bool {
	switch {
	case r.Sightings[member.ID].Released == m.epoch:
		return false
	case m.view.Record.Phase.AtKafka():
		return true
	}
	return !slices.Contains(m.departed, member.ID) && (m.runs(r, member) || !m.hasSuccessor(member))
}

// runs reports whether a member has just been heard.
func (m *Machine) runs(r *Result, member Member) bool {
	heard := r.Sightings[member.ID].At
	return heard.After(m.began) && m.now.Sub(heard) < urgentPatience
}

func (m *Machine) isSlow(member Member) bool { return !m.slow.since[member.ID].IsZero() }

func (m *Machine) isOutlasted(member Member) bool {
	return m.isSlow(member) && m.now.Sub(m.slow.since[member.ID]) >= maxPatience
}

// askMembers is act for a query that also makes the slow members revoke.
func (m *Machine) askMembers() Action {
	if !m.asksSlowMembers() { // they have had their partitions back
		for id := range m.slow.since { // the order is not seen
			m.slow.since[id] = m.now
		}
	}
	m.slow.namedAt = m.now
	a := m.act()
	a.First = slices.Sorted(maps.Keys(m.slow.since))
	return a
}

func (m *Machine) asksSlowMembers() bool {
	return len(m.slow.since) > 0 && m.now.Sub(m.slow.namedAt) < SlowLease
}

// reviewRevocation follows askMembers in the phase of a hand-over. It also returns the members that may own partitions.
func (m *Machine) reviewRevocation(r *Result) (progress, []Member) {
	owners := slices.DeleteFunc(slices.Clone(m.homeMembers()), func(member Member) bool { return !m.mayOwn(r, member) })
	switch {
	case len(owners) == 0:
		return revoked, nil
	case m.now.Sub(m.began) < slowAfter:
		return revoking, owners
	}
	p := outlasted
	for _, member := range owners {
		switch {
		case !m.isSlow(member): // the gateways must hear of it before the hand-over is called off
			if m.slow.since == nil {
				m.slow.since = make(map[string]time.Time)
			}
			m.slow.since[member.ID], m.foundSlow = m.began, true
			p = revoking
		case !m.isOutlasted(member):
			p = min(p, heldUp)
		}
	}
	return p, owners
}

// reviewSlowMembers follows askMembers before the next attempt. It returns a slow member that may still own partitions, unless revoked.
func (m *Machine) reviewSlowMembers(r *Result) (p progress, slow Member) {
	for _, member := range m.homeMembers() {
		switch {
		case !m.isSlow(member) || !m.mayOwn(r, member):
		case m.isOutlasted(member):
			p, slow = outlasted, member
		default:
			return heldUp, member
		}
	}
	return p, slow
}

// slowCause explains a hand-over that is called off. If no new slow member was found, the last attempt has not helped, so it backs off.
func (m *Machine) slowCause() string {
	if !m.foundSlow {
		m.backOff()
	}
	return "will be tried again: a member did not give up its partitions in time"
}

func slowReason(slow Member) string {
	return "waits until the member " + slow.ID + " has finished its poll, or its session has ended"
}
