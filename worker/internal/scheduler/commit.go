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

	truncations int // the partition's, when the commit was made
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
		c := Commit{Part: p.Part, truncations: p.truncations}
		if o.Release {
			for _, hr := range slices.Clone(p.held) {
				for _, r := range p.releasable(hr, now) {
					for _, part := range p.cut(r) {
						part.releasing = true
					}
				}
			}
		}
		for _, st := range p.report(now, o) {
			low, _ := p.acked.Low(st.r)
			if !st.held.releasing && low.Offset >= st.pos.Offset && !p.reset {
				continue
			}
			c.Ranges = append(c.Ranges, keyrange.CommitRange{
				Range: st.r, Lease: st.held.lease, Release: st.held.releasing && o.Release, Reset: p.reset, Position: st.pos,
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
			for _, hr := range p.cut(keyrange.Range{Lo: c.Ranges[krframe.MaxRanges].Range.Lo, Hi: math.MaxUint32}) {
				hr.releasing = false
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

// step is a part of a held range that stands at one position.
type step struct {
	held *heldRange
	r    keyrange.Range
	pos  keyrange.Position
}

// report returns the processed position of each slot, in at most MaxSteps steps. A slot's position is the lowest unprocessed record of
// its held range, except that slow slots get steps of their own while the limit allows.
func (p *Partition) report(now time.Duration, o CommitOptions) []step {
	f := p.taken.Clone()
	lows := make(map[*heldRange]keyrange.Position, len(p.held))
	var stuck []*slotQueue
	for _, q := range p.queues {
		overtaken := o.exact && q.head().rec.Offset < q.held.highest // It would hold back the output of other keys.
		if overtaken || q.attempt > 0 && now-q.startedAt >= o.Stuck {
			stuck = append(stuck, q)
			continue
		}
		lower(lows, q)
	}
	if spareSteps := max(0, (o.MaxSteps-len(p.held))/2); len(stuck) > spareSteps {
		slices.SortFunc(stuck, func(a, b *slotQueue) int { return a.position().Compare(b.position()) })
		for _, q := range stuck[spareSteps:] {
			lower(lows, q)
		}
		stuck = stuck[:spareSteps]
	}
	for hr, low := range lows {
		f.Lower(hr.slots, low)
	}
	for _, q := range stuck {
		f.Lower(keyrange.Range{Lo: q.slot, Hi: q.slot}, q.position())
	}
	var out []step
	for _, hr := range p.held {
		for r, pos := range f.In(hr.slots) {
			out = append(out, step{hr, r, pos})
		}
	}
	out = mergeTo(out, max(o.MaxSteps, 1))
	if o.exact && p.reset {
		return p.notBelowAcked(out)
	}
	return out
}

func lower(lows map[*heldRange]keyrange.Position, q *slotQueue) {
	if low, ok := lows[q.held]; !ok || q.position().Less(low) {
		lows[q.held] = q.position()
	}
}

// mergeTo merges neighbours of one held range until there are at most limit steps, or none is left to merge. Each merge takes
// the lower position; the cheapest is taken first: that which lowers the fewest slots by the fewest offsets.
func mergeTo(steps []step, limit int) []step {
	for len(steps) > limit {
		best, least := -1, 0.0
		for i := 1; i < len(steps); i++ {
			a, b := steps[i-1], steps[i]
			if a.held != b.held {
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
	if c.truncations != p.truncations { // The commit has positions of the lost log, which the next one must take back.
		p.acked.LowerTo(&p.claimed)
	} else if taken {
		p.reset = false
	}
	p.mergeHeld()
	return out
}

func (sc *Scheduler) acked(p *Partition, r keyrange.CommitRange, answer Answer, out *Changes) {
	affected := p.held
	if r.Release || answer == AnswerLost {
		affected = p.cut(r.Range)
	}
	for _, hr := range slices.Clone(affected) {
		both := hr.slots.Overlap(r.Range)
		if both.Empty() || hr.lease != r.Lease {
			continue
		}
		if r.Release {
			hr.releasing = false
		}
		switch {
		case answer == AnswerTaken:
			p.acked.Raise(both, r.Position)
			if r.Release {
				sc.remove(p, hr)
			}
		case answer == AnswerStale:
			hr.suspect = true
		case answer == AnswerLost && r.Release: // An earlier attempt of this release was accepted.
			sc.remove(p, hr)
		case answer == AnswerLost:
			out.Tasks = sc.lose(p, hr.slots, out.Tasks)
			out.Lost = append(out.Lost, Holding{p.Part, hr.slots, hr.worker, hr.lease})
			sc.remove(p, hr)
		}
	}
}

// mergeHeld merges adjacent held ranges that were split and have the same state again.
func (p *Partition) mergeHeld() {
	out := p.held[:0]
	for _, hr := range p.held {
		if n := len(out); n > 0 && out[n-1].mergeable(hr) {
			o := out[n-1]
			o.slots.Hi = hr.slots.Hi
			o.highest = max(o.highest, hr.highest)
			o.openQueues += hr.openQueues
			o.drainingSince, o.limit = min(o.drainingSince, hr.drainingSince), max(o.limit, hr.limit)
			continue
		}
		out = append(out, hr)
	}
	clear(p.held[len(out):])
	p.held = out
	for _, q := range p.queues {
		q.held = p.heldAt(q.slot)
	}
}

// mergeable reports whether next directly follows hr and differs only in its slots.
func (hr *heldRange) mergeable(next *heldRange) bool {
	return hr.slots.Hi+1 == next.slots.Lo && hr.worker == next.worker && hr.lease == next.lease && hr.draining == next.draining && hr.align == next.align &&
		hr.until == next.until && hr.suspect == next.suspect && hr.releasing == next.releasing && hr.inCallback == next.inCallback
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
	p.truncations++
	p.discard(keyrange.Whole(), to.Offset)
	for slot, q := range p.queues {
		first, _ := slices.BinarySearchFunc(q.entries, to.Offset, func(e entry, o int64) int { return cmp.Compare(e.rec.Offset, o) })
		if first == 0 {
			gone = sc.lose(p, keyrange.Range{Lo: slot, Hi: slot}, gone)
		} else {
			sc.dropFrom(q, first)
		}
	}
	for _, hr := range p.held {
		taken, acked := p.taken.Lower(hr.slots, to), p.acked.Lower(hr.slots, to)
		p.claimed.Lower(hr.slots, to)
		p.reset = p.reset || taken || acked
		hr.highest = min(hr.highest, to.Offset-1)
		if hr.align {
			hr.limit = max(hr.highest+1, hr.until)
		}
	}
	p.Main, p.CatchUp = Scan{}, Scan{}
	return gone
}
