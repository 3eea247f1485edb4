package scheduler

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Scan is a sequential read of a partition's log.
type Scan struct {
	On           bool          // the scan is active
	Pos          int64         // the next offset to look at
	Epoch        int32         // the leader epoch of the record before Pos or, after a gap, of the one at Pos; -1: unknown
	Gen          uint64        // changes when the scan starts or is repositioned
	Blocked      bool          // there is no queue space for the record at Pos
	blockedSince time.Duration // when it first blocked at Pos
	movedAt      time.Duration // when it last advanced
	turnEnd      time.Duration // see catchUpTurn; 0: no starved worker has waited for it
}

// BlockTimeout is how long a full queue may block a scan before the scan skips its records. Skipped records must be refetched.
const BlockTimeout = 50 * time.Millisecond

// put repositions the scan. Gen is unique within the scheduler.
func (sc *Scheduler) put(s *Scan, pos int64, now time.Duration) {
	sc.gen++
	*s = Scan{On: true, Pos: pos, Gen: sc.gen, Epoch: keyrange.NoLeaderEpoch, movedAt: now}
}

type verdict uint8

const (
	pass         verdict = iota // enqueued, or not for this scan
	shelveSlot                  // skip the slot
	shelveWorker                // skip all of the worker's ranges in the partition
	block
	trimQueues // the worker's queues are full of records behind slow ones, and it has none to run
)

// Offer enqueues the records that follow the scan's position in the log, and returns how many the scan has passed. If that is fewer
// than all, there is no queue space for the next one and the scan is blocked. Offsets between the position and a record (control
// records, compacted records, filtered records) are passed with that record.
func (sc *Scheduler) Offer(p *Partition, s *Scan, recs []*kgo.Record, now time.Duration) int {
	blocked := s.Blocked
	s.Blocked = false
	from, next := s.Pos, s.Pos
	for i, r := range recs {
		if r.Offset < from {
			continue
		}
		if r.Offset > next {
			// The previous record's leader epoch may have ended within the gap. With this offset it would look like a truncation.
			s.Epoch = r.LeaderEpoch
		}
		next = r.Offset + 1
		slot := sc.slotOf(r)
		hr := p.heldAt(slot)
		v := sc.take(p, s, hr, from, slot, r, now)
		if v == trimQueues {
			p.advance(from, r.Offset, s.Epoch) // The trimmed records end up behind the scan.
			from = r.Offset
			sc.trim(hr.worker, now)
			v = sc.take(p, s, hr, from, slot, r, now)
		}
		if v == trimQueues {
			v = block
		}
		if waited := blocked && r.Offset == s.Pos && now-s.blockedSince >= BlockTimeout; v == block && waited && sc.othersStarved(p, hr.worker, from) {
			v = shelveWorker
		}
		switch v {
		case pass, trimQueues:
		case block:
			p.advance(from, r.Offset, s.Epoch)
			if !blocked || r.Offset != s.Pos {
				s.blockedSince = now
			}
			s.Pos, s.Blocked = r.Offset, true
			return i
		case shelveSlot:
			p.shelve([]keyrange.Range{{Lo: slot, Hi: slot}}, from, r, s.Epoch)
			p.queues[slot].shelved = true
			from = r.Offset + 1
		case shelveWorker:
			var of []keyrange.Range
			for _, o := range p.held {
				if o.worker == hr.worker {
					of = append(of, o.slots)
				}
			}
			p.shelve(of, from, r, s.Epoch)
			from = r.Offset + 1
		}
		s.Epoch = r.LeaderEpoch
	}
	if n := len(recs); n > 0 && recs[n-1].Offset >= from {
		p.advance(from, recs[n-1].Offset+1, s.Epoch)
		from = recs[n-1].Offset + 1
	}
	s.Pos, s.movedAt = max(s.Pos, from), now
	return len(recs)
}

// take enqueues the record if this scan serves its slot and there is queue space.
func (sc *Scheduler) take(p *Partition, s *Scan, hr *heldRange, from int64, slot uint32, r *kgo.Record, now time.Duration) verdict {
	if hr == nil || r.Attrs.IsControl() || r.Offset >= hr.end() {
		return pass
	}
	if t := p.taken.At(slot).Offset; t < from || t > r.Offset {
		return pass
	}
	w, q := hr.worker, p.queues[slot]
	if q != nil && len(q.entries) >= sc.limits.Slot && !sc.limits.Serial {
		if w.Starved() && q.stuck(now) && p.mayShelve(&sc.limits) && p.inScan(from, func(o *heldRange, r keyrange.Range) bool {
			return o.worker == w && r != keyrange.Range{Lo: slot, Hi: slot}
		}) {
			return shelveSlot
		}
		return block
	}
	if w.full(&sc.limits) {
		if w.Starved() && !sc.limits.Serial {
			return trimQueues
		}
		return block
	}
	sc.push(p, hr, slot, entry{rec: r, size: size(r), epoch: s.Epoch})
	return pass
}

