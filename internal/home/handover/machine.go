package handover

import (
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

	open     bool // the daemon's group is known to run as usual
	resumed  bool // Kafka has no guard member that View.Guard lacks
	hadGuard bool // this leader has held a guard member
	failures int  // of hand-overs in a row
	retryAt  time.Time

	// Valid during Next:
	now    time.Time
	view   *View
	result *Result
}

// phaseState starts anew with each record.
type phaseState struct {
	epoch   uint64    // of the record; another one resets all these fields
	began   time.Time // when Next first saw that epoch; zero before the first call
	last    Op        // the action whose result Next gets; Wait at first
	kafka   Group     // its last description
	settled time.Time // since when that has had the same members and no rebalance; zero: not so
	spec    home.Spec // of the daemon's last members
	pins    pinState

	departed []string // the last [Result.Departed]

	joinAt   time.Time // of the next attempt to get a guard member
	writeAt  time.Time // of its next attempt to overwrite Kafka's offsets
	visited  time.Time // since when Kafka's group has had members with unknown topics
	blind    bool      // Kafka denies the description of its group
	holdsOff bool      // see [Machine.HoldsOff]

	leavesAt  time.Time // when an empty group gives up its guard member
	merging   time.Time // when the merge of lanes began, or last found them uneven
	uneven    string    // what that merge waits for without a time limit; empty: nothing
	unsafe    time.Time // since when Kafka's members may have partitions
	writing   time.Time // when the last offsets were first written
	joined    time.Time // when the guard member replaced Kafka's members
	pausing   time.Time // from when the patience of a takeover counts
	pinning   time.Time // when an abandoned takeover first failed to give Kafka the positions
	abandoned string    // why the takeover ends; empty: it goes on
	wasBound  bool      // Kafka's group has had members that cannot change their home
	closed    bool      // the daemon's members have been removed
	unguarded bool      // members may start without a guard member
}

// Next takes the result of the last action, and returns the next one.
func (m *Machine) Next(now time.Time, v *View, r *Result) Action {
	m.now = now
	m.view = v
	m.result = r
	if m.began.IsZero() || m.epoch != v.Record.Epoch {
		m.phaseState = phaseState{epoch: v.Record.Epoch, began: now, spec: v.Record.Spec}
	}
	if len(v.Own.Spec.Topics) > 0 {
		m.spec = v.Own.Spec
	}
	m.noteResult()
	m.noteMembers()
	a := m.decide()
	m.last = a.Op
	if a.Op == Merge || a.Op == Unpark || a.Op == Close {
		m.open = false
	}
	return a
}

// Reason says why the group is in its phase, or why it changes it. It may be empty.
func (m *Machine) Reason() string { return m.reason }

// StartsUnguarded reports whether the members of a group without a guard member may get partitions, since none can be had.
func (m *Machine) StartsUnguarded() bool { return m.unguarded }

func (m *Machine) noteResult() {
	if m.view.Guard.Held {
		m.resumed = true
		m.hadGuard = true
	}
	switch {
	case m.did(Open):
		m.open = true
	case m.did(Describe):
		m.noteKafka(&m.result.Kafka)
	case m.did(Unpark):
		m.departed = m.result.Departed
	case m.got(Resume, Lost):
		m.resumed = true
	case m.did(Overwrite):
		m.lapse.unwritten = false
	case (m.last == Join || m.last == Resume || m.last == Leave) && m.result.Outcome != OK:
		m.resumed = false
	}
}

func (m *Machine) decide() Action {
	phase := m.view.Record.Phase
	switch {
	case m.last == Store, m.got(Open, Failed):
		return wait(retryPoll)
	case !m.open && !phase.Revokes() && m.merging.IsZero():
		return do(Open)
	case phase == home.OnKafka:
		return m.onKafkaWithPins()
	case phase == home.TakingOver:
		return m.takingOver()
	case phase == home.Guarded:
		return m.guarded()
	case phase == home.Returning:
		return m.returning()
	}
	return m.withoutGuard()
}

func (m *Machine) did(op Op) bool { return m.got(op, OK) }

func (m *Machine) got(op Op, outcome Outcome) bool {
	return m.last == op && m.result.Outcome == outcome
}

// lasted reports whether d has passed since *start, which it sets at its first call.
func (m *Machine) lasted(start *time.Time, d time.Duration) bool {
	if start.IsZero() {
		*start = m.now
	}
	return m.now.Sub(*start) >= d
}

// leased reports whether the guard member has half of its session left. The other half is for an election and the revocation.
func (m *Machine) leased() bool {
	g := m.view.Guard
	return g.Held && g.Until.Sub(m.now) > g.Session/2
}

func (m *Machine) backOff() {
	m.retryAt = m.now.Add(firstBackoff << m.failures)
	m.failures = min(m.failures+1, maxDoublings)
}

func (m *Machine) enter(phase home.Phase, reason string) Action {
	m.reason = reason
	next := m.view.Record.Successor(phase, m.now.UnixMilli())
	next.Spec = m.spec
	return Action{Op: Store, Record: next}
}

func (m *Machine) stay(d time.Duration, reason string) Action {
	m.reason = reason
	return wait(d)
}

func (m *Machine) resume() Action { return Action{Op: Resume, Timeout: requestTimeout, Spec: m.spec} }

func do(op Op) Action { return Action{Op: op, Timeout: requestTimeout} }

func wait(d time.Duration) Action { return Action{Op: Wait, Timeout: d} }
