package probe

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// This file chooses and judges trials. A failure costs the application a crash, and a pass only a commit. So a failed trial shrinks
// steeply: 64, 8, 1, and 1 again.

const (
	growth, shrinkage = 4, 8
	// Trials have firstTrials records at most until maxTrial have passed.
	firstTrials, maxTrial = 64, 512
	// maxPassed ends a probe whose backlog is long and harmless, since trials throttle it.
	maxPassed = 16 << 10
	// reserved is how many of the last records of each lane are kept as witnesses while there are others.
	reserved = 2
	maxInRow = 3

	// The strikes that blame needs. An outage that begins just after a witness looks like a bad record, but hardly does so each time.
	leastStrikes, doubtfulStrikes = 3, 5
)

// entry is a record of a lane.
type entry struct {
	*track
	lane.Record
}

func (e entry) isCommitted() bool { return e.Committed > e.Offset }
func (e entry) isGone() bool      { return e.next > e.Offset }
func (e entry) isServed() bool    { return e.Served > e.Offset || e.Unseen }
func (e entry) culprit() Culprit  { return Culprit{e.Log, e.Record} }

// evidence is the case against some records.
type evidence struct {
	// suspects are the uncommitted records of the last failed trial that was no witness: the first ones of their lanes, lane by lane.
	suspects []entry
	alone    bool // that trial had no other record
	// strikes counts their first failure, and each one that has followed a pass at the same member.
	strikes   int
	unvouched bool // no pass has preceded the first, as in an outage
	// excusedBy is the tainted member at which they have failed, and only there; "": none.
	excusedBy string
	opened    bool // the suspect has failed although later records were released
}

// trial is the records that the holds release.
type trial struct {
	pending []entry
	size    int
	witness bool
	// confirms says that its one record has failed alone before, and that a witness has passed since.
	confirms bool
	served   bool
	closed   bool          // the holder had no connection at the last step, so served lacks no fetch
	since    time.Duration // the release, the first sign that a record was served, or the last progress
	opened   bool
	escort   *entry // is released in place of later records of the lane, which has none
}

// acquit drops the suspects that are committed, and reports whether that ends the probe.
func (p *Probe) acquit() bool {
	if len(p.suspects) == 0 {
		return false
	}
	p.suspects = slices.DeleteFunc(p.suspects, entry.isCommitted)
	if len(p.suspects) > 0 {
		return false
	}
	excused := p.excusedBy != "" && p.excusedBy != p.holder
	p.evidence = evidence{}
	return !excused
}

func (p *Probe) nextTrial() {
	p.growsAt = cmp.Or(p.growsAt, p.now+p.after)
	witness := p.nextWitness()
	switch waited := p.now - p.enteredAt; {
	case len(p.suspects) == 0:
		p.tryBacklog()
	case p.vouched && p.mayBeClosing(waited):
	case p.vouched || !p.alone && witness == nil || plant.NoWitness:
		p.release(&trial{pending: slices.Clone(p.suspects[:min(p.size, len(p.suspects))]), confirms: p.alone})
	case witness != nil:
		p.release(&trial{pending: []entry{*witness}, witness: true})
	case waited >= p.patience():
		p.GiveUp("the record at " + p.suspects[0].culprit().String() + " has failed alone, but no other lane has a record to compare it with")
	}
}

// closeTime covers the time from the last commit of a consumer that shuts down to its LeaveGroup.
const closeTime = time.Second

// mayBeClosing reports whether the commit of the last trial, so long ago, may have been the holder's last. In a deploy each member would
// pass a witness as it shuts down, and then seem to fail the suspect.
func (p *Probe) mayBeClosing(ago time.Duration) bool {
	return p.alone && (ago < closeTime || !p.isConnected() && ago < p.patience())
}

// isConnected reports whether the holder may have an open connection for a lane.
func (p *Probe) isConnected() bool {
	return slices.ContainsFunc(p.lanes, func(t *track) bool { return !t.Disconnected })
}

func (p *Probe) tryBacklog() {
	if p.passed >= maxPassed || !slices.ContainsFunc(p.lanes, func(t *track) bool { return !t.isDone() }) {
		p.GiveUp("its records have passed")
		return
	}
	lanes := slices.DeleteFunc(p.inTurn(), func(t *track) bool { return len(t.records) == 0 })
	entries := deal(lanes[:max(0, len(lanes)-1)], p.size, reserved) // one lane stays out, to bear witness
	if len(entries) == 0 {
		entries = deal(lanes, p.size, reserved)
	}
	if len(entries) == 0 {
		entries = deal(lanes, 1, 0)
	}
	if len(entries) > 0 {
		p.release(&trial{pending: entries})
	} else if p.now-p.enteredAt >= p.patience() {
		p.GiveUp("the records of its lanes could not be read")
	}
}

func (p *Probe) inTurn() []*track {
	first := p.turn % len(p.lanes)
	return slices.Concat(p.lanes[first:], p.lanes[:first])
}

// deal returns up to n records of the backlog, evenly from some lanes, each of which keeps its last ones.
func deal(lanes []*track, n, keep int) (entries []entry) {
	counts := make([]int, len(lanes))
	for dealt := true; dealt; {
		dealt = false
		for i, t := range lanes {
			if n > 0 && counts[i] < min(len(t.backlog()), len(t.records)-keep) {
				counts[i]++
				n--
				dealt = true
			}
		}
	}
	for i, t := range lanes {
		for _, r := range t.records[:counts[i]] {
			entries = append(entries, entry{t, r})
		}
	}
	return entries
}

