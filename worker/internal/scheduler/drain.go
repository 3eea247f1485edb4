package scheduler

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

// fewUnstarted is how many unstarted records still run before a range is released, so that the whole range ends at one offset. With
// more, it is quicker to release each slot at its own position.
const fewUnstarted = 16

// drain begins to revoke a range. Running records finish, and so do those below the highest started offset. Failed records that await
// a retry are left to the next owner. If until is at least 0, the range is first processed up to that offset.
func (sc *Scheduler) drain(hr *heldRange, now time.Duration, until int64) {
	p := sc.partOf(hr)
	hr.draining = true
	hr.drainingSince = now
	hr.until = until
	hr.align = until >= 0
	hr.limit = max(hr.highest+1, until)
	if !hr.align {
		hr.limit = p.firstUnstarted(hr)
	}
	unstarted := 0
	for _, q := range p.queues {
		if q.held != hr {
			continue
		}
		for i := range q.entries {
			if q.entries[i].rec.Offset < hr.limit && (i > 0 || q.state != queueRunning) {
				unstarted++
			}
		}
	}
	few := hr.align || unstarted <= fewUnstarted+2*hr.worker.concurrency
	for _, q := range p.queues {
		if q.held != hr {
			continue
		}
		keep, running := 0, 0
		if q.state == queueRunning {
			running = 1
		}
		for keep < len(q.entries) && q.entries[keep].rec.Offset < hr.limit {
			keep++
		}
		if !few || q.state == queueBackoff {
			keep = 0
		}
		sc.dropFrom(q, max(keep, running))
	}
	// No record from the limit on was started, but there is no need to refetch below the committed position either.
	for r, at := range p.acked.In(hr.slots) {
		if at.Offset < hr.limit {
			at = keyrange.Position{Offset: hr.limit, LeaderEpoch: keyrange.NoLeaderEpoch}
		}
		p.taken.Lower(r, at)
	}
}

// firstUnstarted returns the lowest queued offset of the held range above its highest started one or, if there is none, the offset up to
// which the held range was read.
func (p *Partition) firstUnstarted(hr *heldRange) int64 {
	high, _ := p.taken.High(hr.slots)
	first := max(high.Offset, hr.highest+1)
	for _, q := range p.queues {
		if q.held != hr {
			continue
		}
		for i := range q.entries {
			if o := q.entries[i].rec.Offset; o > hr.highest {
				first = min(first, o)
				break
			}
		}
	}
	return first
}

func (sc *Scheduler) partOf(hr *heldRange) *Partition {
	for _, p := range sc.parts {
		if slices.Contains(p.held, hr) {
			return p
		}
	}
	return nil
}

// DrainAll begins to revoke all ranges, and returns those that were not draining already.
func (sc *Scheduler) DrainAll(now time.Duration) []Holding {
	var out []Holding
	for _, p := range sc.parts {
		for _, hr := range p.held {
			if hr.draining && !hr.align {
				continue
			}
			if !hr.draining {
				out = append(out, Holding{p.Part, hr.slots, hr.worker, hr.lease})
			}
			sc.drain(hr, now, -1)
		}
	}
	return out
}

// Hold keeps a draining range from being released until [Scheduler.Unhold].
func (sc *Scheduler) Hold(h Holding) { sc.hold(h, true) }

// Unhold says that the application has done its part of the drain.
func (sc *Scheduler) Unhold(h Holding) { sc.hold(h, false) }

func (sc *Scheduler) hold(h Holding, held bool) {
	p := sc.parts[h.Part]
	if p == nil {
		return
	}
	for _, hr := range p.held {
		if hr.lease == h.Lease && !hr.slots.Overlap(h.Range).Empty() {
			hr.inCallback = held
		}
	}
}

// busy returns the parts of a draining range that cannot be released yet.
func (p *Partition) busy(hr *heldRange) []keyrange.Range {
	var out []keyrange.Range
	for _, q := range p.queues {
		if q.held == hr {
			out = append(out, keyrange.Range{Lo: q.slot, Hi: q.slot})
		}
	}
	if hr.align {
		for r, t := range p.taken.In(hr.slots) {
			if t.Offset < hr.limit {
				out = append(out, r)
			}
		}
	}
	return out
}

// releasable returns the parts of a draining range that can be released now. It returns none for drainGrace while a part is busy, or while
// more than maxHoles are, to keep the range from fragmenting.
func (p *Partition) releasable(hr *heldRange, now time.Duration) []keyrange.Range {
	if !hr.draining || hr.releasing || hr.inCallback || hr.suspect {
		return nil
	}
	busy := p.busy(hr)
	if len(busy) > 0 && (now-hr.drainingSince < drainGrace && !p.stuck(hr, now) || len(busy) > maxHoles) {
		return nil
	}
	rest := []keyrange.Range{hr.slots}
	for _, r := range busy {
		rest = subtract(rest, r)
	}
	return rest
}

// stuck reports whether all of a held range's remaining records have run for so long that waiting for drainGrace is pointless.
func (p *Partition) stuck(hr *heldRange, now time.Duration) bool {
	for _, q := range p.queues {
		if q.held == hr && (q.task == nil || now-q.task.Begun < drainGrace) {
			return false
		}
	}
	return !hr.align
}

const (
	// drainGrace is how long a range is released only as a whole.
	drainGrace = 250 * time.Millisecond
	// maxHoles is how many busy parts of a range may be kept when the rest is released.
	maxHoles = 16
)

// CanRelease reports whether [Scheduler.Commits] would release a range now, and otherwise how long until it might.
func (sc *Scheduler) CanRelease(now time.Duration) (can bool, after time.Duration) {
	for _, p := range sc.parts {
		for _, hr := range p.held {
			if len(p.releasable(hr, now)) > 0 {
				return true, 0
			}
			if hr.draining && !hr.releasing && !hr.inCallback && !hr.suspect {
				if d := drainGrace - (now - hr.drainingSince); d > 0 && (after == 0 || d < after) {
					after = d
				}
			}
		}
	}
	return false, after
}
