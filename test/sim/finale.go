package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

// The end of an episode has two acts. In the first all faults have stopped but hanging handlers hang on: whatever does not
// hang must get done. In the second they end: everything must get done. Each has a bound.

// finale ends the faults.
func (w *world) finale() {
	w.ended = true
	w.heal()
	for i, t := range w.kafka.topics {
		if t == nil {
			w.kafka.create(i, w.ep.Setting.Partitions)
			w.recreated = w.now
		}
	}
	w.populate()
	w.wakeAll()
	if w.lanes != nil {
		w.lanes.endProbes(func() {
			w.endParks(func() { w.lanes.finale(w.lastActs) })
		})
		return
	}
	w.endParks(w.lastActs)
}

func (w *world) lastActs() {
	w.act, w.actEnds = 1, w.now+w.ep.Calm
	if len(w.hanging()) == 0 {
		w.act = 2
	}
	w.after(500*time.Millisecond, func() { w.silent = true })
	w.at(w.actEnds, w.curtain)
}

// populate sees to it that somebody is there.
func (w *world) populate() {
	w.after(2*w.ep.Setting.Session, w.populate) // who is about to leave, or is fenced, will be gone
	i := slices.Index(w.seats, nil)
	if i < 0 || slices.ContainsFunc(w.seats, func(p *process) bool { return p != nil && p.stand != leaving && p.judged() }) {
		return
	}
	if w.lanes != nil {
		if !slices.ContainsFunc(w.judgedConsumers(), func(m *consumer) bool { return m.stand != leaving }) { // a twin may have taken its seat
			w.lanes.startConsumer(i, uint64(w.now))
		}
		return
	}
	kind := OpStartRange
	if !slices.ContainsFunc(w.ep.Ops, func(o Op) bool { return o.Kind == OpStartRange }) {
		kind = OpStartEager
	}
	w.doStart(Op{Kind: kind, Who: i})
}

// heal ends whatever has begun to go wrong.
func (w *world) heal() {
	c := w.cluster
	c.lose, c.doubt, c.noEnds = 0, 0, 0
	for _, p := range w.live {
		p.cutTo = w.now
		if p.alive && w.now < p.pausedTo {
			p.resume()
		}
	}
}

// hanging returns the handlers that hang.
func (w *world) hanging() []*hang {
	w.hangs = slices.DeleteFunc(w.hangs, func(g *hang) bool { return g.h.ended })
	return w.hangs
}

// settled tells whether the episode is over; it looks only when something may have changed.
func (w *world) settled() bool {
	if w.act == 0 || !w.silent || w.stats.Steps%8 != 0 {
		return false
	}
	if why := w.unfinished(); why != "" {
		return false
	}
	if w.act == 1 {
		w.act, w.actEnds = 2, w.now+w.ep.Calm
		w.unhang()
		w.at(w.actEnds, w.curtain)
		return false
	}
	w.stats.add(CalmReached)
	w.cluster.commit(len(w.cluster.queue))
	if w.cluster.leader != none {
		w.cluster.catchUp(0, len(w.cluster.log))
		w.cluster.catchUp(1, len(w.cluster.log))
		w.cluster.compare()
	}
	return true
}

func (w *world) unhang() {
	for _, g := range slices.Clone(w.hanging()) {
		w.at(w.now, g.end)
	}
}

// curtain fails an act that has not reached its end in time.
func (w *world) curtain() {
	if w.failure != nil || w.now < w.actEnds {
		return
	}
	if why := w.unfinished(); why != "" {
		w.fail("stuck in act %d: %s", w.act, why)
	}
}

// heldBack notes the keys that a worker holds.
func (m *rangeMember) heldBack(worker string, keys map[*key]bool) {
	for _, h := range m.holdings {
		if h.worker != worker {
			continue
		}
		for _, k := range h.part.keys {
			if h.r.Has(k.slot) {
				keys[k] = true
			}
		}
		for _, k := range h.part.nulls {
			if h.r.Has(k.slot) {
				keys[k] = true
			}
		}
	}
}

