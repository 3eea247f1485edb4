package probe

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// State is the step that a group's probe is at.
//
//	Watching → Revoking → Granting → Trying → Parking → Watching
//	Granting, Trying → Revoking, after a failed trial or the loss of the holder
//	Revoking, Granting, Trying → BackedOff → Watching, without blame
//	Watching, BackedOff → Parking, if a retried record fails
type State uint8

// The states.
const (
	Watching  State = iota // no position is stalled
	Revoking               // no member is to have the lanes, so that clients drop the records that they have buffered
	Granting               // the holder gets them, under holds
	Trying                 // the holds release one trial after another
	Parking                // a record is blamed; the lanes stay revoked until its slot is parked
	BackedOff              // no probe begins
)

func (s State) String() string {
	return [...]string{"watching", "revoking", "granting", "trying", "parking", "backed-off"}[s]
}

const (
	// MaxParks bounds the slots that probes may have parked in a group at one time. More bad keys point to a fault of the application.
	MaxParks = 16
	// MemberPatience is how long a probe outlives the last member: longer than the pauses of a supervisor between restarts.
	MemberPatience = 15 * time.Minute

	// leastPatience is the least time for a step that depends on no record.
	leastPatience = time.Minute
	// settleTime lets a client poll without the revoked lanes.
	settleTime = time.Second / 2
	// The back-off is twice After, and doubles with each probe in a row that ends without blame, up to maxDoublings times.
	maxDoublings = 5
	// forgetAfter is the time after a back-off from which such probes no longer count.
	forgetAfter = time.Hour
)

// Culprit is a record that is blamed. Its offset is -1 if only its slot is known.
type Culprit struct {
	Log
	lane.Record
}

func (c Culprit) String() string {
	return "offset " + strconv.FormatInt(c.Offset, 10) + " of " + c.Topic + "-" + strconv.Itoa(int(c.Partition))
}

// Probe watches one group, and searches when it stalls. The zero value has seen nothing.
type Probe struct {
	state      State         // only enter changes it
	enteredAt  time.Duration // when state was set; at most now
	now, after time.Duration // as of the last step
	version    uint64        // never falls
	events     []Event       // not yet taken, oldest first
	note       string        // empty unless BackedOff

	logs     map[Log]logState
	rests    []*rest        // in the order of the positions
	byPart   map[Part]*rest // indexes rests
	convicts []convict      // oldest first; at most maxConvicts

	search          // zero unless it is running
	culprit Culprit // valid in the state Parking

	vain       int           // probes in a row that ended without blame
	backoffEnd time.Duration // no search begins before it
}

// State returns the present state.
func (p *Probe) State() State { return p.state }

// Running reports whether the probe has a say in the assignment.
func (p *Probe) Running() bool { return p.state != Watching && p.state != BackedOff }

// Version grows with each change of the state, the lanes, the holder or the holds.
func (p *Probe) Version() uint64 { return p.version }

// Culprit returns the record whose slot is to be parked. It counts in the state Parking, which [Probe.Cancel] ends.
func (p *Probe) Culprit() Culprit { return p.culprit }

// Note returns why the last stall has led to no blame, during the back-off; else "".
func (p *Probe) Note() string { return p.note }

// TakeEvents returns the events since the last call.
func (p *Probe) TakeEvents() []Event {
	events := p.events
	p.events = nil
	return events
}

// Status describes a running probe; nil if there is none.
func (p *Probe) Status() *lane.Probe {
	if !p.Running() {
		return nil
	}
	s := &lane.Probe{State: p.state.String(), Member: p.holder, Lanes: len(p.lanes), Seconds: int64((p.now - p.began).Seconds()), Failures: p.failures}
	if p.alone && len(p.suspects) > 0 {
		c := p.suspects[0].culprit()
		s.Suspect = &lane.Suspect{Topic: c.Topic, Partition: c.Partition, Offset: c.Offset, Slot: c.Slot}
	}
	return s
}

// Questions returns the lookups that the next steps need. It changes nothing.
func (p *Probe) Questions() []Question {
	if p.Running() {
		return p.searchQuestions()
	}
	return p.watchQuestions()
}

// Take takes the result of a question, however old.
func (p *Probe) Take(a *Answer, now time.Duration) {
	if p.logs == nil {
		p.logs = make(map[Log]logState)
	}
	l := p.logs[a.Log]
	l.take(a, now, p.after)
	p.logs[a.Log] = l
	if t := p.track(a.Part); t != nil && a.Most == maxTrial && a.Aborted == p.aborted && a.From <= max(t.Committed, a.Start) {
		t.take(a)
	}
	if r := p.byPart[a.Part]; r != nil && a.Most == sampledRecords && a.From <= max(r.Committed, a.Start) {
		r.take(a, now)
	}
}

// Step takes the transitions that the facts call for. It is due after each change of the members or their assignments, and once a second.
func (p *Probe) Step(f *Facts) {
	elapsed := min(f.Now-p.now, answerLasts) // commits may have waited for a leader that stood still
	p.now, p.after = f.Now, f.After
	if p.Running() {
		p.stepSearch(f)
		return
	}
	p.follow(f, elapsed)
	if len(p.logs) > len(p.rests) { // a topic is gone
		maps.DeleteFunc(p.logs, func(_ Log, l logState) bool { return p.now-l.answeredAt > leastPatience })
	}
	if p.state == BackedOff && p.now >= p.backoffEnd {
		p.enter(Watching)
	}
	if p.now >= p.backoffEnd+forgetAfter {
		p.vain = 0
	}
	if c := p.relapse(); c != nil && f.Obstacle == "" {
		p.began = p.now
		p.blame(*c, "a retried key has failed again")
		return
	}
	switch r, member := p.stalled(); {
	case r == nil || p.state == BackedOff:
	case f.Obstacle != "":
		p.backOff(Impossible, "the group is stalled at "+Culprit{r.Log, r.records[0]}.String()+", but no probe can run: "+f.Obstacle)
	default:
		p.begin(f, r, member)
	}
}

func (p *Probe) enter(s State) {
	p.state, p.enteredAt = s, p.now
	p.note = ""
	p.version++
}

func (p *Probe) tell(kind EventKind, record *Culprit, text string) {
	p.events = append(p.events, Event{Kind: kind, Member: p.holder, Text: text, Record: record})
}

func (p *Probe) patience() time.Duration { return max(leastPatience, 3*p.after) }

func (p *Probe) blame(c Culprit, evidence string) {
	p.culprit, p.vain = c, 0
	p.convicts = slices.DeleteFunc(p.convicts, func(o convict) bool { return o.Culprit == c })
	p.tell(Ended, nil, evidence)
	p.enter(Parking)
}

// GiveUp ends a running probe without blame, and backs off.
func (p *Probe) GiveUp(why string) { p.backOff(Ended, "the probe has parked nothing: "+why) }

func (p *Probe) backOff(kind EventKind, text string) {
	pause := 2 * p.after << min(p.vain, maxDoublings)
	text += "; no probe begins for " + pause.String()
	p.tell(kind, nil, text)
	p.vain++
	p.backoffEnd = p.now + pause
	p.reset(BackedOff)
	p.note = text
}

// Cancel ends any probe or back-off and restarts all clocks, after a change that may have fixed the stall.
func (p *Probe) Cancel(why string) {
	if p.Running() && p.state != Parking {
		p.tell(Ended, nil, why)
	}
	p.reset(Watching)
}

func (p *Probe) reset(s State) {
	p.search = search{}
	p.rests, p.byPart = nil, nil
	p.enter(s)
}
