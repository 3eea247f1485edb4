package scheduler

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// This file turns a member's progress into offset commits, and applies the coordinator's responses. Records of different keys finish out of
// order, so one offset for a partition would either skip an unfinished record or be held back by the slowest key. A commit therefore has
// *steps*: ranges of slots, each with a position below which all records of those slots are processed.
//
// For example, a worker holds the slots 0 to 99, and has read up to offset 500. The record at 120, of slot 7, has been hanging for a
// minute. The oldest unfinished record of any other slot is at 480. The commit has three steps:
//
//	slots 0 to 6     offset 480
//	slot  7          offset 120
//	slots 8 to 99    offset 480
//
// After a crash, the next owner goes back to 120 only for slot 7. If the limit were a single step, all slots would be committed at 120.
// That is safe too, but the other keys would repeat their records from 120 on.
//
// A [Partition] has three frontiers. taken says how far records were queued, claimed how far this member has put positions into commits,
// and acked how far the coordinator has confirmed them. A commit goes as follows:
//
//  1. [Scheduler.Commits] marks the drained ranges that can be *released*, which gives them back to the coordinator.
//  2. report lowers a copy of taken to the unfinished records, and mergeTo merges its steps down to the limit.
//  3. Commits leaves out the steps that tell the coordinator nothing new, and raises claimed.
//  4. The caller sends the OffsetCommit.
//  5. [Scheduler.Acked] raises acked, and drops the ranges that were released or lost. Without a response, the caller uses
//     [Scheduler.Unknown] instead.
//
// The coordinator normally only raises positions. After the log was truncated, [Scheduler.Truncated] lowers all three frontiers, and
// commits carry the flag Reset, which lets the coordinator lower its own.
//
// The invariants are:
//
//   - A committed position never passes an unfinished record of its slots. Whenever steps are merged, the lower position wins. A position
//     that is too low repeats records after a crash; one that is too high would lose them.
//   - A step never spans two held ranges, because it is committed under one lease, and is released or kept as a whole.
//   - claimed rises before the commit is sent, since the coordinator may store it although no response arrives. [Scheduler.Apply] would
//     otherwise take this member's own commit for that of another owner, and restart the range.
//   - A response changes only ranges that still have the lease under which they were committed. It says nothing about a later grant.
//   - Reset stays on until commits that were made after the latest truncation have been accepted for all held ranges. Otherwise the
//     coordinator could keep a position of the lost log, and the next owner would skip the new records below it.
//
// The scheduler has no goroutine or lock. Package engine calls it under Engine.mu, which is not held during step 4. So handlers finish, and
// logs may be truncated, while a commit is in flight.

// Commit is the part of an offset commit for one partition.
type Commit struct {
	Part   Part
	Ranges []keyrange.CommitRange // ascending, not overlapping
	Loads  []keyrange.SlotLoad    // the loads of the busiest slots

	truncations int    // Partition.truncations when the commit was made, so that Acked can notice a later truncation
	rest        uint32 // the first slot that did not fit into the commit; 0 if all did
}

// CommitOptions select the content of a commit.
type CommitOptions struct {
	MaxSteps int           // the limit on the steps of one partition; each held range gets at least one
	Stuck    time.Duration // a slot gets a step of its own once its oldest record was first started this long ago
	Release  bool          // release drained ranges
	Loads    bool          // report the slots that take much of their workers' time
	// LoadsEvery is the interval of a partition's load reports, and the window that they cover; 0: a second.
	LoadsEvery time.Duration

	exact bool // the commit is part of a [Batch], whose output is written only for the records that the commit passes
}

