package scheduler

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// Commit is the part of an offset commit for one partition.
type Commit struct {
	Part   Part
	Ranges []keyrange.CommitRange // ascending, not overlapping
	Loads  []keyrange.SlotLoad    // the loads of the busiest slots
}

// CommitOptions select the content of a commit.
type CommitOptions struct {
	MaxSteps int           // steps of one partition
	Stuck    time.Duration // a record that runs for longer than this has a step of its own
	Release  bool          // release drained ranges
	Loads    bool          // report the slots that take much of their workers' time
	// LoadsEvery is the interval of a partition's load reports, and the window that they cover; 0: a second.
	LoadsEvery time.Duration

	exact bool // the commit is that of a [Batch]
}

// Commits returns the progress since the coordinator's last acknowledgement, and the ranges that can be released. The commits are in
// flight until [Scheduler.Acked].
func (sc *Scheduler) Commits(now time.Duration, o CommitOptions) []Commit {
	if o.LoadsEvery == 0 {
		o.LoadsEvery = time.Second
	}
	if o.Loads {
		sc.addRunningTime(now)
	}
	var out []Commit
	for _, p := range sc.parts {
		c := Commit{Part: p.Part}
		if o.Release {
			for _, sp := range slices.Clone(p.spans) {
				for _, r := range p.releasable(sp, now) {
					for _, part := range p.cut(r) {
						part.releasing = true
					}
				}
			}
		}
		for _, st := range p.report(now, o) {
			low, _ := p.acked.Low(st.r)
			if !st.sp.releasing && low.Offset >= st.pos.Offset && !p.reset {
				continue
			}
			c.Ranges = append(c.Ranges, keyrange.CommitRange{
				Range: st.r, Lease: st.sp.lease, Release: st.sp.releasing && o.Release, Reset: p.reset, Position: st.pos,
			})
			p.claimed.Raise(st.r, st.pos)
			if p.reset { // The coordinator lowers its position even if the response is lost.
				p.acked.Lower(st.r, st.pos)
			}
		}
		if o.Loads {
			sc.addLoads(p, &c, now, o.LoadsEvery)
		}
		if len(c.Ranges) > krframe.MaxRanges { // The rest goes with the next commit.
			for _, sp := range p.cut(keyrange.Range{Lo: c.Ranges[krframe.MaxRanges].Range.Lo, Hi: math.MaxUint32}) {
				sp.releasing = false
			}
			c.Ranges = c.Ranges[:krframe.MaxRanges]
		}
		if len(c.Ranges) > 0 {
			out = append(out, c)
		}
	}
	if o.Loads {
		sc.resetLoads(now, o.LoadsEvery)
	}
	return out
}

// step is a part of a span that stands at one position.
type step struct {
	sp  *span
	r   keyrange.Range
	pos keyrange.Position
}

