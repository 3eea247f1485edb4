package probe

import (
	"slices"
	"strconv"
	"time"
)

// This file takes the lanes to their holder, before the first trial and after each failed one.

// search is the state of a running probe.
type search struct {
	began   time.Duration
	lanes   []*track
	holder  string        // "": no member is fit
	tainted string        // the member that has failed last and passed nothing since; it may still hang on an earlier record
	heldAt  time.Duration // in Revoking: when a client could last have had a lane
	emptyAt time.Duration // in Revoking: when the group last had no member
	aborted bool          // the holder reads aborted records
	timeout time.Duration // the longest of any member so far

	trial    *trial // nil: none is released
	turn     int    // the lane with which the next trial begins, modulo their number
	size     int    // of the next trial without suspects
	growsAt  time.Duration
	passed   int  // records
	failures int  // of trials
	inRow    int  // members that have failed since the last pass
	repeats  int  // further failures of the tainted one; they count no longer if it is restarted
	vouched  bool // the holder has passed a trial since it was granted the lanes
	doubtful bool // innocent records have failed lately
	coarse   bool // a witness has taken long, in which time an outage could have begun
	evidence
}

func (p *Probe) begin(f *Facts, r *rest, member string) {
	p.search = search{began: p.now, holder: member, tainted: member, size: 1, doubtful: p.vain > 0}
	p.turn = p.vain // the same order would meet the same bad witnesses
	p.enter(Revoking)
	p.Include(refine(p.scope(r, member), leastLanes<<min(p.vain, maxRefinements), f.Shared))
	first := Culprit{r.Log, r.records[0]}
	p.tell(Begun, &first, "the group is stalled at "+first.String()+"; the records of "+strconv.Itoa(len(p.lanes))+
		" lanes are released a few at a time")
}

func (p *Probe) revoke() {
	p.closeHolds()
	p.vouched = false
	p.heldAt = p.now
	p.enter(Revoking)
}

func (p *Probe) closeHolds() {
	for _, t := range p.lanes {
		t.hold = 0
	}
	p.trial = nil
	p.version++
}

func (p *Probe) stepSearch(f *Facts) {
	held, rewound := p.followLanes(f)
	for _, m := range f.Members {
		p.timeout = max(p.timeout, m.Timeout)
	}
	switch {
	case p.state == Parking:
		if p.now-p.enteredAt >= p.patience() {
			p.GiveUp("its park could not be stored")
		}
	case f.Obstacle != "":
		p.GiveUp(f.Obstacle)
	case rewound:
		p.GiveUp("the committed offsets have moved back")
	case p.acquit():
		p.GiveUp("the records of a failed trial have passed; if that recurs, raise --park-after above the time between two commits")
	case slices.ContainsFunc(p.suspects, entry.isGone): // no member can commit it, so it would fail every trial
		p.GiveUp("a suspect has been deleted from the log")
	case p.state == Revoking:
		p.stepRevoking(f, held)
	case p.trial != nil:
		p.stepTrial(f)
	case !isFit(f.member(p.holder)):
		p.loseHolder()
	case f.member(p.holder).Away: // it would seem to fail its next trial when its session ends
	case p.state == Granting:
		p.stepGranting()
	default:
		p.nextTrial()
	}
}

func isFit(m *Member) bool { return m != nil && m.Fit }

// loseHolder handles a holder that goes without having had a record. That is evidence against none, but it must not go on for ever.
func (p *Probe) loseHolder() {
	p.inRow++
	if p.inRow > 2*maxInRow {
		p.GiveUp("the members go even without records")
		return
	}
	p.revoke()
}

func (p *Probe) stepRevoking(f *Facts, held bool) {
	if !isFit(f.member(p.holder)) {
		p.chooseHolder(f)
	}
	holder := f.member(p.holder)
	if held || holder != nil && holder.Rebalancing {
		p.heldAt = p.now
	}
	if len(f.Members) == 0 {
		p.emptyAt = p.now
	}
	switch {
	case holder != nil && f.Held && p.now-p.heldAt >= settleTime:
		p.enter(Granting)
	case p.now-p.enteredAt >= MemberPatience+p.timeout:
		p.GiveUp("no member has stayed to take its lanes")
	case holder == nil && p.now-max(p.enteredAt, p.emptyAt) >= p.patience():
		p.GiveUp("no member can hold its lanes")
	case p.now-max(p.heldAt, p.emptyAt) >= p.patience():
		p.GiveUp("its partitions could not be split")
	}
}

// chooseHolder takes the newest member, which is the least likely to hang or to be dead.
func (p *Probe) chooseHolder(f *Facts) {
	former := p.holder
	p.holder = ""
	for _, m := range f.Members {
		if m.Fit {
			p.holder = m.ID
		}
	}
	if p.holder != former {
		p.heldAt = p.now
		p.version++
	}
}

// stepGranting waits for a fetch, which shows that the holder lives, and its isolation level.
func (p *Probe) stepGranting() {
	granted := !slices.ContainsFunc(p.lanes, func(t *track) bool { return t.Committed >= 0 && t.Owner != p.holder })
	i := slices.IndexFunc(p.lanes, func(t *track) bool { return t.Fetched && !t.Disconnected })
	switch waited := p.now - p.enteredAt; {
	case granted && i >= 0:
		p.setIsolation(p.lanes[i].ReadsAborted)
		p.enter(Trying)
		p.nextTrial()
	case granted && waited >= p.patience() || waited >= p.patience()+p.timeout:
		p.GiveUp("member " + strconv.Quote(p.holder) + " does not fetch its lanes; " + mayHang)
	}
}

const mayHang = "unless it is paused or in an outage, it hangs and needs a restart"

func (p *Probe) setIsolation(aborted bool) {
	if aborted == p.aborted {
		return
	}
	p.aborted = aborted
	p.evidence = evidence{}
	for _, t := range p.lanes {
		t.records, t.listed = nil, false
	}
}
