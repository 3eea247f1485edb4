package handover

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

// step is the state of a [Machine] within a phase. The package's introduction explains the table of steps.
type step uint8

// Each step has a method of the same name.
const (
	open step = iota

	kafkaWatch
	kafkaLeave
	kafkaFindPins
	kafkaEndPins
	kafkaProbeEmpty
	kafkaQuery
	kafkaSlowFirst
	kafkaInspect
	kafkaProbe
	kafkaSecure

	takeoverDescribe
	takeoverRevoke
	takeoverJoin
	takeoverClose
	takeoverCopy
	takeoverPin
	takeoverWrite
	takeoverAbandon

	guard
	guardOverwrite
	guardReplace
	guardFind
	guardResume
	lostDescribe
	lostWrite
	emptyWrite
	emptyLeave
	holdOff
	holdOffJoin
	merge
	mergeDescribe
	mergeAbort
	mergeSlowFirst

	returnUnpark
	returnListen
	returnDescribe
	returnRevoke
	returnCallOff
	returnClose
	returnSuccessors
	returnAbort
	returnPin
	returnResume
	returnWrite
	returnOverwrite
	returnLeave

	idle
	idleLeave
	seek
	seekDescribe
	seekResume
	seekJoin

	rewind

	stepCount
)

func (s step) String() string { return steps[s].name }

// stepRule is a row of the table of steps.
type stepRule struct {
	name string
	// run gets nil when the step begins, and then the result of the step's action. It ends with act, goTo, pause, stay or enter.
	run     func(*Machine, *Result) Action
	op      Op           // the only action of the step; Wait: it only decides
	restart step         // where the machine goes on after a pause, or after a record could not be stored
	next    []step       // that may follow at once
	exits   []home.Phase // that the step may store
	// patience is the time on Machine.clock after which the step stops trying; nil: it has no deadline.
	patience func(*Machine) time.Duration
}

var steps [stepCount]stepRule

