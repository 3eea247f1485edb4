package handover

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

const (
	// requestTimeout bounds an action. The driver extends each timeout for slow brokers.
	requestTimeout = 5 * time.Second
	// joinTimeout also covers Kafka's initial rebalance delay.
	joinTimeout = 15 * time.Second

	handOverPoll = 100 * time.Millisecond // while members pause
	retryPoll    = 500 * time.Millisecond
	guardPoll    = 500 * time.Millisecond // costs no request
	boundPoll    = 500 * time.Millisecond // a group that is stopped and started may be empty for only a second
	kafkaPoll    = 2 * time.Second

	// routeDelay is the usual time in which all gateways act on a new record. It saves rebalances; no offset depends on it.
	routeDelay = 500 * time.Millisecond

	firstBackoff = 5 * time.Second
	maxDoublings = 7
)

// Machine decides the hand-overs of one group during one term of a leader. The zero value is ready.
type Machine struct {
	phaseState
	reason  string
	lapse   lapseState
	fitness fitness
	earlier []Member // of the daemon's group, when no reader was last known to wait at Kafka
	slow    slowMembers

	own      ownState
	resumed  bool // Kafka has no guard member that View.Guard lacks
	hadGuard bool // this leader has held a guard member
	failures int  // of hand-overs in a row
	retryAt  time.Time

	// Valid during Next:
	now  time.Time
	view *View
}

// ownState is what the machine has done to the daemon's group.
type ownState uint8

const (
	ownRestricted ownState = iota // this leader or an earlier one may have merged, revoked or closed it
	ownOpen                       // it runs as usual
	ownMerging                    // its lanes are being merged for a return
)

// phaseState starts anew with each record.
type phaseState struct {
	epoch   uint64    // of the record; another one resets all these fields
	began   time.Time // when Next first saw that epoch; zero before the first call
	step    step
	awaited awaited
	clock   time.Time // from when the patience of the step counts; see [Machine.overdue]

	kafka   Group     // its last description
	settled time.Time // since when that has had the same members and no rebalance; zero: not so
	spec    home.Spec // of the daemon's last members

	// In a revocation:
	foundSlow bool     // a member has turned out slow
	departed  []string // the last [Result.Departed]

	// On Kafka:
	pins     pinState
	wasBound bool // Kafka's group has had members that cannot change their home

	// In a takeover:
	abandoned string // why it ends

	// With a guard member:
	writeAt  time.Time // of its next attempt to overwrite Kafka's offsets
	leavesAt time.Time // when an empty group gives it up
	holdsOff bool      // see [Machine.HoldsOff]
	uneven   string    // what a merge waits for without a time limit; empty: nothing

	// In a return:
	running []string  // the instance ids of the static members that were alive at the last query
	unsafe  time.Time // since when Kafka's members may have partitions
	pinned  bool      // the positions are as complete as they will be

	// Without a guard member:
	joinAt    time.Time // of the next attempt to get one
	visited   time.Time // since when Kafka's group has had members with unknown topics
	unguarded bool      // members may start without one
}

// Next takes the result of the last action, and returns the next one.
func (m *Machine) Next(now time.Time, v *View, r *Result) Action {
	m.now, m.view = now, v
	if m.began.IsZero() || m.epoch != v.Record.Epoch {
		if m.own == ownMerging && v.Record.Phase != home.Guarded { // the lanes stay merged while slow members go first
			m.own = ownRestricted
		}
		m.phaseState = phaseState{epoch: v.Record.Epoch, began: now, step: firstStep[v.Record.Phase], spec: v.Record.Spec}
	}
	if len(v.Own.Spec.Topics) > 0 {
		m.spec = v.Own.Spec
	}
	if !v.Guard.Contested || !m.hadGuard {
		m.earlier = v.Own.Members
	}
	if v.Guard.Held {
		m.resumed, m.hadGuard = true, true
	}
	if m.awaited == ownAction {
		m.learn(steps[m.step].op, r)
	} else {
		r = nil
	}
	m.noteMembers()

	switch {
	case m.awaited == aStore: // the record is still the old one
		return m.pause(retryPoll)
	case m.own == ownRestricted && !v.Record.Phase.Revokes():
		if m.step != open {
			return m.begin(open)
		}
		return m.run(r)
	}
	switch v.Record.Phase {
	case home.OnKafka:
		return m.onKafka(r)
	case home.TakingOver:
		return m.takingOver(r)
	case home.Guarded:
		return m.guarded(r)
	case home.Returning:
		return m.returning(r)
	case home.None, home.Unguarded:
	}
	return m.withoutGuard(r)
}

func (m *Machine) run(r *Result) Action { return steps[m.step].run(m, r) }

// within reports whether the step belongs to the procedure that begins with first.
func (m *Machine) within(first step) bool { return steps[m.step].restart == first }

// Reason says why the group is in its phase, or why it changes it. It may be empty.
func (m *Machine) Reason() string { return m.reason }

// StartsUnguarded reports whether the members of a group without a guard member may get partitions, since none can be had.
func (m *Machine) StartsUnguarded() bool { return m.unguarded }

// learn keeps the facts that a result proves, whichever step has asked, and even if that step is now interrupted.
func (m *Machine) learn(op Op, r *Result) {
	switch ok := r.Outcome == OK; {
	case op == Open && ok:
		m.own = ownOpen
	case op == Describe && ok:
		m.noteKafka(&r.Kafka)
	case op == Overwrite && ok:
		m.lapse.unwritten = false
	case op == Resume && r.Outcome == Lost:
		m.resumed = true
	case (op == Join || op == Resume || op == Leave) && !ok:
		m.resumed = false
	}
}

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

// open lets the daemon's group run as usual, before anything else in a phase in which no member revokes.
func (m *Machine) open(r *Result) Action {
	switch {
	case r == nil:
		return m.act()
	case r.Outcome != OK:
		return m.pause(retryPoll)
	}
	return m.goTo(firstStep[m.view.Record.Phase])
}

// lasted reports whether d has passed since *start, which it sets at its first call.
func (m *Machine) lasted(start *time.Time, d time.Duration) bool {
	if start.IsZero() {
		*start = m.now
	}
	return m.now.Sub(*start) >= d
}

// holds reports whether the guard member's session cannot have expired.
func (m *Machine) holds() bool { return m.view.Guard.Held && m.now.Before(m.view.Guard.Until) }

// leased reports whether the guard member has half of its session left. The other half is for an election and the revocation.
func (m *Machine) leased() bool {
	g := m.view.Guard
	return g.Held && g.Until.Sub(m.now) > g.Session/2
}

func (m *Machine) backOff() {
	m.retryAt = m.now.Add(firstBackoff << m.failures)
	m.failures = min(m.failures+1, maxDoublings)
}

func idsOf(members []Member) (ids []string) {
	for _, member := range members {
		ids = append(ids, member.ID)
	}
	return ids
}
