package handover

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

// leader models the driver for one term.
type leader struct {
	*world
	machine  Machine
	guard    Guard
	restored bool      // its mirror has found a restore
	joining  time.Time // the last join that the daemon's group does not show
	action   Action
	decided  home.Record // on which the action was decided
	done     time.Time
	missing  string // see [View.Missing]
}

// fault strikes one action.
type fault int

const (
	noFault fault = iota
	crashBefore
	crashAfter
	failBefore // as when Kafka's coordinator moves
	failAfter  // the response is lost
	lostRace   // likewise; see loseRace
	newcomer   // a pod joins at Kafka just before
	cutOff     // the daemons lose Kafka just before, for longer than a session
	cutOffWithNewcomer
	faults
)

func needsKafka(op Op) bool {
	return slices.Contains([]Op{Describe, Inspect, Probe, Join, Resume, Leave, Copy, Pin, PinAtKafka, Write, Overwrite, Abort}, op)
}

func (l *leader) step() {
	l.beat()
	l.repeatProof()
	if l.now.Before(l.done) {
		return
	}
	f := noFault
	if l.action.Op != Wait && l.action.Op != Stop {
		f = l.nextFault(l.action.Op)
	}
	if f == newcomer || f == cutOffWithNewcomer {
		l.addCanary()
	}
	if f >= cutOff {
		l.cutFor(2 * session)
	}
	result := Result{Outcome: Failed}
	if f != crashBefore && f != failBefore && (!l.cut() || !needsKafka(l.action.Op)) {
		result = l.perform()
	}
	if f == lostRace && result.Outcome == OK && l.action.Op == Join {
		l.loseRace()
	}
	if f == crashBefore || f == crashAfter {
		l.crash()
		return
	}
	if f == failAfter || f == lostRace {
		result = Result{Outcome: Failed}
	}
	// The pool drops its session at the start of these.
	if op := l.action.Op; op == Leave || (op == Join || op == Resume) && result.Outcome != OK {
		l.guard = Guard{}
	}
	l.decide(&result)
}

// loseRace leaves the guard member beside a pod that has got the partitions just before it.
func (l *leader) loseRace() {
	if l.machine.HoldsOff() || l.machine.step == guardReplace { // the group is unguarded for a round trip while a new guard member replaces the old one
		l.exposed = l.now
	}
	if !l.record.Phase.AtKafka() { // the mirror overwrites the commits of a pod that leaves before the leader has seen it
		l.mayRepeat = true
	}
	until := l.guardUntil
	l.guardUntil = time.Time{}
	l.addCanary()
	l.guardUntil = until
}

func (l *leader) decide(result *Result) {
	v := View{
		Record: l.record, Enabled: !l.disabled, Selected: !l.unselected, Mirrored: l.mirrored,
		Guard: l.guard, Own: l.daemon.group(l.kind), Stored: true, Missing: l.missing,
		Joining: l.now.Sub(l.joining) < 2*time.Second, Staged: len(l.daemon.staged) > 0,
	}
	v.Guard.Unfit, v.Scaled = l.unfit && l.guard.Held, l.scaled
	if l.scaled {
		v.Own.Bound = "it is scaled"
	}
	l.amend(&v)
	v.Restored = l.restored && l.restore.pending
	l.decided = l.record
	l.action = l.machine.Next(l.now, &v, result)
	l.done = l.now.Add(l.between(0, 2*tick))
	if l.action.Op == Wait || l.cut() && needsKafka(l.action.Op) {
		l.done = l.now.Add(l.action.Timeout)
	}
	if l.action.Op == Stop {
		l.machine = Machine{}
	}
}

// beat is the guard member's heartbeat, and the mirror.
func (l *leader) beat() {
	if !l.cut() && l.once(time.Second) {
		l.followRestore()
	}
	if !l.guard.Held || l.cut() || !l.once(time.Second) {
		return
	}
	l.renew()
	if l.guard.Held && !l.record.Phase.AtKafka() && l.once(5*time.Second) && l.kafka.offsets == l.linked {
		l.write()
	}
}

func (l *leader) renew() Outcome {
	if !l.guardAtKafka() || l.acl != mayRead {
		l.guard = Guard{}
		return Lost
	}
	l.guardUntil = l.now.Add(l.guardSession)
	l.guard = Guard{Held: true, Until: l.guardUntil, Session: l.guardSession, Contested: l.contested(), Leads: l.visitor.present && l.visitor.staysAlone}
	return OK
}