// The methods in the table read the table, so it cannot be the variable's initializer.
func init() {
	type (
		M      = Machine
		to     = []step
		phases = []home.Phase
	)
	const none, onKafka, takingOver, guarded, returning, unguarded = home.None, home.OnKafka, home.TakingOver, home.Guarded, home.Returning, home.Unguarded
	takeover, ret := (*M).takeoverPatience, (*M).returnPatience
	fixed := func(d time.Duration) func(*M) time.Duration { return func(*M) time.Duration { return d } }

	steps = [stepCount]stepRule{
		open: {"open", (*M).open, Open, open, to{kafkaWatch, guard, idle}, nil, nil},

		kafkaWatch:      {"kafkaWatch", (*M).kafkaWatch, Describe, kafkaWatch, to{kafkaLeave, kafkaFindPins, kafkaEndPins, kafkaProbeEmpty, kafkaQuery}, phases{none}, nil},
		kafkaLeave:      {"kafkaLeave", (*M).kafkaLeave, Leave, kafkaWatch, nil, nil, nil},
		kafkaFindPins:   {"kafkaFindPins", (*M).kafkaFindPins, FindPins, kafkaWatch, to{kafkaWatch}, nil, nil},
		kafkaEndPins:    {"kafkaEndPins", (*M).kafkaEndPins, EndPins, kafkaWatch, to{kafkaWatch}, nil, nil},
		kafkaProbeEmpty: {"kafkaProbeEmpty", (*M).kafkaProbeEmpty, Probe, kafkaWatch, nil, phases{takingOver}, nil},
		kafkaQuery:      {"kafkaQuery", (*M).kafkaQuery, QueryMembers, kafkaWatch, to{kafkaSlowFirst, kafkaInspect}, nil, nil},
		kafkaSlowFirst:  {"kafkaSlowFirst", (*M).kafkaSlowFirst, QueryMembers, kafkaWatch, to{kafkaInspect}, nil, nil},
		kafkaInspect:    {"kafkaInspect", (*M).kafkaInspect, Inspect, kafkaWatch, to{kafkaProbe}, nil, nil},
		kafkaProbe:      {"kafkaProbe", (*M).kafkaProbe, Probe, kafkaWatch, to{kafkaSecure}, nil, nil},
		kafkaSecure:     {"kafkaSecure", (*M).kafkaSecure, Secure, kafkaWatch, nil, phases{takingOver}, nil},

		takeoverDescribe: {"takeoverDescribe", (*M).takeoverDescribe, Describe, takeoverDescribe, to{takeoverRevoke, takeoverClose, takeoverAbandon}, nil, takeover},
		takeoverRevoke:   {"takeoverRevoke", (*M).takeoverRevoke, QueryMembers, takeoverDescribe, to{takeoverJoin, takeoverAbandon}, nil, takeover},
		takeoverJoin:     {"takeoverJoin", (*M).takeoverJoin, Join, takeoverDescribe, to{takeoverClose, takeoverAbandon}, nil, takeover},
		takeoverClose:    {"takeoverClose", (*M).takeoverClose, Close, takeoverClose, to{takeoverCopy, takeoverAbandon}, nil, takeover},
		takeoverCopy:     {"takeoverCopy", (*M).takeoverCopy, Copy, takeoverClose, to{takeoverPin, takeoverWrite, takeoverAbandon}, nil, takeover},
		takeoverPin:      {"takeoverPin", (*M).takeoverPin, Pin, takeoverClose, to{takeoverWrite, takeoverAbandon}, nil, takeover},
		takeoverWrite:    {"takeoverWrite", (*M).takeoverWrite, Write, takeoverClose, to{takeoverAbandon}, phases{onKafka, guarded, unguarded}, takeover},
		takeoverAbandon:  {"takeoverAbandon", (*M).takeoverAbandon, PinAtKafka, takeoverAbandon, nil, phases{onKafka}, fixed(requestTimeout)},

		guard:          {"guard", (*M).guard, Wait, guard, to{rewind, guardOverwrite, guardReplace, guardFind, emptyWrite, holdOff, merge}, phases{unguarded}, nil},
		guardOverwrite: {"guardOverwrite", (*M).guardOverwrite, Overwrite, guardOverwrite, nil, nil, nil},
		guardReplace:   {"guardReplace", (*M).guardReplace, Join, guardReplace, nil, nil, nil},
		guardFind:      {"guardFind", (*M).guardFind, Describe, guardFind, to{guardResume, lostDescribe, lostWrite}, phases{unguarded}, nil},
		guardResume:    {"guardResume", (*M).guardResume, Resume, guardFind, to{guardFind}, phases{unguarded}, nil},
		lostDescribe:   {"lostDescribe", (*M).lostDescribe, Describe, guardFind, to{lostWrite}, phases{returning, unguarded}, nil},
		lostWrite:      {"lostWrite", (*M).lostWrite, Write, guardFind, nil, phases{returning, unguarded}, fixed(requestTimeout)},
		emptyWrite:     {"emptyWrite", (*M).emptyWrite, Write, emptyWrite, to{emptyLeave}, phases{returning}, nil},
		emptyLeave:     {"emptyLeave", (*M).emptyLeave, Leave, emptyWrite, nil, nil, nil},
		holdOff:        {"holdOff", (*M).holdOff, Describe, holdOff, to{holdOffJoin}, nil, nil},
		holdOffJoin:    {"holdOffJoin", (*M).holdOffJoin, Join, holdOff, nil, nil, nil},
		merge:          {"merge", (*M).merge, Merge, merge, to{mergeDescribe, mergeSlowFirst}, phases{returning}, fixed(mergeTime)},
		mergeDescribe:  {"mergeDescribe", (*M).mergeDescribe, Describe, merge, to{mergeAbort, mergeSlowFirst}, nil, nil},
		mergeAbort:     {"mergeAbort", (*M).mergeAbort, Abort, merge, nil, nil, nil},
		mergeSlowFirst: {"mergeSlowFirst", (*M).mergeSlowFirst, QueryMembers, merge, nil, phases{returning}, nil},

		returnUnpark:     {"returnUnpark", (*M).returnUnpark, Unpark, returnUnpark, to{returnListen, returnDescribe, returnRevoke}, nil, nil},
		returnListen:     {"returnListen", (*M).returnListen, Resume, returnUnpark, to{returnRevoke}, nil, nil},
		returnDescribe:   {"returnDescribe", (*M).returnDescribe, Describe, returnUnpark, to{returnRevoke}, nil, nil},
		returnRevoke:     {"returnRevoke", (*M).returnRevoke, QueryMembers, returnUnpark, to{returnCallOff, returnClose}, nil, nil},
		returnCallOff:    {"returnCallOff", (*M).returnCallOff, Pin, returnUnpark, nil, phases{guarded}, nil},
		returnClose:      {"returnClose", (*M).returnClose, Close, returnClose, to{returnSuccessors, returnPin, returnResume, returnWrite, returnOverwrite}, phases{guarded}, nil},
		returnSuccessors: {"returnSuccessors", (*M).returnSuccessors, Describe, returnClose, to{returnAbort}, nil, nil},
		returnAbort:      {"returnAbort", (*M).returnAbort, Abort, returnClose, nil, nil, nil},
		returnPin:        {"returnPin", (*M).returnPin, Pin, returnClose, to{returnResume, returnWrite, returnOverwrite}, nil, nil},
		returnResume:     {"returnResume", (*M).returnResume, Resume, returnClose, to{returnClose, returnLeave}, phases{guarded}, ret},
		returnWrite:      {"returnWrite", (*M).returnWrite, Write, returnClose, to{returnLeave}, phases{onKafka, guarded}, ret},
		returnOverwrite:  {"returnOverwrite", (*M).returnOverwrite, Overwrite, returnClose, to{returnLeave}, phases{onKafka, guarded}, ret},
		returnLeave:      {"returnLeave", (*M).returnLeave, Leave, returnClose, nil, phases{guarded, unguarded}, ret},

		idle:         {"idle", (*M).idle, Wait, idle, to{rewind, idleLeave, seek}, phases{none, guarded, unguarded}, nil},
		idleLeave:    {"idleLeave", (*M).idleLeave, Leave, idleLeave, nil, nil, nil},
		seek:         {"seek", (*M).seek, Wait, seek, to{seekDescribe, seekResume, seekJoin}, nil, nil},
		seekDescribe: {"seekDescribe", (*M).seekDescribe, Describe, seek, to{seekResume}, phases{returning}, nil},
		seekResume:   {"seekResume", (*M).seekResume, Resume, seek, to{seek}, nil, nil},
		seekJoin:     {"seekJoin", (*M).seekJoin, Join, seek, to{seekDescribe}, nil, nil},

		rewind: {"rewind", (*M).rewind, Wait, rewind, nil, phases{returning}, nil},
	}
}

