package board

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Scan is a walk through the log of a partition.
type Scan struct {
	On      bool
	Pos     int64         // the next offset to look at
	Gen     uint64        // changes when the scan is put elsewhere, or begins
	Blocked bool          // the record at Pos has no room
	since   time.Duration // when it was blocked there first
	moved   time.Duration // when it last passed anything
	epoch   int32         // the leader epoch of the record before Pos
}

// Patience is how long something that is in the way may take to go away by itself, before records are left behind on its
// account. What is left behind costs reading it again.
const Patience = 50 * time.Millisecond

// put places the scan anew. Gen is unique in the board.
func (b *Board) put(s *Scan, pos int64, now time.Duration) {
	b.gen++
	*s = Scan{On: true, Pos: pos, Gen: b.gen, epoch: keyrange.NoLeaderEpoch, moved: now}
}

type verdict uint8

const (
	pass       verdict = iota // taken, or nobody's business here
	parkSlot                  // the slot is left behind
	parkWorker                // all that the worker holds of the partition is left behind
	block
	makeRoom // the worker is full of what waits behind other records, and has nothing to run
)

// Offer gives the records that follow in the log after the scan's position to whom they belong, and returns how many the
// scan has passed. If it is less than all, the next one has no room at present: the scan is blocked. What lies between the
// position and a record (control records, what compaction has removed) is passed with it.
func (b *Board) Offer(p *Partition, s *Scan, recs []*kgo.Record, now time.Duration) int {
	blocked := s.Blocked
	s.Blocked = false
	from := s.Pos
	for i, r := range recs {
		if r.Offset < from {
			continue
		}
		slot := b.slotOf(r)
		sp := p.spanAt(slot)
		v := b.take(p, s, sp, from, slot, r, now)
		if v == makeRoom {
			p.advance(from, r.Offset, s.epoch) // What is dropped is behind the scan.
			from = r.Offset
			b.trim(sp.w, now)
			v = b.take(p, s, sp, from, slot, r, now)
		}
		if v == makeRoom {
			v = block
		}
		if waited := blocked && r.Offset == s.Pos && now-s.since >= Patience; v == block && waited && b.mayGoOn(p, sp.w, from) {
			v = parkWorker
		}
		switch v {
		case pass, makeRoom:
		case block:
			p.advance(from, r.Offset, s.epoch)
			if !blocked || r.Offset != s.Pos {
				s.since = now
			}
			s.Pos, s.Blocked = r.Offset, true
			return i
		case parkSlot:
			p.leaveBehind([]keyrange.Range{{Lo: slot, Hi: slot}}, from, r, s.epoch)
			p.lanes[slot].parked = true
			from = r.Offset + 1
		case parkWorker:
			var of []keyrange.Range
			for _, o := range p.spans {
				if o.w == sp.w {
					of = append(of, o.r)
				}
			}
			p.leaveBehind(of, from, r, s.epoch)
			from = r.Offset + 1
		}
		s.epoch = r.LeaderEpoch
	}
	if n := len(recs); n > 0 && recs[n-1].Offset >= from {
		p.advance(from, recs[n-1].Offset+1, s.epoch)
		from = recs[n-1].Offset + 1
	}
	s.Pos, s.moved = max(s.Pos, from), now
	return len(recs)
}

// take takes the record if it is this scan's to give, and there is room.
func (b *Board) take(p *Partition, s *Scan, sp *span, from int64, slot uint32, r *kgo.Record, now time.Duration) verdict {
	if sp == nil || r.Attrs.IsControl() || r.Offset >= sp.end() {
		return pass
	}
	if t := p.taken.At(slot).Offset; t < from || t > r.Offset {
		return pass
	}
	w, l := sp.w, p.lanes[slot]
	if l != nil && len(l.queue) >= b.limits.Slot && !b.limits.Serial {
		if w.Hungry() && l.stuck(now) && p.mayPark(&b.limits) && p.inScan(from, func(o *span, r keyrange.Range) bool {
			return o.w == w && r != keyrange.Range{Lo: slot, Hi: slot}
		}) {
			return parkSlot
		}
		return block
	}
	if w.full(&b.limits) {
		if w.Hungry() && !b.limits.Serial {
			return makeRoom
		}
		return block
	}
	b.push(p, sp, slot, entry{rec: r, size: size(r), epoch: s.epoch})
	return pass
}

// stuck tells whether the head of the lane was started a while ago and is not done.
func (l *lane) stuck(now time.Duration) bool { return l.attempt > 0 && now-l.since >= Patience }

// mayGoOn tells whether other workers have nothing to do, and could go on if the scan left the worker behind.
func (b *Board) mayGoOn(p *Partition, w *Worker, from int64) bool {
	return !b.limits.Serial && p.mayPark(&b.limits) && p.inScan(from, func(o *span, _ keyrange.Range) bool { return o.w != w && o.w.Hungry() })
}

// end returns the offset from which on nothing is taken into the lanes of the span.
func (sp *span) end() int64 {
	end := cmp.Or(sp.ceiling, math.MaxInt64)
	switch {
	case !sp.draining:
		return end
	case sp.align:
		return min(end, sp.limit)
	}
	return 0 // What is behind is given back where it is.
}

// mayPark tells whether one more piece may be left behind.
func (p *Partition) mayPark(l *Limits) bool { return p.taken.Len() < 2*l.Parked }

// inScan tells whether a scan that has come to from serves, or will come to, a range of which ok is true.
func (p *Partition) inScan(from int64, ok func(*span, keyrange.Range) bool) bool {
	for _, sp := range p.spans {
		for r, t := range p.taken.In(sp.r) {
			if t.Offset >= from && t.Offset < sp.end() && ok(sp, r) {
				return true
			}
		}
	}
	return false
}

// trim makes room for a hungry worker: what waits behind a record that runs or has failed is read again later.
func (b *Board) trim(w *Worker, now time.Duration) {
	for _, p := range b.parts {
		for _, slot := range slices.Sorted(maps.Keys(p.lanes)) { // In order, so that a run can be repeated.
			l := p.lanes[slot]
			if l.sp.w == w && len(l.queue) > 1 && l.stuck(now) && p.mayPark(&b.limits) {
				b.leave(l, 1)
				l.parked = true
			}
		}
	}
}

// advance moves each slot that the scan serves from its place to the offset to.
func (p *Partition) advance(from, to int64, epoch int32) {
	if to <= from {
		return
	}
	type move struct {
		r  keyrange.Range
		to int64
	}
	var moves []move
	for _, sp := range p.spans {
		end := min(to, sp.end())
		for r, t := range p.taken.In(sp.r) {
			if t.Offset >= from && t.Offset < end {
				moves = append(moves, move{r, end})
			}
		}
	}
	for _, m := range moves {
		p.taken.Raise(m.r, keyrange.Position{Offset: m.to, LeaderEpoch: epoch})
	}
}

// leaveBehind moves the scan past the record r. The ranges of which it would have served r stay at it.
func (p *Partition) leaveBehind(of []keyrange.Range, from int64, r *kgo.Record, epoch int32) {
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

// Pass moves the scan to an offset before which nothing is left in the log.
func (b *Board) Pass(p *Partition, s *Scan, to int64) {
	p.advance(s.Pos, to, s.epoch)
	s.Pos = max(s.Pos, to)
}

// Replace has the scan fetched anew from where it is.
func (b *Board) Replace(s *Scan) {
	b.gen++
	s.Gen = b.gen
}