// Commits returns a commit for each partition that has something to report: progress that the coordinator has not acknowledged, ranges to
// release, or loads. The commits are in flight until [Scheduler.Acked] or [Scheduler.Unknown].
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
			// Part of a draining range may be released while the rest is still busy. cut makes that part a held range of its own, so that
			// it gets its own steps.
			for _, hr := range slices.Clone(p.held) {
				for _, r := range p.releasable(hr, now) {
					for _, part := range p.cut(r) {
						part.releasing = true
					}
				}
			}
		}
		steps := p.report(now, o)
		// A reset of more steps than fit into one commit goes on where the last one ended.
		if i := slices.IndexFunc(steps, func(st step) bool { return st.r.Hi >= p.resetFrom }); i > 0 {
			steps = steps[i:]
		}
		for _, st := range steps {
			low, _ := p.acked.Low(st.r)
			// The coordinator has this position already. A release must be sent all the same, and so must a reset, which is meant to lower
			// it.
			if !st.held.releasing && low.Offset >= st.pos.Offset && !p.reset {
				continue
			}
			c.Ranges = append(c.Ranges, keyrange.CommitRange{
				Range: st.r, Lease: st.held.lease, Release: st.held.releasing && o.Release, Reset: p.reset, Position: st.pos,
			})
			p.claimed.Raise(st.r, st.pos)
			// The coordinator may lower its position even if the response is lost. acked must not stay above it, or the progress up to the
			// old position would count as acknowledged, and never be committed again.
			if p.reset {
				p.acked.Lower(st.r, st.pos)
			}
		}
		if o.Loads {
			sc.addLoads(p, &c, now, o.LoadsEvery)
		}
		// The protocol limits the ranges of one partition. The rest is left for the next commit, so it is not being released yet.
		if len(c.Ranges) > krframe.MaxRanges {
			c.rest = c.Ranges[krframe.MaxRanges].Range.Lo
			for _, hr := range p.cut(keyrange.Range{Lo: c.rest, Hi: math.MaxUint32}) {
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

// step is a range of slots, within one held range, that is committed at one position.
type step struct {
	held *heldRange
	r    keyrange.Range
	pos  keyrange.Position
}

// report returns the steps of all held ranges, in the order of their slots. A slot stands at the oldest unfinished record of its held
// range, or at its taken offset if that is lower. Stuck slots do not count for their range, and get steps of their own while the limit
// allows.
//
// There are more than MaxSteps steps only if there are more held ranges than that, or if notBelowAcked has to divide steps.
func (p *Partition) report(now time.Duration, o CommitOptions) []step {
	f := p.taken.Clone()
	lows := make(map[*heldRange]keyrange.Position, len(p.held))
	var stuck []*slotQueue
	for _, q := range p.queues {
		// With transactions, output is written only once the commit passes its record. A slot that later records have overtaken would hold
		// back the output of those, so it counts as stuck at once.
		overtaken := o.exact && q.head().rec.Offset < q.held.highest
		if overtaken || q.attempt > 0 && now-q.startedAt >= o.Stuck {
			stuck = append(stuck, q)
			continue
		}
		lower(lows, q)
	}
	// Each held range needs one step, and a stuck slot adds up to two, since it cuts a step into three. If there is not enough room, the
	// slots that are furthest behind keep their own steps, and the others hold back their ranges.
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
	// A reset stores positions as they are, even lower ones. Below acked, records whose output is already written would run again.
	if o.exact && p.reset {
		return p.notBelowAcked(out)
	}
	return out
}

// lower lowers the position of a queue's held range, in lows, to the queue's oldest unfinished record.
func lower(lows map[*heldRange]keyrange.Position, q *slotQueue) {
	if low, ok := lows[q.held]; !ok || q.position().Less(low) {
		lows[q.held] = q.position()
	}
}

// mergeTo merges neighbouring steps of the same held range until at most limit steps are left, or each held range has only one. A merged
// step takes the lower of the two positions, so the other slots would repeat records after a crash. The merge that repeats the least goes
// first, estimated as the number of slots that are lowered times the offsets by which they are.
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
	AnswerTaken Answer = iota // the coordinator has stored the position
	AnswerRetry               // it was rejected, and a later commit may succeed
	AnswerStale               // the lease or the generation is outdated, so no record of the range starts before the next assignment
	AnswerLost                // the range belongs to another member, or is unassigned
)

// Acked applies the coordinator's response to a commit. answers has one outcome for each of c.Ranges. It returns the ranges that have
// turned out to be lost, and their running handlers.
func (sc *Scheduler) Acked(c *Commit, answers []Answer) Changes {
	var out Changes
	p := sc.parts[c.Part]
	if p == nil {
		// The member has given up or lost the whole partition while the commit was in flight.
		return out
	}
	taken := true
	for i, r := range c.Ranges {
		sc.acked(p, r, answers[i], &out)
		taken = taken && answers[i] == AnswerTaken
	}
	if c.truncations != p.truncations {
		// The log was truncated while the commit was in flight, so the loop above may have raised acked to positions of the lost log.
		// Truncated has lowered claimed, and acked follows it. reset stays as it is, so that the next commit takes those positions back.
		p.acked.LowerTo(&p.claimed)
	} else if taken && p.reset {
		p.resetFrom = c.rest
		p.reset = c.rest > 0
		if p.reset {
			sc.partialResets++
		}
	}
	p.mergeHeld()
	return out
}

// PartialResets counts the accepted commits that had no room for all of a reset. If a commit raises it, another one is due at once.
func (sc *Scheduler) PartialResets() int { return sc.partialResets }

// acked applies the outcome of one range of a commit to the held ranges that it overlaps.
func (sc *Scheduler) acked(p *Partition, r keyrange.CommitRange, answer Answer, out *Changes) {
	affected := p.held
	// These outcomes may remove the range, which can be a part of a held range. It is cut out first, so that the rest stays.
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
		case answer == AnswerLost && r.Release:
			// This is what a repeated release gets if an earlier attempt was accepted. The range was drained, so it is not reported as
			// lost.
			sc.remove(p, hr)
		case answer == AnswerLost:
			out.Tasks = sc.lose(p, hr.slots, out.Tasks)
			out.Lost = append(out.Lost, Holding{p.Part, hr.slots, hr.worker, hr.lease})
			sc.remove(p, hr)
		}
	}
}

