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
func (sc *Scheduler) drain(sp *span, now time.Duration, until int64) {
	p := sc.partOf(sp)
	sp.draining, sp.since, sp.until, sp.align = true, now, until, until >= 0
	if sp.limit = max(sp.highest+1, until); !sp.align {
		sp.limit = p.firstUnstarted(sp)
	}
	unstarted := 0
	for _, q := range p.queues {
		if q.sp != sp {
			continue
		}
		for i := range q.entries {
			if q.entries[i].rec.Offset < sp.limit && (i > 0 || q.state != queueRunning) {
				unstarted++
			}
		}
	}
	few := sp.align || unstarted <= fewUnstarted+2*sp.w.concurrency
	for _, q := range p.queues {
		if q.sp != sp {
			continue
		}
		keep, running := 0, 0
		if q.state == queueRunning {
			running = 1
		}
		for keep < len(q.entries) && q.entries[keep].rec.Offset < sp.limit {
			keep++
		}
		if !few || q.state == queueBackoff {
			keep = 0
		}
		sc.dropFrom(q, max(keep, running))
	}
	// No record from the limit on was started, but there is no need to refetch below the committed position either.
	for r, at := range p.acked.In(sp.r) {
		if at.Offset < sp.limit {
			at = keyrange.Position{Offset: sp.limit, LeaderEpoch: keyrange.NoLeaderEpoch}
		}
		p.taken.Lower(r, at)
	}
}

// firstUnstarted returns the lowest queued offset of the span above its highest started one or, if there is none, the offset up to
// which the span was read.
func (p *Partition) firstUnstarted(sp *span) int64 {
	high, _ := p.taken.High(sp.r)
	first := max(high.Offset, sp.highest+1)
	for _, q := range p.queues {
		if q.sp != sp {
			continue
		}
		for i := range q.entries {
			if o := q.entries[i].rec.Offset; o > sp.highest {
				first = min(first, o)
				break
			}
		}
	}
	return first
}

func (sc *Scheduler) partOf(sp *span) *Partition {
	for _, p := range sc.parts {
		if slices.Contains(p.spans, sp) {
			return p
		}
	}
	return nil
}

// DrainAll begins to revoke all ranges, and returns those that were not draining already.
func (sc *Scheduler) DrainAll(now time.Duration) []Holding {
	var out []Holding
	for _, p := range sc.parts {
		for _, sp := range p.spans {
			if sp.draining && !sp.align {
				continue
			}
			if !sp.draining {
				out = append(out, Holding{p.Part, sp.r, sp.w, sp.lease})
			}
			sc.drain(sp, now, -1)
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
	for _, sp := range p.spans {
		if sp.lease == h.Lease && !sp.r.Overlap(h.Range).Empty() {
			sp.held = held
		}
	}
}

// busy returns the parts of a draining span that cannot be released yet.
func (p *Partition) busy(sp *span) []keyrange.Range {
	var out []keyrange.Range
	for _, q := range p.queues {
		if q.sp == sp {
			out = append(out, keyrange.Range{Lo: q.slot, Hi: q.slot})
		}
	}
	if sp.align {
		for r, t := range p.taken.In(sp.r) {
			if t.Offset < sp.limit {
				out = append(out, r)
			}
		}
	}
	return out
}

// releasable returns the parts of a draining span that can be released now. It returns none for drainGrace while a part is busy, or while
// more than maxHoles are, to keep the range from fragmenting.
func (p *Partition) releasable(sp *span, now time.Duration) []keyrange.Range {
	if !sp.draining || sp.releasing || sp.held || sp.suspect {
		return nil
	}
	busy := p.busy(sp)
	if len(busy) > 0 && (now-sp.since < drainGrace && !p.stuck(sp, now) || len(busy) > maxHoles) {
		return nil
	}
	rest := []keyrange.Range{sp.r}
	for _, r := range busy {
		rest = subtract(rest, r)
	}
	return rest
}

// stuck reports whether all of a span's remaining records have run for so long that waiting for drainGrace is pointless.
func (p *Partition) stuck(sp *span, now time.Duration) bool {
	for _, q := range p.queues {
		if q.sp == sp && (q.task == nil || now-q.task.Begun < drainGrace) {
			return false
		}
	}
	return !sp.align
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
		for _, sp := range p.spans {
			if len(p.releasable(sp, now)) > 0 {
				return true, 0
			}
			if sp.draining && !sp.releasing && !sp.held && !sp.suspect {
				if d := drainGrace - (now - sp.since); d > 0 && (after == 0 || d < after) {
					after = d
				}
			}
		}
	}
	return false, after
}