func (l *leader) perform() (r Result) {
	if slices.Contains(l.denied, l.action.Op) {
		return Result{Outcome: Denied}
	}
	if l.denies(l.action.Op) {
		return l.deny()
	}
	if outcome := l.visitorPrevents(); outcome != OK {
		return Result{Outcome: outcome}
	}
	if outcome := l.obstruct(); outcome != OK {
		return Result{Outcome: outcome, Error: "a situation"}
	}
	switch l.action.Op {
	case Wait, Stop, Probe, Secure, FindPins, EndPins:
	case Store:
		if l.record.Epoch != l.decided.Epoch {
			return Result{Outcome: Failed}
		}
		l.store(l.action.Record, l.machine.Reason())
	case Describe:
		r.Kafka = l.withVisitor(l.kafka.group(l.kind))
		r.Kafka.HasGuard = l.guardAtKafka()
	case QueryMembers, Inspect:
		if len(l.action.First) > 0 {
			l.order = order{l.action.First, l.record.Phase.AtKafka(), l.now.Add(SlowLease)}
		}
		r.Inspection.At = l.now
		r.Sightings = make(map[string]Sighting)
		for _, g := range l.gateways {
			maps.Copy(r.Sightings, g.seen)
		}
	case Join:
		r.Outcome = l.join()
	case Resume:
		r.Outcome = l.renew()
	case Leave:
		l.guardUntil = time.Time{}
	case Open, Merge, Unpark:
		l.daemon.closed = false
	case Abort:
		l.abort(l.action.Members)
	case Close:
		l.daemon.closed = true
		l.daemon.remove(func(*member) bool { return true })
		if len(l.daemon.staged) > 0 {
			r.Outcome = Pending
		}
	case Copy:
		if len(l.kafka.staged) > 0 {
			return Result{Outcome: Pending}
		}
		l.daemon.copyFrom(&l.kafka)
	case Pin:
		if l.quietFetched {
			l.daemon.offsets[quiet] = max(l.daemon.offsets[quiet], 0)
		}
	case PinAtKafka:
		if l.quietFetched {
			l.kafka.offsets[quiet] = max(l.kafka.offsets[quiet], 0)
		}
	case Write, Overwrite:
		r.Outcome = l.write()
	}
	return r
}

func (l *leader) join() Outcome {
	if slices.ContainsFunc(l.kafka.members, func(m *member) bool { return !slices.Contains(l.action.Remove, m.ID) }) {
		return InUse
	}
	l.kafka.remove(func(*member) bool { return true })
	l.guard, l.guardUntil = Guard{}, l.now.Add(l.guardSession)
	l.unfit = false
	return l.renew()
}

func (l *leader) write() Outcome {
	if !l.followRestore() {
		return Failed
	}
	foreign := l.kafka.offsets != l.linked && l.kafka.offsets != l.daemon.offsets
	switch {
	case l.scaled:
		return OK
	case l.guard.Held != l.guardAtKafka():
		return Failed
	case !l.guard.Held && (foreign || len(l.kafka.members) > 0):
		return l.completeKafka()
	case l.acl != mayRead && l.kafka.offsets != l.daemon.offsets:
		return Denied
	}
	l.kafka.copyFrom(&l.daemon)
	l.linked = l.kafka.offsets
	return OK
}

// completeKafka gives a group that another client has used the commits that it lacks.
func (l *leader) completeKafka() Outcome {
	for p, own := range l.daemon.offsets {
		switch {
		case !l.record.Phase.HasGuard() || !l.kafkaLacks(p):
		case len(l.kafka.members) > 0:
			return Behind
		case l.acl != mayRead:
			return Denied
		default:
			l.kafka.offsets[p] = own
		}
	}
	return InUse
}

func (w *world) kafkaLacks(partition int) bool {
	own := w.daemon.offsets[partition]
	return partition != quiet && own != w.linked[partition] && own > w.kafka.offsets[partition]
}

// admits models the look at Kafka's group, and the driver's gate, for a join at the daemon.
func (w *world) admits() bool {
	l, phase := w.leader, w.record.Phase
	switch {
	case !w.cut() && w.unproved():
		return false
	case w.acl == mayNothing && phase != home.None:
	case len(w.daemon.members) > 0 || l.guard.Held || w.cut() && phase != home.None:
	case w.cut(), w.visitorRebalances(), len(w.kafka.members) == 0 && len(w.kafka.staged) > 0:
		return false
	case len(w.kafka.members) > 0:
		if !w.guardAtKafka() && (phase == home.None || phase == home.Unguarded) {
			w.store(w.record.Successor(home.OnKafka, w.now.UnixMilli()), "the look")
		}
		return false
	case w.kafka.offsets != w.linked:
		w.daemon.copyFrom(&w.kafka)
		w.linked = w.kafka.offsets
		if phase == home.None {
			w.store(home.Record{FromKafka: true}.Successor(home.Unguarded, w.now.UnixMilli()), "adoption")
		}
	}
	if w.daemon.closed || phase.Revokes() {
		return false
	}
	l.joining = w.now
	return w.record.Phase.Grants(l.guard.Held, l.machine.StartsUnguarded() || w.record.Phase == home.None && (!w.mirrored || w.disabled))
}