// unfinished says what is yet to be done: nothing but what hangs may be left.
func (w *world) unfinished() string {
	if len(w.oracle.staged) > 0 {
		return "offsets are staged"
	}
	hung := make(map[*key]bool)
	for _, g := range w.hanging() {
		hung[g.h.key] = true
		if m, ok := g.h.p.member.(*rangeMember); ok && m.busyLanes(g.h.worker) >= m.lanes {
			m.heldBack(g.h.worker, hung) // every lane of the worker hangs, or waits for a lane that does
		}
		if g.h.p.plain && !w.oracle.active {
			return "" // in a classic group it may be waited for, or be the only one
		}
		if g.h.p.plain { // one thread: it holds back all that the member has
			for _, c := range g.h.p.member.(*plainMember).parts {
				for _, k := range c.part.keys {
					hung[k] = true
				}
				for _, k := range c.part.nulls {
					hung[k] = true
				}
			}
		}
	}
	for _, t := range w.kafka.topics {
		if t == nil {
			continue
		}
		for _, p := range t.parts {
			if why := w.unfinishedPart(p, hung); why != "" {
				return why
			}
		}
	}
	return ""
}

func (w *world) unfinishedPart(p *partition, hung map[*key]bool) string {
	for _, k := range p.keys {
		if hung[k] {
			continue
		}
		if k.firstOpen() < p.end() {
			return "not processed: " + w.oracle.describeKey(k)
		}
		if !w.oracle.active {
			continue
		}
		v := &k.view
		switch {
		case !v.known:
			return "no frontier: " + w.oracle.describeKey(k)
		case v.worker == 0 && !w.handsOver(p, hung):
			return "free: " + w.oracle.describeKey(k)
		case v.draining && len(hung) == 0:
			return "draining: " + w.oracle.describeKey(k)
		case v.frontier != p.end() && !p.overcrowded() && (len(hung) == 0 || !p.crowded()):
			return "not committed: " + w.oracle.describeKey(k)
		}
	}
	if offset := p.unpaid(); offset >= 0 {
		return fmt.Sprintf("not processed after a truncation: offset %d of %s", offset, p)
	}
	if offset := w.lanes.unwritten(p); offset >= 0 {
		return fmt.Sprintf("dropped: offset %d of %s was never written", offset, p)
	}
	for _, k := range p.nulls {
		if !hung[k] && k.next == 0 {
			return "not processed: " + w.oracle.describeKey(k)
		}
	}
	return w.uncommitted(p, len(hung) > 0)
}

// handsOver tells whether the partition may be on its way to a plain member, over and over, as a key of it hangs: what is
// kept for that member meanwhile is free.
func (w *world) handsOver(p *partition, hung map[*key]bool) bool {
	return slices.ContainsFunc(w.live, func(c *process) bool { return c.alive && c.plain }) &&
		slices.ContainsFunc(p.keys, func(k *key) bool { return hung[k] && k.view.draining })
}

// crowded tells whether the frontier is at the cap: then what hangs holds back what others have committed.
func (p *partition) crowded() bool {
	return p.view.image != nil && 6*p.view.image.Frontier.Len() >= p.view.w.ep.Setting.MaxSteps // it is shared by as many
}

// overcrowded tells whether there are more ranges than steps: then the commit of one lowers what another has committed.
func (p *partition) overcrowded() bool {
	pi := p.view.image
	return pi != nil && pi.Owners.Len() >= p.view.w.ep.Setting.MaxSteps
}

// uncommitted says whether plain clients see less than what is done.
func (w *world) uncommitted(p *partition, hung bool) string {
	if hung || w.oracle.image == nil || p.overcrowded() {
		return ""
	}
	for i := range w.oracle.image.Topics {
		t := &w.oracle.image.Topics[i]
		if t.ID != p.topic.id {
			continue
		}
		for _, s := range t.Partitions {
			if s.Partition == p.number && s.Offset < p.end() {
				return "the offset of " + p.String() + " lags behind"
			}
		}
	}
	if pi := p.view.image; pi != nil {
		if low := pi.Frontier.LowWatermark(); low.Offset < p.end() {
			return "the low watermark of " + p.String() + " lags behind"
		}
		for _, owner := range pi.Owners.In(keyrange.Whole()) {
			if owner.Free() && w.oracle.active {
				return "a range of " + p.String() + " is free"
			}
		}
	}
	return ""
}