// nextWitness returns the first record of a lane without suspects, or nil.
func (p *Probe) nextWitness() (best *entry) {
	for _, t := range p.inTurn() {
		if len(t.records) > 0 && (best == nil || t.failures < best.failures) &&
			!slices.ContainsFunc(p.suspects, func(e entry) bool { return e.track == t }) {
			best = &entry{t, t.records[0]}
		}
	}
	return best
}

func (p *Probe) release(t *trial) {
	t.size, t.since = len(t.pending), p.now
	for _, e := range t.pending {
		e.hold = e.Offset + 1
		if plant.TrialLeaks {
			e.hold += firstTrials
		}
	}
	p.trial = t
	p.turn = slices.Index(p.lanes, t.pending[t.size-1].track) + 1
	p.version++
}

func (p *Probe) stepTrial(f *Facts) {
	t := p.trial
	waited, before := p.now-t.since, len(t.pending)
	t.pending = slices.DeleteFunc(t.pending, entry.isCommitted)
	served := slices.ContainsFunc(t.pending, entry.isServed)
	switch holder := f.member(p.holder); {
	case len(t.pending) == 0:
		p.pass(waited)
		if isFit(holder) && !holder.Away {
			p.nextTrial()
		}
	case t.escort != nil && t.escort.isCommitted():
		p.GiveUp("the record at " + t.pending[0].culprit().String() + " is not committed, but holds back no other")
	case holder == nil && (t.served || waited < answerLasts && !t.closed): // it may go before the leader learns of its fetch
		p.fail(true)
	case !isFit(holder):
		p.loseHolder()
	case len(t.pending) < before || served && !t.served:
		t.served, t.since = served, p.now
	case !t.served:
		if waited >= p.patience() {
			p.GiveUp("member " + strconv.Quote(p.holder) + " was not served a trial; the broker is slow, or the member does not fetch; " + mayHang)
		}
	case t.confirms && !p.opened && !t.opened && waited >= p.after/2:
		p.open()
	case waited >= p.after:
		p.fail(false)
	}
	t.closed = !p.isConnected()
}

// open releases the records after the suspect. An application that commits nothing for a record that it filters out commits them.
func (p *Probe) open() {
	t := p.trial
	t.opened, t.since = true, p.now
	p.version++
	if e := t.pending[0]; len(e.records) > 1 {
		e.hold = e.records[len(e.records)-1].Offset + 1
		return
	}
	t.escort = p.nextWitness()
	if t.escort != nil {
		t.escort.hold = t.escort.Offset + 1
	}
}

func (p *Probe) pass(took time.Duration) {
	t := p.trial
	p.coarse = p.coarse || t.witness && took > p.after/4
	p.passed += t.size
	p.vouched, p.inRow = true, 0
	p.tainted, p.repeats = "", 0
	if len(p.suspects) == 0 && p.now >= p.growsAt {
		p.size = min(growth*p.size, maxTrial)
		if p.passed < maxTrial {
			p.size = min(p.size, firstTrials)
		}
	}
	p.closeHolds()
	p.enter(Trying)
}

func (p *Probe) fail(gone bool) {
	t, how := p.trial, "nothing was committed for "+p.after.String()
	if gone {
		how = "the member has gone"
	}
	p.failures++
	first := t.pending[0].culprit()
	p.tell(TrialFailed, &first, "a trial of size "+strconv.Itoa(t.size)+" has failed at "+first.String()+": "+how)
	if p.holder != p.tainted {
		p.inRow++
		p.repeats = 0
	} else if !gone {
		p.repeats++
	}
	if t.witness {
		t.pending[0].failures++
		p.doubtful = p.doubtful || p.holder != p.tainted
	} else {
		p.accuse(t)
	}
	p.tainted = p.holder
	switch {
	case t.confirms && p.strikes >= p.strikesNeeded():
		p.closeHolds()
		c := t.pending[0].culprit()
		p.blame(c, "the record at "+c.String()+" has failed "+strconv.Itoa(p.strikes)+" times, while others passed in between")
	case p.inRow+p.repeats >= maxInRow:
		p.GiveUp("member " + strconv.Quote(p.holder) + " fails every trial; " + mayHang + ", or commits too rarely for --park-after")
	default:
		p.revoke()
	}
}

// accuse makes the rest of a failed trial the suspects.
func (p *Probe) accuse(t *trial) {
	p.excusedBy = ""
	if p.holder == p.tainted {
		p.excusedBy = p.holder
	}
	if p.vouched || len(p.suspects) == 0 || plant.NoWitness {
		p.strikes++
	}
	if len(p.suspects) == 0 {
		p.unvouched = !p.vouched
	}
	p.suspects, p.alone = t.pending, t.size == 1
	p.opened = p.opened || t.opened
	p.size = (len(t.pending) + shrinkage - 1) / shrinkage
}

func (p *Probe) strikesNeeded() int {
	if p.doubtful {
		return doubtfulStrikes
	}
	needed := leastStrikes
	if p.coarse {
		needed++
	}
	if p.unvouched {
		needed++
	}
	return needed
}