// firstStep is where a machine begins with each record, and so also where a new leader does.
var firstStep = [...]step{
	home.None: idle, home.OnKafka: kafkaWatch, home.TakingOver: takeoverDescribe, home.Guarded: guard, home.Returning: returnUnpark, home.Unguarded: idle,
}

// onNext and onExit are told of each transition. The tests set them, to refuse those that the table lacks and to count the others.
var (
	onNext = func(_, _ step) {}
	onExit = func(step, home.Phase) {}
)

// awaited is the kind of action whose result the machine gets next.
type awaited uint8

const (
	aPause    awaited = iota // Wait or Stop, or nothing yet
	ownAction                // that of the step
	aStore
)

// act returns the action of the present step.
func (m *Machine) act() Action {
	m.awaited = ownAction
	a := Action{Op: steps[m.step].op, Timeout: requestTimeout}
	if a.Op == Join {
		a.Timeout = joinTimeout
	}
	return a
}

// actAsGuard is act for an action that needs the subscription of the guard member.
func (m *Machine) actAsGuard() Action {
	a := m.act()
	a.Spec = m.spec
	return a
}

// actForMembers is act for an action that concerns the members of Kafka's group.
func (m *Machine) actForMembers() Action {
	a := m.act()
	a.Spec, a.Members = m.kafka.Spec, idsOf(m.kafka.Members)
	return a
}

// goTo takes a transition of the table.
func (m *Machine) goTo(next step) Action {
	onNext(m.step, next)
	return m.begin(next)
}

func (m *Machine) begin(s step) Action {
	m.step = s
	return steps[s].run(m, nil)
}

// pause waits, and then goes on at the step's restart.
func (m *Machine) pause(d time.Duration) Action {
	m.step, m.awaited = steps[m.step].restart, aPause
	return Action{Op: Wait, Timeout: d}
}

// stay is a pause with a reason for operators.
func (m *Machine) stay(d time.Duration, reason string) Action {
	m.reason = reason
	return m.pause(d)
}

func (m *Machine) stop() Action {
	m.awaited = aPause
	return Action{Op: Stop}
}

// enter stores the next record.
func (m *Machine) enter(phase home.Phase, reason string) Action {
	onExit(m.step, phase)
	m.reason, m.awaited = reason, aStore
	next := m.view.Record.Successor(phase, m.now.UnixMilli())
	next.Spec = m.spec
	return Action{Op: Store, Record: next}
}

// overdue reports whether the step's deadline has passed. It starts the clock if nothing has yet.
func (m *Machine) overdue() bool { return m.lasted(&m.clock, steps[m.step].patience(m)) }
