package handover

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

// The random steps that go beyond a rollout. Each begins a situation that ends by itself, so that they overlap with each other, with
// deploys and with faults.

// situations is the part of a world that these steps change. Each time is the end of a situation.
type situations struct {
	hiddenTopic  time.Time // the daemon's user may not describe a topic of the pods
	parked       time.Time
	deselected   time.Time // by the operator, who may also delete the copy on the daemon
	copyDeleted  time.Time
	pinned       time.Time // Kafka's group has pins that cannot end yet
	unevenFor    time.Duration
	level        time.Time // when the present merge is complete, which takes unevenFor
	failingUntil map[Op]time.Time
	ambushed     step
	ambush       func() // strikes once, before the action of the step ambushed
	brittle      bool   // an action may be the first of a series that fails
}

func (w *world) lasts(end time.Time) bool { return w.now.Before(end) }

// beginSituation takes a random one. Only a rough one may cost the guard member, and so repeat records.
func (w *world) beginSituation(rough bool) {
	end := w.now.Add(w.between(10*time.Second, 2*time.Minute))
	all := []func(){
		func() { w.slowDown(end) },
		func() { w.slowDown(end) },
		func() { w.note("the lanes are uneven"); w.unevenFor = w.between(time.Second, 40*time.Second) },
		func() { w.note("the group is deselected"); w.deselected = end },
		func() { w.note("a key is parked"); w.parked = end },
		func() { w.note("the pins stay"); w.pinned = end },
		w.deleteCopy, w.troubleTakeover, w.troubleTakeover, w.troubleReturn, w.troubleReturn,
	}
	if rough {
		all = append(all,
			func() { w.note("a topic is hidden"); w.hiddenTopic = end },
			func() { w.slowDown(w.now.Add(2 * maxPatience)) },
			w.loseGuard, w.loseGuard, w.loseGuardUnnoticed, w.loseGuardUnnoticed, w.regainGuardUnwritten, w.regainGuardUnwritten, w.regainGuardUnwritten,
			w.switchHomesOff,
		)
	}
	if rough && w.kind.static {
		all = append(all, slices.Repeat([]func(){w.killInTransaction}, 8)...)
	}
	w.pick(all...)
}

func (w *world) endSituations() {
	w.situations = situations{}
	for _, p := range w.pods {
		p.busyUntil = time.Time{}
	}
}

// slowDown gives a pod a long record, and starts a pod at Kafka, which begins a return if the group is on the daemon.
func (w *world) slowDown(end time.Time) {
	if w.pick(func() {}, func() { w.deploy() }); len(w.pods) == 0 {
		return
	}
	p := w.pods[w.rand.IntN(len(w.pods))]
	w.note("pod %d is busy until %s", p.slot, end.Format(time.TimeOnly))
	p.busyUntil = end
	if end.Sub(w.now) > maxPatience { // it is removed without a last commit
		w.mayRepeat = true
	}
	if w.runsGuarded() {
		w.addCanary()
		w.run(w.between(0, 2*time.Minute))
	}
}

// killInTransaction kills a static pod whose transaction has a long timeout, and starts its successor at Kafka.
func (w *world) killInTransaction() {
	p := w.podIn(0)
	if !w.kind.static || !w.runsGuarded() || p == nil || !w.daemon.has(p.member) {
		return
	}
	w.note("pod 0 is killed in a transaction")
	w.daemon.staged = append(w.daemon.staged, stagedOffset{pod: p, instance: p.member.Instance, ends: w.now.Add(time.Minute)})
	w.unevenFor = time.Duration(w.rand.IntN(2)) * 10 * time.Second
	w.kill(p)
	w.addPod(0, false)
	w.run(w.between(0, time.Minute))
}

// pick runs one of some variants.
func (w *world) pick(variants ...func()) { variants[w.rand.IntN(len(variants))]() }

func (w *world) at(s step, strike func()) { w.ambushed, w.ambush = s, strike }

