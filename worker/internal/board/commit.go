package board

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// Commit is what is to be committed of one partition.
type Commit struct {
	Part   Part
	Ranges []keyrange.CommitRange // ascending, not overlapping
	Loads  []keyrange.SlotLoad
}

// CommitOptions say what a commit is to contain.
type CommitOptions struct {
	MaxSteps int           // steps of one partition
	Stuck    time.Duration // a record that runs for longer than this has a step of its own
	Release  bool          // give back what can be given back
	Loads    bool          // say which slots take much of their workers' time
	// LoadsEvery is how often they are reported of a partition, and how long they are counted; 0: a second.
	LoadsEvery time.Duration

	exact bool // the commit is that of a [Batch]
}

// Commits returns what has progressed since the coordinator last confirmed, and what can be given back. It counts as under
// way until [Board.Acked].
func (b *Board) Commits(now time.Duration, o CommitOptions) []Commit {
	if o.LoadsEvery == 0 {
		o.LoadsEvery = time.Second
	}
	if o.Loads {
		b.foldRunning(now)
	}
	var out []Commit
	for _, p := range b.parts {
		c := Commit{Part: p.Part}
		if o.Release {
			for _, sp := range slices.Clone(p.spans) {
				for _, r := range p.toGive(sp, now) {
					for _, part := range p.cut(r) {
						part.giving = true
					}
				}
			}
		}
		for _, st := range p.report(now, o) {
			low, _ := p.acked.Low(st.r)
			if !st.sp.giving && low.Offset >= st.pos.Offset && !p.reset {
				continue
			}
			c.Ranges = append(c.Ranges, keyrange.CommitRange{
				Range: st.r, Lease: st.sp.lease, Release: st.sp.giving && o.Release, Reset: p.reset, Position: st.pos,
			})
			p.claimed.Raise(st.r, st.pos)
			if p.reset { // The coordinator goes down to this position, whether its answer arrives or not.
				p.acked.Lower(st.r, st.pos)
			}
		}
		if o.Loads {
			b.addLoads(p, &c, now, o.LoadsEvery)
		}
		if len(c.Ranges) > krframe.MaxRanges { // The rest goes with the next commit.
			for _, sp := range p.cut(keyrange.Range{Lo: c.Ranges[krframe.MaxRanges].Range.Lo, Hi: math.MaxUint32}) {
				sp.giving = false
			}
			c.Ranges = c.Ranges[:krframe.MaxRanges]
		}
		if len(c.Ranges) > 0 {
			out = append(out, c)
		}
	}
	if o.Loads {
		b.forgetLoads(now, o.LoadsEvery)
	}
	return out
}

// step is a part of a span that stands at one position.
type step struct {
	sp  *span
	r   keyrange.Range
	pos keyrange.Position
}

// report returns how far each slot is processed, in as many steps as there may be. Each slot stands at the lowest record
// of its span that is not processed, except those whose record takes long, as long as there are steps for them.
func (p *Partition) report(now time.Duration, o CommitOptions) []step {
	f := p.taken.Clone()
	lows := make(map[*span]keyrange.Position, len(p.spans))
	var stuck []*lane
	for _, l := range p.lanes {
		overtaken := o.exact && l.head().rec.Offset < l.sp.highest // It would hold back the output of other keys.
		if overtaken || l.attempt > 0 && now-l.since >= o.Stuck {
			stuck = append(stuck, l)
			continue
		}
		lower(lows, l)
	}
	if room := max(0, (o.MaxSteps-len(p.spans))/2); len(stuck) > room {
		slices.SortFunc(stuck, func(a, b *lane) int { return a.position().Compare(b.position()) })
		for _, l := range stuck[room:] {
			lower(lows, l)
		}
		stuck = stuck[:room]
	}
	for sp, low := range lows {
		f.Lower(sp.r, low)
	}
	for _, l := range stuck {
		f.Lower(keyrange.Range{Lo: l.slot, Hi: l.slot}, l.position())
	}
	var out []step
	for _, sp := range p.spans {
		for r, pos := range f.In(sp.r) {
			out = append(out, step{sp, r, pos})
		}
	}
	out = mergeTo(out, max(o.MaxSteps, 1))
	if o.exact && p.reset {
		return p.notBelowAcked(out)
	}
	return out
}

func lower(lows map[*span]keyrange.Position, l *lane) {
	if low, ok := lows[l.sp]; !ok || l.position().Less(low) {
		lows[l.sp] = l.position()
	}
}

