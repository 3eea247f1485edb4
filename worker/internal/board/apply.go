package board

import (
	"container/heap"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Grant is a range that this member holds, as an assignment says.
type Grant struct {
	Range    keyrange.Range
	Worker   *Worker
	Lease    keyrange.Lease
	Draining bool
	Until    int64 // with Draining; -1: none
	Steps    []keyrange.Step
}

// Holding is a range, and who held it under which lease.
type Holding struct {
	Part   Part
	Range  keyrange.Range
	Worker *Worker
	Lease  keyrange.Lease
}

// Changes is what an event has done to what is held.
type Changes struct {
	Assigned []Holding
	Draining []Holding // for the first time
	Lost     []Holding // taken away before they were given back
	Tasks    []*Task   // handlers of what was lost
}

// Apply makes the assignment true. A range whose lease is new but which this member has held all the time goes on from
// where it is. That is so if no start is beyond what this member has committed itself: otherwise somebody else had it in
// between, and everything begins again at the starts.
func (b *Board) Apply(now time.Duration, grants map[Part][]Grant) Changes {
	var c Changes
	for k, p := range b.parts {
		if len(grants[k]) == 0 {
			b.applyPart(now, p, nil, &c)
			b.forget(p)
		}
	}
	for k, gs := range grants {
		if len(gs) > 0 {
			b.applyPart(now, b.part(k), gs, &c)
		}
	}
	return c
}

func (b *Board) applyPart(now time.Duration, p *Partition, grants []Grant, c *Changes) {
	old := p.spans
	p.spans = nil
	for i := range grants {
		g := &grants[i]
		sp := &span{r: g.Range, w: g.Worker, lease: g.Lease, highest: -1}
		fresh := b.inherit(p, old, sp, g, c)
		p.spans = append(p.spans, sp)
		for _, r := range fresh {
			c.Assigned = append(c.Assigned, Holding{p.Part, r, g.Worker, g.Lease})
		}
	}
	b.loseAllBut(p, old, c)
	// What is left of lanes belongs to the new spans.
	for _, l := range p.lanes {
		l.sp = p.spanAt(l.slot)
		l.sp.open++
	}
	for i := range grants {
		g := &grants[i]
		sp := p.spans[i]
		if !g.Draining {
			continue
		}
		was := drainBefore(old, sp)
		if was == nil {
			c.Draining = append(c.Draining, Holding{p.Part, sp.r, sp.w, sp.lease})
			b.drain(sp, now, g.Until)
			continue
		}
		sp.draining, sp.since, sp.until, sp.limit, sp.align, sp.held = true, was.since, was.until, was.limit, was.align, was.held
		if g.Until != sp.until && (g.Until >= 0 || sp.align) {
			b.drain(sp, was.since, g.Until)
		}
	}
	for _, l := range p.lanes {
		if l.state == laneHeld {
			b.makeReady(l)
		}
	}
}

// inherit takes over into sp what was held before, and returns the parts of it that begin anew.
func (b *Board) inherit(p *Partition, old []*span, sp *span, g *Grant, c *Changes) []keyrange.Range {
	var fresh []keyrange.Range
	for i, st := range g.Steps {
		piece := keyrange.Range{Lo: st.Lo, Hi: sp.r.Hi}
		if i+1 < len(g.Steps) {
			piece.Hi = g.Steps[i+1].Lo - 1
		}
		lo := uint64(piece.Lo)
		for _, o := range old {
			both := o.r.Overlap(piece)
			if both.Empty() {
				continue
			}
			if uint64(both.Lo) > lo {
				fresh = b.begin(p, fresh, keyrange.Range{Lo: uint32(lo), Hi: both.Lo - 1}, st.Position)
			}
			lo = uint64(both.Hi) + 1
			if o.goesOn(p, sp, both, st.Position) {
				sp.highest = max(sp.highest, o.highest)
				p.acked.Raise(both, st.Position)
				continue
			}
			c.Tasks = b.lose(p, both, c.Tasks)
			if !o.giving {
				c.Lost = append(c.Lost, Holding{p.Part, both, o.w, o.lease})
			}
			fresh = b.begin(p, fresh, both, st.Position)
		}
		if lo <= uint64(piece.Hi) {
			fresh = b.begin(p, fresh, keyrange.Range{Lo: uint32(lo), Hi: piece.Hi}, st.Position)
		}
	}
	return fresh
}

// goesOn tells whether what o holds of r simply goes on in sp, which starts at the position.
func (o *span) goesOn(p *Partition, sp *span, r keyrange.Range, start keyrange.Position) bool {
	if o.w != sp.w || o.lease == sp.lease {
		return o.w == sp.w
	}
	if o.giving {
		return false
	}
	low, _ := p.claimed.Low(r)
	return start.Offset <= low.Offset
}

// begin puts a range at its start.
func (b *Board) begin(p *Partition, fresh []keyrange.Range, r keyrange.Range, at keyrange.Position) []keyrange.Range {
	p.discard(r, 0)
	p.taken.Reset(r, at)
	p.claimed.Reset(r, at)
	p.acked.Reset(r, at)
	if n := len(fresh); n > 0 && uint64(fresh[n-1].Hi)+1 == uint64(r.Lo) {
		fresh[n-1].Hi = r.Hi
		return fresh
	}
	return append(fresh, r)
}

// drainBefore returns a span of the same lease that was draining and of which sp is a part or more, or nil.
func drainBefore(old []*span, sp *span) *span {
	for _, o := range old {
		if o.draining && o.lease == sp.lease && o.w == sp.w && !o.r.Overlap(sp.r).Empty() {
			return o
		}
	}
	return nil
}

// loseAllBut takes away what the old spans held and the new ones do not.
func (b *Board) loseAllBut(p *Partition, old []*span, c *Changes) {
	for _, o := range old {
		rest := []keyrange.Range{o.r}
		for _, sp := range p.spans {
			rest = subtract(rest, sp.r)
		}
		for _, r := range rest {
			c.Tasks = b.lose(p, r, c.Tasks)
			b.clear(p, r)
			if !o.giving {
				c.Lost = append(c.Lost, Holding{p.Part, r, o.w, o.lease})
			}
		}
	}
}

// lose drops the lanes of the range. Handlers that run there go on as zombies; they are returned.
func (b *Board) lose(p *Partition, r keyrange.Range, tasks []*Task) []*Task {
	for slot, l := range p.lanes {
		if !r.Has(slot) {
			continue
		}
		switch l.state {
		case laneReady:
			heap.Remove(&l.sp.w.ready, l.index)
		case laneRunning:
			b.zombies[slotKey{p.Part, slot}]++
			tasks = append(tasks, l.task)
			l.task.lane = nil
		case laneHeld, laneWaiting:
		}
		b.drop(l, 0, len(l.queue))
		b.closeLane(l)
	}
	return tasks
}

// clear forgets the progress of a range that is not held any more.
func (b *Board) clear(p *Partition, r keyrange.Range) {
	none := keyrange.Position{LeaderEpoch: keyrange.NoLeaderEpoch}
	p.discard(r, 0)
	p.taken.Reset(r, none)
	p.claimed.Reset(r, none)
	p.acked.Reset(r, none)
}

func (b *Board) forget(p *Partition) {
	if len(p.spans) == 0 {
		delete(b.parts, p.Part)
	}
}

// LoseAll takes everything away: the member is fenced, or has fenced itself.
func (b *Board) LoseAll(now time.Duration) Changes { return b.Apply(now, nil) }

// remove ends a span without lanes.
func (b *Board) remove(p *Partition, sp *span) {
	p.spans = slices.DeleteFunc(p.spans, func(o *span) bool { return o == sp })
	b.clear(p, sp.r)
	b.forget(p)
}

// cut divides spans so that r is covered by whole spans, and returns those.
func (p *Partition) cut(r keyrange.Range) []*span {
	var all, in []*span
	for _, sp := range p.spans {
		both := sp.r.Overlap(r)
		if both.Empty() || both == sp.r {
			all = append(all, sp)
			if !both.Empty() {
				in = append(in, sp)
			}
			continue
		}
		for _, part := range append(subtract([]keyrange.Range{sp.r}, both), both) {
			n := *sp
			n.r, n.open = part, 0
			for _, l := range p.lanes {
				if l.sp == sp && part.Has(l.slot) {
					n.open++
				}
			}
			all = append(all, &n)
			if part == both {
				in = append(in, &n)
			}
		}
	}
	slices.SortFunc(all, func(a, b *span) int { return int(int64(a.r.Lo) - int64(b.r.Lo)) })
	p.spans = all
	for _, l := range p.lanes {
		l.sp = p.spanAt(l.slot)
	}
	return in
}

// subtract returns what the ranges hold and r does not, in order.
func subtract(rs []keyrange.Range, r keyrange.Range) []keyrange.Range {
	var out []keyrange.Range
	for _, x := range rs {
		both := x.Overlap(r)
		if both.Empty() {
			out = append(out, x)
			continue
		}
		if both.Lo > x.Lo {
			out = append(out, keyrange.Range{Lo: x.Lo, Hi: both.Lo - 1})
		}
		if both.Hi < x.Hi {
			out = append(out, keyrange.Range{Lo: both.Hi + 1, Hi: x.Hi})
		}
	}
	return out
}