func (w *world) failAt(s step, op Op) func() {
	return func() { w.at(s, func() { w.fail(op) }) }
}

// troubleTakeover rolls the pods to the daemon, and disturbs the copy of the offsets.
func (w *world) troubleTakeover() {
	if w.record.Phase != home.OnKafka {
		return
	}
	w.pick(w.failAt(takeoverClose, Close), w.failAt(takeoverCopy, Copy), w.failAt(takeoverPin, Pin), w.failAt(takeoverWrite, Write), func() {
		w.at(takeoverCopy, func() {
			w.addCanary()
			w.leader.renew()
		})
	}, func() {
		w.at(takeoverDescribe, func() {
			if len(w.pods) > 0 {
				w.pods[0].busyUntil = w.now.Add(2 * firstPatience)
			}
		})
	})
	w.deploy()
	w.run(40 * time.Second)
}

// deploy rolls the pods to the daemon unless the group runs there, and reports whether it then does.
func (w *world) deploy() bool {
	if !w.runsGuarded() {
		w.stopPod(w.podIn(slots))
		for slot := range slots {
			w.replace(slot, true)
		}
		w.run(20 * time.Second)
	}
	return w.runsGuarded()
}

// troubleReturn begins a return, or the end of the guard member, and disturbs its last steps.
func (w *world) troubleReturn() {
	if !w.deploy() {
		return
	}
	w.pick(w.failAt(returnWrite, Write), w.failAt(returnLeave, Leave), func() {
		w.at(returnUnpark, func() { // as after an election
			w.leader.machine, w.leader.guard = Machine{}, Guard{}
			w.failingUntil = map[Op]time.Time{Resume: w.now.Add(w.between(time.Second, session/4))}
		})
	}, func() {
		w.at(returnUnpark, func() { // a transaction without progress
			w.daemon.staged = append(w.daemon.staged, stagedOffset{pod: &pod{}, ends: w.now.Add(txnTimeout)})
		})
	})
	w.pick(w.addCanary, w.stopAll, w.stopAll)
	w.run(w.between(0, 2*time.Minute))
}

// removeGuard is what an operator may do at Kafka. It reports false if the group has got no guard member.
func (w *world) removeGuard() bool {
	if !w.deploy() {
		return false
	}
	w.note("the guard member is removed")
	w.guardUntil, w.exposed, w.mayRepeat = time.Time{}, w.now, true
	return true
}

func (w *world) loseGuard() {
	if !w.removeGuard() {
		return
	}
	w.pick(w.addCanary, w.stopAll, func() { w.at(seekJoin, w.addCanary) }, func() {
		w.fail(Join)
		w.run(3 * time.Second)
		w.restoreBrokers()
	})
	w.run(w.between(0, time.Minute))
}

// loseGuardUnnoticed leaves it to the next leader to find out what has happened at Kafka.
func (w *world) loseGuardUnnoticed() {
	if !w.removeGuard() {
		return
	}
	w.pick(func() {}, func() {}, w.stopAll)
	w.crash()
	w.pick(w.addCanary, func() { w.at(lostDescribe, func() { w.parked = w.now.Add(time.Second) }) }, func() {
		w.electedAt = w.now.Add(10 * time.Second)
		w.addCanary()
		w.run(8 * time.Second)
		w.stopPod(w.podIn(slots))
	})
	w.run(w.between(0, time.Minute))
}

// regainGuardUnwritten begins a return before a new guard member has written.
func (w *world) regainGuardUnwritten() {
	if !w.removeGuard() {
		return
	}
	w.failingUntil = map[Op]time.Time{Overwrite: w.now.Add(2 * writePatience)}
	w.run(10 * time.Second)
	w.pick(func() {}, func() { w.at(returnOverwrite, func() { delete(w.failingUntil, Overwrite) }) })
	w.pick(w.addCanary, w.addCanary, w.stopAll)
	w.run(w.between(0, time.Minute))
}

