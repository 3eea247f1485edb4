package sim

import (
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// rivalry explains what two processes do that declare one worker, or one instance id.
const rivalry = "another process claims to be it"

// Variants of OpStartRange, as bits of Arg.
const (
	VariantStatic     = 1 << iota // has an instance id
	VariantTwoWorkers             // has two workers
	VariantPieces                 // gives back parts of what it drains as soon as they are idle
	VariantCoarse                 // commits in the coarse form where it can
	VariantEager                  // commits while it joins, too
	VariantLanes                  // handles several keys at a time
	VariantGreedy                 // reports more steps than it may
	variants
	VariantDeaf = variants // never joins again when it is told to; the walk does without it
)

func (w *world) doStart(op Op) {
	if op.Kind == OpTwin && w.lanes != nil {
		w.lanes.startTwin(op)
		return
	}
	seat := -1
	for i := range w.seats {
		at := (op.Who + i) % len(w.seats)
		plain := op.Kind == OpStartEager || op.Kind == OpStartCoop
		if n := w.ep.Setting.PlainSeats; w.seats[at] == nil && (n == 0 || plain == (at >= len(w.seats)-n)) {
			seat = at
			break
		}
	}
	if op.Kind == OpTwin {
		old := w.pick(op)
		if old == nil {
			return
		}
		seat = old.seat
		p := w.newRange(seat, int(op.Arg)|VariantStatic)
		p.start()
		return
	}
	if seat < 0 {
		if w.ep.Setting.Busy { // there is no room: somebody goes instead
			w.doLeave(op)
		}
		return
	}
	switch op.Kind { //nolint:exhaustive // the others are for other parts of the world
	case OpStartEager, OpStartCoop:
		if !w.ep.Setting.Mixed && slices.ContainsFunc(w.live, func(p *process) bool {
			return p.alive && p.plain && p.eager != (op.Kind == OpStartEager)
		}) {
			op.Kind ^= OpStartEager ^ OpStartCoop
		}
		w.newPlain(seat, op.Kind == OpStartEager).start()
	case OpClaim:
		var claimed []keyrange.DeclaredWorker
		for _, o := range w.live {
			if m, ok := o.member.(*rangeMember); ok && o.alive && o.instance == nil {
				claimed = m.workers[:1]
				o.rival = true
				w.oracle.orphan(o, rivalry)
				break
			}
		}
		if claimed == nil {
			return
		}
		w.stats.add(ClaimedWorker)
		p := w.newRange(seat, int(op.Arg)&^VariantStatic)
		p.rival = true
		p.member.(*rangeMember).workers = claimed
		p.start()
	default:
		w.newRange(seat, int(op.Arg)).start()
	}
}

// doLeave lets somebody leave who does what was to be started.
func (w *world) doLeave(op Op) {
	plain := op.Kind == OpStartEager || op.Kind == OpStartCoop
	for i := range w.seats {
		if p := w.seats[(op.Who+i)%len(w.seats)]; p != nil && p.alive && p.plain == plain && p.stand != leaving && p.seat >= w.ep.Setting.Stay {
			w.soon(w.now, p.awake(p.leave))
			return
		}
	}
}

func (w *world) topicNames() []string {
	var names []string
	for i := range w.ep.Setting.Topics {
		names = append(names, string(rune('t'+i)))
	}
	return names
}

func (w *world) newRange(seat, variant int) *process {
	p := newProcess(w, seat)
	m := &rangeMember{process: p, topics: w.topicNames(), reset: w.ep.Setting.Reset, lanes: 1, maxSteps: 1}
	p.member = m
	name := fmt.Sprintf("w%d", p.number)
	if variant&VariantStatic != 0 {
		instance := fmt.Sprintf("i%d", seat)
		p.instance = &instance
		name = fmt.Sprintf("s%d", seat)
	}
	m.workers = []keyrange.DeclaredWorker{{ID: name + "a", Weight: 100}}
	if variant&VariantTwoWorkers != 0 {
		m.workers = append(m.workers, keyrange.DeclaredWorker{ID: name + "b", Weight: 100})
	}
	m.piece = variant&VariantPieces != 0
	if variant&VariantCoarse != 0 {
		m.coarse = 700
	}
	if variant&VariantEager != 0 {
		m.early = 500
	}
	if variant&VariantLanes != 0 {
		m.lanes = 3
	}
	m.greedy = variant&VariantGreedy != 0
	p.deaf = variant&VariantDeaf != 0
	w.twins(p)
	w.enlist(p)
	return p
}

// twins explains what happens between processes of one instance id.
func (w *world) twins(p *process) {
	for _, o := range w.live {
		if !o.alive || p.instance == nil || o.instance == nil || *o.instance != *p.instance {
			continue
		}
		// One that is not in the group now may join after it, and fence it.
		_, member := w.oracle.seen[o.id]
		p.rival = p.rival || !member || o.stand != settled || w.now < o.pausedTo || o.rival
		o.rival = true
		w.oracle.orphan(o, rivalry)
	}
}

func (w *world) newPlain(seat int, eager bool) *process {
	p := newProcess(w, seat)
	p.plain, p.eager = true, eager
	p.member = &plainMember{process: p, topics: w.topicNames(), late: 100}
	w.enlist(p)
	return p
}