// mergeHeld joins adjacent held ranges that cut has divided, once they have the same state again. Otherwise they would stay apart until the
// next assignment, and each would count against the limit on steps.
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

// mergeable reports whether next begins directly after hr, and has the same worker, lease and state.
func (hr *heldRange) mergeable(next *heldRange) bool {
	return hr.slots.Hi+1 == next.slots.Lo && hr.worker == next.worker && hr.lease == next.lease && hr.draining == next.draining && hr.align == next.align &&
		hr.until == next.until && hr.suspect == next.suspect && hr.releasing == next.releasing && hr.inCallback == next.inCallback
}

// Unknown completes a commit that got no response. acked is not raised, so the next commit repeats its progress, and its reset if it had
// one. The ranges that it was to release stay marked as releasing: only the next assignment shows whether they are gone.
func (sc *Scheduler) Unknown(c *Commit) {
	if p := sc.parts[c.Part]; p != nil {
		p.reset = p.reset || slices.ContainsFunc(c.Ranges, func(r keyrange.CommitRange) bool { return r.Reset })
	}
}

// Truncated takes a partition back to the position to which its log was truncated. The records from there on are lost, and new ones will
// take their offsets. It drops the lost records and their buffered output, and returns their running handlers for the caller to cancel.
func (sc *Scheduler) Truncated(p *Partition, to keyrange.Position) []*Task {
	var gone []*Task
	p.truncations++
	p.resetFrom = 0
	p.discard(keyrange.Whole(), to.Offset)
	for slot, q := range p.queues {
		first, _ := slices.BinarySearchFunc(q.entries, to.Offset, func(e entry, o int64) int { return cmp.Compare(e.rec.Offset, o) })
		// If even the head of the queue is lost, its handler may be running, and lose deals with that. Otherwise the head stays.
		if first == 0 {
			gone = sc.lose(p, keyrange.Range{Lo: slot, Hi: slot}, gone)
		} else {
			sc.dropFrom(q, first)
		}
	}
	for _, hr := range p.held {
		taken, acked := p.taken.Lower(hr.slots, to), p.acked.Lower(hr.slots, to)
		p.claimed.Lower(hr.slots, to)
		// A reset is needed only if this member was beyond the truncation. taken counts too, since a commit may be in flight.
		p.reset = p.reset || taken || acked
		hr.highest = min(hr.highest, to.Offset-1)
		// A drain must not wait for an offset that only the lost log had reached, unless the assignment asks for that offset.
		if hr.align {
			hr.limit = max(hr.highest+1, hr.until)
		}
	}
	// Both scans may be beyond the truncation. They are turned off, and the next Steer starts them from the lowered frontier.
	p.Main, p.CatchUp = Scan{}, Scan{}
	return gone
}