// switchHomesOff drops the record of a running group, and lets it get a new one.
func (w *world) switchHomesOff() {
	if !w.runsGuarded() || slices.ContainsFunc(w.pods, func(p *pod) bool { return p.gateway == nil }) {
		return
	}
	w.note("homes are switched off")
	w.disabled, w.mayRepeat = true, true
	w.calmly(func() { w.run(10 * time.Second) })
	w.disabled, w.exposed = false, w.now
	w.run(10 * time.Second)
}

// deleteCopy is the clean-up after a group has gone back to Kafka for good.
func (w *world) deleteCopy() {
	if w.record.Phase != home.OnKafka || w.cut() {
		return
	}
	w.note("the copy is deleted")
	w.deselected = w.now.Add(30*time.Second + tick)
	w.copyDeleted = w.deselected
	w.run(30 * time.Second)
	if w.record.Phase == home.None { // it is selected again
		w.store(w.record.Successor(home.OnKafka, w.now.UnixMilli()), "the look")
	}
}

// fail makes an operation fail for a while, which may outlast the patience of its step.
func (w *world) fail(op Op) {
	w.note("operation %d keeps failing", op)
	if w.failingUntil == nil {
		w.failingUntil = make(map[Op]time.Time)
	}
	w.failingUntil[op] = w.now.Add(w.between(5*time.Second, 3*writePatience))
}

// excuseSituations excuses what the situations allow.
func (w *world) excuseSituations() {
	w.visitor.causeToMove = w.visitor.causeToMove || w.lasts(w.deselected) || w.lasts(w.hiddenTopic) || w.lasts(w.failingUntil[Describe])
	for _, until := range w.failingUntil {
		if w.lasts(until) && !w.guardAtKafka() && !w.record.Phase.AtKafka() {
			w.exposed, w.mayRepeat = w.now, true
		}
	}
	if w.lasts(w.parked) && w.mayOverlap() { // a group that cannot return goes on
		w.exposed = w.now
	}
}

// amend adds the situations to a view.
func (l *leader) amend(v *View) {
	v.Selected = v.Selected && !l.lasts(l.deselected)
	v.Stored = !l.lasts(l.copyDeleted)
	if l.lasts(l.hiddenTopic) && v.active() {
		v.Hidden = "t"
	}
	if l.lasts(l.parked) && len(v.Own.Members) > 0 {
		v.Own.Bound, v.Own.Parked = "it has parked keys", true
	}
}

// obstruct returns the outcome that a situation gives the action; OK: it is performed as usual.
func (l *leader) obstruct() Outcome {
	op, step := l.action.Op, l.machine.step
	if op == Wait || op == Stop {
		return OK
	}
	if strike := l.ambush; strike != nil && step == l.ambushed {
		l.ambush = nil
		strike()
	}
	isPoll := step == kafkaWatch || step == kafkaQuery || step == seekDescribe
	if l.brittle && !isPoll && op != Store && op != Open && !l.lasts(l.failingUntil[op]) && l.rand.IntN(40) == 0 {
		l.fail(op)
	}
	switch {
	case l.lasts(l.failingUntil[op]):
		return Failed
	case op == Merge:
		return l.mergeLanes()
	case op == FindPins && !l.pinned.IsZero(), op == EndPins && l.lasts(l.pinned):
		return Pending
	case op == EndPins:
		l.pinned = time.Time{}
	}
	return OK
}

func (l *leader) mergeLanes() Outcome {
	if l.unevenFor > 0 {
		l.level, l.unevenFor = l.now.Add(l.unevenFor), 0
	}
	l.daemon.remove(func(m *member) bool { return slices.Contains(l.action.Remove, m.ID) })
	l.mayRepeat = l.mayRepeat || len(l.action.Remove) > 0
	switch {
	case l.lasts(l.level.Add(-time.Second)):
		return Uneven
	case l.lasts(l.level):
		return Pending
	}
	return OK
}
