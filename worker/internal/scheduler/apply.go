package scheduler

import (
	"container/heap"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Grant is an assigned range: a range of slots that the coordinator has given to a worker of this member.
type Grant struct {
	Range    keyrange.Range
	Worker   *Worker
	Lease    keyrange.Lease
	Draining bool            // the range is being revoked
	Until    int64           // with Draining: the offset up to which to continue; -1: none
	Steps    []keyrange.Step // the start positions of its slots
}

// Holding is a range with its worker and lease.
type Holding struct {
	Part   Part
	Range  keyrange.Range
	Worker *Worker
	Lease  keyrange.Lease
}

// Changes lists the effects of an event on the held ranges.
type Changes struct {
	Assigned []Holding
	Draining []Holding // ranges that have just begun to drain
	Lost     []Holding // revoked before they were released
	Tasks    []*Task   // running handlers of lost ranges
}

// Apply installs an assignment. A range with a new lease continues from its current position if this member has held it throughout,
// which is the case if no start offset is beyond this member's own commits. Otherwise another member owned it in between, and it
// restarts at the start offsets.
func (sc *Scheduler) Apply(now time.Duration, grants map[Part][]Grant) Changes {
	var c Changes
	for k, p := range sc.parts {
		if len(grants[k]) == 0 {
			sc.applyPart(now, p, nil, &c)
			sc.forget(p)
		}
	}
	for k, gs := range grants {
		if len(gs) > 0 {
			sc.applyPart(now, sc.part(k), gs, &c)
		}
	}
	return c
}

func (sc *Scheduler) applyPart(now time.Duration, p *Partition, grants []Grant, c *Changes) {
	old := p.held
	p.held = nil
	for i := range grants {
		g := &grants[i]
		hr := &heldRange{slots: g.Range, worker: g.Worker, lease: g.Lease, highest: -1}
		fresh := sc.inherit(p, old, hr, g, c)
		p.held = append(p.held, hr)
		for _, r := range fresh {
			c.Assigned = append(c.Assigned, Holding{p.Part, r, g.Worker, g.Lease})
		}
	}
	sc.loseAllBut(p, old, c)
	// Attach the remaining queues to the new held ranges.
	for _, q := range p.queues {
		q.held = p.heldAt(q.slot)
		q.held.openQueues++
	}
	for i := range grants {
		g := &grants[i]
		hr := p.held[i]
		if !g.Draining {
			continue
		}
		was := drainBefore(old, hr)
		if was == nil {
			c.Draining = append(c.Draining, Holding{p.Part, hr.slots, hr.worker, hr.lease})
			sc.drain(hr, now, g.Until)
			continue
		}
		hr.draining = true
		hr.drainingSince = was.drainingSince
		hr.until = was.until
		hr.limit = was.limit
		hr.align = was.align
		hr.inCallback = was.inCallback
		if g.Until != hr.until && (g.Until >= 0 || hr.align) {
			sc.drain(hr, was.drainingSince, g.Until)
		}
	}
	for _, q := range p.queues {
		if q.state == queueHeld {
			sc.makeReady(q)
		}
	}
}

// inherit carries the state of the old held ranges over to hr, and returns the parts of hr that start afresh.
func (sc *Scheduler) inherit(p *Partition, old []*heldRange, hr *heldRange, g *Grant, c *Changes) []keyrange.Range {
	var fresh []keyrange.Range
	for i, st := range g.Steps {
		piece := keyrange.Range{Lo: st.Lo, Hi: hr.slots.Hi}
		if i+1 < len(g.Steps) {
			piece.Hi = g.Steps[i+1].Lo - 1
		}
		lo := uint64(piece.Lo)
		for _, o := range old {
			both := o.slots.Overlap(piece)
			if both.Empty() {
				continue
			}
			if uint64(both.Lo) > lo {
				fresh = sc.begin(p, fresh, keyrange.Range{Lo: uint32(lo), Hi: both.Lo - 1}, st.Position)
			}
			lo = uint64(both.Hi) + 1
			if o.continues(p, hr, both, st.Position) {
				hr.highest = max(hr.highest, o.highest)
				p.acked.Raise(both, st.Position)
				continue
			}
			c.Tasks = sc.lose(p, both, c.Tasks)
			if !o.releasing {
				c.Lost = append(c.Lost, Holding{p.Part, both, o.worker, o.lease})
			}
			fresh = sc.begin(p, fresh, both, st.Position)
		}
		if lo <= uint64(piece.Hi) {
			fresh = sc.begin(p, fresh, keyrange.Range{Lo: uint32(lo), Hi: piece.Hi}, st.Position)
		}
	}
	return fresh
}

// continues reports whether o's part of r continues uninterrupted in hr, which has the given start position.
func (o *heldRange) continues(p *Partition, hr *heldRange, r keyrange.Range, start keyrange.Position) bool {
	if o.worker != hr.worker || o.lease == hr.lease {
		return o.worker == hr.worker
	}
	if o.releasing {
		return false
	}
	low, _ := p.claimed.Low(r)
	return start.Offset <= low.Offset
}

// begin resets a range to its start position and adds it to fresh.
func (sc *Scheduler) begin(p *Partition, fresh []keyrange.Range, r keyrange.Range, at keyrange.Position) []keyrange.Range {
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

// drainBefore returns a draining range of the same lease and worker that overlaps hr, or nil.
func drainBefore(old []*heldRange, hr *heldRange) *heldRange {
	for _, o := range old {
		if o.draining && o.lease == hr.lease && o.worker == hr.worker && !o.slots.Overlap(hr.slots).Empty() {
			return o
		}
	}
	return nil
}

// loseAllBut drops the slots that the old held ranges cover and the new ones do not.
func (sc *Scheduler) loseAllBut(p *Partition, old []*heldRange, c *Changes) {
	for _, o := range old {
		rest := []keyrange.Range{o.slots}
		for _, hr := range p.held {
			rest = subtract(rest, hr.slots)
		}
		for _, r := range rest {
			c.Tasks = sc.lose(p, r, c.Tasks)
			sc.clear(p, r)
			if !o.releasing {
				c.Lost = append(c.Lost, Holding{p.Part, r, o.worker, o.lease})
			}
		}
	}
}

// lose drops the queues of the range. Its running handlers continue as zombies; they are appended to tasks.
func (sc *Scheduler) lose(p *Partition, r keyrange.Range, tasks []*Task) []*Task {
	for slot, q := range p.queues {
		if !r.Has(slot) {
			continue
		}
		switch q.state {
		case queueReady:
			heap.Remove(&q.held.worker.ready, q.index)
		case queueRunning:
			sc.zombies[slotKey{p.Part, slot}]++
			tasks = append(tasks, q.task)
			q.task.slotQueue = nil
		case queueHeld, queueBackoff:
		}
		sc.drop(q, 0, len(q.entries))
		sc.closeQueue(q)
	}
	return tasks
}

// clear forgets the progress of a range that is not held any more.
func (sc *Scheduler) clear(p *Partition, r keyrange.Range) {
	none := keyrange.Position{LeaderEpoch: keyrange.NoLeaderEpoch}
	p.discard(r, 0)
	p.taken.Reset(r, none)
	p.claimed.Reset(r, none)
	p.acked.Reset(r, none)
}

func (sc *Scheduler) forget(p *Partition) {
	if len(p.held) == 0 {
		delete(sc.parts, p.Part)
	}
}

// LoseAll drops all ranges: the member is fenced, or has fenced itself.
func (sc *Scheduler) LoseAll(now time.Duration) Changes { return sc.Apply(now, nil) }

// Lose drops all ranges of a partition.
func (sc *Scheduler) Lose(now time.Duration, p *Partition) Changes {
	var c Changes
	sc.applyPart(now, p, nil, &c)
	sc.forget(p)
	return c
}

// remove ends a held range without queues.
func (sc *Scheduler) remove(p *Partition, hr *heldRange) {
	p.held = slices.DeleteFunc(p.held, func(o *heldRange) bool { return o == hr })
	sc.clear(p, hr.slots)
	sc.forget(p)
}

// cut divides held ranges so that r is covered by whole held ranges, and returns those.
func (p *Partition) cut(r keyrange.Range) []*heldRange {
	var all, in []*heldRange
	for _, hr := range p.held {
		both := hr.slots.Overlap(r)
		if both.Empty() || both == hr.slots {
			all = append(all, hr)
			if !both.Empty() {
				in = append(in, hr)
			}
			continue
		}
		for _, part := range append(subtract([]keyrange.Range{hr.slots}, both), both) {
			n := *hr
			n.slots, n.openQueues = part, 0
			for _, q := range p.queues {
				if q.held == hr && part.Has(q.slot) {
					n.openQueues++
				}
			}
			all = append(all, &n)
			if part == both {
				in = append(in, &n)
			}
		}
	}
	slices.SortFunc(all, func(a, b *heldRange) int { return int(int64(a.slots.Lo) - int64(b.slots.Lo)) })
	p.held = all
	for _, q := range p.queues {
		q.held = p.heldAt(q.slot)
	}
	return in
}

// subtract returns the ranges without the slots of r, in order.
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
