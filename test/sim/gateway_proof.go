package sim

import (
	"cmp"
	"math"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
)

// What the leader's daemon does before it lets the machine refuse a claim or a commit.

// inTerm calls next after the time of a message, with whether the leader of now still leads.
func (l *laneWorld) inTerm(next func(leads bool)) {
	c := l.w.cluster
	term, leads := c.term, c.leading() != nil
	l.w.soon(l.w.now+l.w.lookupDelay(l.dice), func() { next(leads && c.term == term) })
}

// decide takes a claim to the leader. done gets nil if no leader has responded.
func (l *laneWorld) decide(claim mark.Claim, done func(*mark.Verdict)) {
	var r event.ClaimLanesResult
	ask := func(final bool) []mark.Gap {
		r = l.w.cluster.query(func(id event.ReqID) event.Event {
			return event.ClaimLanes{Req: id, Claims: []mark.Claim{claim}, Final: final}
		}).(event.ClaimLanesResult)
		return r.Gaps
	}
	respond := func() { l.w.soon(l.w.now+l.w.lookupDelay(l.dice), func() { done(&r.Verdicts[0]) }) }
	l.inTerm(func(leads bool) {
		switch {
		case !leads:
			done(nil)
		case ask(false) == nil:
			respond()
		default:
			l.prove(func() []mark.Gap { return ask(false) }, func(proven bool) {
				if proven && r.Gaps != nil {
					claim.OthersIdle = l.idle(claim.Reader)
					ask(true)
				}
				respond()
			})
		}
	})
}

func (l *laneWorld) idle(r mark.Reader) time.Duration {
	idle := mark.Never
	for i := range l.daemons {
		if d := &l.daemons[i]; !d.isGone() {
			idle = min(idle, d.ledger.Idle(r, l.now()))
		}
	}
	return idle
}

// prove collects the runs of all daemons, and then searches the gaps that are left. done gets false if nothing may be decided yet.
func (l *laneWorld) prove(recheck func() []mark.Gap, done func(proven bool)) {
	l.inTerm(func(leads bool) {
		if !leads {
			done(false)
			return
		}
		collected := l.collect()
		l.inTerm(func(leads bool) {
			if !leads {
				done(false)
				return
			}
			l.w.cluster.step(collected())
			if gaps := recheck(); gaps != nil {
				l.search(gaps, func(leads, failed bool) { done(leads && (recheck() == nil || !failed)) })
			} else {
				done(true)
			}
		})
	})
}

// collect lists the runs of the daemons that respond. Its result makes the event of them, when they have reached the leader.
func (l *laneWorld) collect() func() event.LanesServed {
	ev := event.LanesServed{Coverage: &mark.Coverage{For: mark.Never}}
	var responded []*daemon
	for i := range l.daemons {
		d := &l.daemons[i]
		if d.term != l.w.cluster.term {
			d.term = l.w.cluster.term
			d.recalled, d.missedAt = false, 0
		}
		if d.isGone() {
			d.missedAt = cmp.Or(d.missedAt, l.w.now)
			ev.Coverage.For, ev.Coverage.Absent = min(ev.Coverage.For, l.w.now-d.missedAt), true
			continue
		}
		runs, _ := d.ledger.List(!d.recalled, 0, math.MaxInt)
		ev.Runs, d.missedAt = append(ev.Runs, runs...), 0
		ev.Coverage.For = min(ev.Coverage.For, d.ledger.Covers(l.now()))
		responded = append(responded, d)
	}
	return func() event.LanesServed {
		for _, d := range responded {
			d.recalled = true
		}
		return ev
	}
}

// search tells the leader the beginnings of some gaps that have no record of their lanes. Deleted records do not count.
func (l *laneWorld) search(gaps []mark.Gap, done func(leads, failed bool)) {
	var empty []mark.Run
	failed := l.w.faults() && l.dice.chance(60)
	for _, g := range gaps {
		t := l.w.kafka.byID(g.Place.ID)
		if failed = failed || t == nil || t.gone; failed {
			break
		}
		p := t.parts[g.Place.Lane.Partition]
		to := max(g.From, p.start)
		for to < min(g.To, p.end()) && !g.Place.Lane.Range.Has(p.records[to].key.slot) {
			to++
		}
		empty = append(empty, mark.Run{Reader: mark.Reader{Place: g.Place}, Kind: mark.Empty, From: g.From, To: max(g.From, min(to, g.To))})
	}
	l.inTerm(func(leads bool) {
		if leads {
			l.w.cluster.step(event.LanesServed{Runs: empty})
		}
		done(leads, failed)
	})
}

// passFence calls serve once the gaps of a commit have been looked into, or else refuses the commit. l may be nil.
func (l *laneWorld) passFence(commit *event.Commit, serve func()) {
	if l == nil || l.w.cluster.leading() == nil || l.w.cluster.leading().Unproven(commit) == nil {
		serve()
		return
	}
	c, waits := l.w.cluster, true
	l.w.after(l.w.ep.Setting.Session/3, func() {
		if waits { // only injected delays take that long, and the member's heartbeats wait behind its commit
			l.fault(0)
		}
	})
	l.prove(func() []mark.Gap { return c.leading().Unproven(commit) }, func(proven bool) {
		waits = false
		if proven {
			serve()
		} else {
			c.answer(event.Reply{Req: commit.Req, Result: &event.CommitResult{Code: image.CoordinatorLoadInProgress}})
		}
	})
}