// report returns the processed position of each slot, in at most MaxSteps steps. A slot's position is the lowest unprocessed record of
// its span, except that slow slots get steps of their own while the limit allows.
func (p *Partition) report(now time.Duration, o CommitOptions) []step {
	f := p.taken.Clone()
	lows := make(map[*span]keyrange.Position, len(p.spans))
	var stuck []*slotQueue
	for _, q := range p.queues {
		overtaken := o.exact && q.head().rec.Offset < q.sp.highest // It would hold back the output of other keys.
		if overtaken || q.attempt > 0 && now-q.since >= o.Stuck {
			stuck = append(stuck, q)
			continue
		}
		lower(lows, q)
	}
	if spareSteps := max(0, (o.MaxSteps-len(p.spans))/2); len(stuck) > spareSteps {
		slices.SortFunc(stuck, func(a, b *slotQueue) int { return a.position().Compare(b.position()) })
		for _, q := range stuck[spareSteps:] {
			lower(lows, q)
		}
		stuck = stuck[:spareSteps]
	}
	for sp, low := range lows {
		f.Lower(sp.r, low)
	}
	for _, q := range stuck {
		f.Lower(keyrange.Range{Lo: q.slot, Hi: q.slot}, q.position())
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

func lower(lows map[*span]keyrange.Position, q *slotQueue) {
	if low, ok := lows[q.sp]; !ok || q.position().Less(low) {
		lows[q.sp] = q.position()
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

// Answer is the outcome of one range of a commit.
type Answer uint8

// The outcomes.
const (
	AnswerTaken Answer = iota // accepted
	AnswerRetry               // rejected; a retry may succeed
	AnswerStale               // the lease has changed: no record starts before the next assignment
	AnswerLost                // the range belongs to another member, or is unassigned
)

// Acked completes a commit. answers has one outcome per range.
func (sc *Scheduler) Acked(c *Commit, answers []Answer) Changes {
	var out Changes
	p := sc.parts[c.Part]
	if p == nil {
		return out
	}
	taken := true
	for i, r := range c.Ranges {
		sc.acked(p, r, answers[i], &out)
		taken = taken && answers[i] == AnswerTaken
	}
	if taken {
		p.reset = false
	}
	p.mergeSpans()
	return out
}

func (sc *Scheduler) acked(p *Partition, r keyrange.CommitRange, answer Answer, out *Changes) {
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
			sp.releasing = false
		}
		switch {
		case answer == AnswerTaken:
			p.acked.Raise(both, r.Position)
			if r.Release {
				sc.remove(p, sp)
			}
		case answer == AnswerStale:
			sp.suspect = true
		case answer == AnswerLost && r.Release: // An earlier attempt of this release was accepted.
			sc.remove(p, sp)
		case answer == AnswerLost:
			out.Tasks = sc.lose(p, sp.r, out.Tasks)
			out.Lost = append(out.Lost, Holding{p.Part, sp.r, sp.w, sp.lease})
			sc.remove(p, sp)
		}
	}
}

// mergeSpans merges adjacent spans that were split and have the same state again.
func (p *Partition) mergeSpans() {
	out := p.spans[:0]
	for _, sp := range p.spans {
		if n := len(out); n > 0 && out[n-1].mergeable(sp) {
			o := out[n-1]
			o.r.Hi, o.highest, o.open = sp.r.Hi, max(o.highest, sp.highest), o.open+sp.open
			o.since, o.limit = min(o.since, sp.since), max(o.limit, sp.limit)
			continue
		}
		out = append(out, sp)
	}
	clear(p.spans[len(out):])
	p.spans = out
	for _, q := range p.queues {
		q.sp = p.spanAt(q.slot)
	}
}

// mergeable reports whether next directly follows sp and differs only in its slots.
func (sp *span) mergeable(next *span) bool {
	return sp.r.Hi+1 == next.r.Lo && sp.w == next.w && sp.lease == next.lease && sp.draining == next.draining && sp.align == next.align &&
		sp.until == next.until && sp.suspect == next.suspect && sp.releasing == next.releasing && sp.held == next.held
}

// Unknown completes a commit whose outcome is unknown. Its released ranges count as gone only once the next assignment confirms that.
func (sc *Scheduler) Unknown(c *Commit) {
	if p := sc.parts[c.Part]; p != nil {
		p.reset = p.reset || slices.ContainsFunc(c.Ranges, func(r keyrange.CommitRange) bool { return r.Reset })
	}
}

// Truncated rewinds the partition to the truncation point: the records from there on were lost, and others will take their offsets. It
// returns the running handlers of the lost records.
func (sc *Scheduler) Truncated(p *Partition, to keyrange.Position) []*Task {
	var gone []*Task
	p.discard(keyrange.Whole(), to.Offset)
	for slot, q := range p.queues {
		first, _ := slices.BinarySearchFunc(q.entries, to.Offset, func(e entry, o int64) int { return cmp.Compare(e.rec.Offset, o) })
		if first == 0 {
			gone = sc.lose(p, keyrange.Range{Lo: slot, Hi: slot}, gone)
		} else {
			sc.dropFrom(q, first)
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
	p.Main, p.CatchUp = Scan{}, Scan{}
	return gone
}