// mergeTo merges neighbours of one span until there are at most limit steps, or none is left to merge. Each merge takes
// the lower position; the cheapest is taken first: that which lowers the fewest slots by the fewest offsets.
func mergeTo(steps []step, limit int) []step {
	for len(steps) > limit {
		best, least := -1, 0.0
		for i := 1; i < len(steps); i++ {
			a, b := steps[i-1], steps[i]
			if a.sp != b.sp {
				continue
			}
			slots := b.r.Size()
			if b.pos.Less(a.pos) {
				slots = a.r.Size()
			}
			cost := float64(slots) * float64(max(a.pos.Offset-b.pos.Offset, b.pos.Offset-a.pos.Offset))
			if best < 0 || cost < least {
				best, least = i, cost
			}
		}
		if best < 0 {
			break
		}
		a, b := &steps[best-1], steps[best]
		a.r.Hi = b.r.Hi
		if b.pos.Less(a.pos) {
			a.pos = b.pos
		}
		steps = slices.Delete(steps, best, best+1)
	}
	return steps
}

// Answer is what became of one range of a commit.
type Answer uint8

// The answers.
const (
	AnswerTaken Answer = iota // it was taken
	AnswerRetry               // it was not, and may be next time
	AnswerStale               // the lease is not what it was: nothing starts before the next assignment
	AnswerLost                // the lease is another member's, or nobody's
)

// Acked ends a commit. answers has one for each range.
func (b *Board) Acked(c *Commit, answers []Answer) Changes {
	var out Changes
	p := b.parts[c.Part]
	if p == nil {
		return out
	}
	taken := true
	for i, r := range c.Ranges {
		b.acked(p, r, answers[i], &out)
		taken = taken && answers[i] == AnswerTaken
	}
	if taken {
		p.reset = false
	}
	p.rejoin()
	return out
}

func (b *Board) acked(p *Partition, r keyrange.CommitRange, answer Answer, out *Changes) {
	spans := p.spans
	if r.Release || answer == AnswerLost {
		spans = p.cut(r.Range)
	}
	for _, sp := range slices.Clone(spans) {
		both := sp.r.Overlap(r.Range)
		if both.Empty() || sp.lease != r.Lease {
			continue
		}
		if r.Release {
			sp.giving = false
		}
		switch {
		case answer == AnswerTaken:
			p.acked.Raise(both, r.Position)
			if r.Release {
				b.remove(p, sp)
			}
		case answer == AnswerStale:
			sp.suspect = true
		case answer == AnswerLost && r.Release: // It was taken when it was sent before.
			b.remove(p, sp)
		case answer == AnswerLost:
			out.Tasks = b.lose(p, sp.r, out.Tasks)
			out.Lost = append(out.Lost, Holding{p.Part, sp.r, sp.w, sp.lease})
			b.remove(p, sp)
		}
	}
}

// rejoin puts neighbours together that were cut and are alike again.
func (p *Partition) rejoin() {
	out := p.spans[:0]
	for _, sp := range p.spans {
		if n := len(out); n > 0 && out[n-1].alike(sp) {
			o := out[n-1]
			o.r.Hi, o.highest, o.open = sp.r.Hi, max(o.highest, sp.highest), o.open+sp.open
			o.since, o.limit = min(o.since, sp.since), max(o.limit, sp.limit)
			continue
		}
		out = append(out, sp)
	}
	clear(p.spans[len(out):])
	p.spans = out
	for _, l := range p.lanes {
		l.sp = p.spanAt(l.slot)
	}
}

// alike tells whether nothing but the slots tells the spans apart, and next follows sp.
func (sp *span) alike(next *span) bool {
	return sp.r.Hi+1 == next.r.Lo && sp.w == next.w && sp.lease == next.lease && sp.draining == next.draining && sp.align == next.align &&
		sp.until == next.until && sp.suspect == next.suspect && sp.giving == next.giving && sp.held == next.held
}

// Unknown ends a commit of which nobody knows whether it was taken. What was given back counts as gone only once the
// next assignment says so.
func (b *Board) Unknown(c *Commit) {
	if p := b.parts[c.Part]; p != nil {
		p.reset = p.reset || slices.ContainsFunc(c.Ranges, func(r keyrange.CommitRange) bool { return r.Reset })
	}
}

// Truncated lowers everything to where the log now ends: its records from there on were lost, and others come in their place. It
// returns the handlers of those that are gone.
func (b *Board) Truncated(p *Partition, to keyrange.Position) []*Task {
	var gone []*Task
	p.discard(keyrange.Whole(), to.Offset)
	for slot, l := range p.lanes {
		first, _ := slices.BinarySearchFunc(l.queue, to.Offset, func(e entry, o int64) int { return cmp.Compare(e.rec.Offset, o) })
		if first == 0 {
			gone = b.lose(p, keyrange.Range{Lo: slot, Hi: slot}, gone)
		} else {
			b.leave(l, first)
		}
	}
	for _, sp := range p.spans {
		taken, acked := p.taken.Lower(sp.r, to), p.acked.Lower(sp.r, to)
		p.claimed.Lower(sp.r, to)
		p.reset = p.reset || taken || acked
		sp.highest = min(sp.highest, to.Offset-1)
		if sp.align {
			sp.limit = max(sp.highest+1, sp.until)
		}
	}
	p.Main, p.Again = Scan{}, Scan{}
	return gone
}