// stuck tells whether the head of the queue was started a while ago and is not done.
func (q *slotQueue) stuck(now time.Duration) bool {
	return q.attempt > 0 && now-q.startedAt >= BlockTimeout
}

// othersStarved reports whether other workers are starved and could continue if the scan skipped w.
func (sc *Scheduler) othersStarved(p *Partition, w *Worker, from int64) bool {
	return !sc.limits.Serial && p.mayShelve(&sc.limits) && p.inScan(from, func(o *heldRange, _ keyrange.Range) bool { return o.worker != w && o.worker.Starved() })
}

// end returns the offset from which no record of the held range is enqueued.
func (hr *heldRange) end() int64 {
	end := cmp.Or(hr.ceiling, math.MaxInt64)
	switch {
	case !hr.draining:
		return end
	case hr.align:
		return min(end, hr.limit)
	}
	return 0 // Slots that are behind are released at their current position.
}

// mayShelve reports whether one more range may be shelved.
func (p *Partition) mayShelve(l *Limits) bool { return p.taken.Len() < 2*l.Shelved }

// inScan reports whether a scan at the offset from serves, now or later, a range that satisfies ok.
func (p *Partition) inScan(from int64, ok func(*heldRange, keyrange.Range) bool) bool {
	for _, hr := range p.held {
		for r, t := range p.taken.In(hr.slots) {
			if t.Offset >= from && t.Offset < hr.end() && ok(hr, r) {
				return true
			}
		}
	}
	return false
}

// trim frees queue space for a starved worker: records behind a slow or failed one are dropped and refetched later.
func (sc *Scheduler) trim(w *Worker, now time.Duration) {
	for _, p := range sc.parts {
		for _, slot := range slices.Sorted(maps.Keys(p.queues)) { // In order, so that a run can be repeated.
			q := p.queues[slot]
			if q.held.worker == w && len(q.entries) > 1 && q.stuck(now) && p.mayShelve(&sc.limits) {
				sc.dropFrom(q, 1)
				q.shelved = true
			}
		}
	}
}

// advance raises the taken offset of each slot that the scan serves to the offset to.
func (p *Partition) advance(from, to int64, epoch int32) {
	if to <= from {
		return
	}
	type move struct {
		r  keyrange.Range
		to int64
	}
	var moves []move
	for _, hr := range p.held {
		end := min(to, hr.end())
		for r, t := range p.taken.In(hr.slots) {
			if t.Offset >= from && t.Offset < end {
				moves = append(moves, move{r, end})
			}
		}
	}
	for _, m := range moves {
		p.taken.Raise(m.r, keyrange.Position{Offset: m.to, LeaderEpoch: epoch})
	}
}

// shelve moves the scan past the record r, except for the given ranges, which stay at r.
func (p *Partition) shelve(of []keyrange.Range, from int64, r *kgo.Record, epoch int32) {
	p.advance(from, r.Offset, epoch)
	var stay []keyrange.Range
	for _, o := range of {
		for piece, t := range p.taken.In(o) {
			if t.Offset == r.Offset {
				stay = append(stay, piece)
			}
		}
	}
	p.advance(r.Offset, r.Offset+1, r.LeaderEpoch)
	for _, piece := range stay {
		p.taken.Reset(piece, keyrange.Position{Offset: r.Offset, LeaderEpoch: epoch})
	}
}

// Pass moves the scan forward to an offset before which the log has no more records.
func (sc *Scheduler) Pass(p *Partition, s *Scan, to int64) {
	if to <= s.Pos {
		return
	}
	s.Epoch = keyrange.NoLeaderEpoch // It may have ended before to.
	p.advance(s.Pos, to, s.Epoch)
	s.Pos = to
}

// Reseek makes the fetcher seek to the scan's position again.
func (sc *Scheduler) Reseek(s *Scan) {
	sc.gen++
	s.Gen = sc.gen
}
