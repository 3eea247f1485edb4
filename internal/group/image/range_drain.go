package image

import (
	"cmp"
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// startDrain marks a worker's ranges within r, under the lease (0: any), as draining. A range that is already draining keeps its start
// time, and is no longer returning.
func (p *PartitionImage) startDrain(r keyrange.Range, w keyrange.Worker, lease keyrange.Lease, since, until int64) {
	for _, piece := range p.held(r, w, lease) {
		from := uint64(piece.r.Lo) // the first slot not yet visited; finally one beyond the last slot
		var fresh []DrainImage
		add := func(to uint64) {
			if from < to {
				fresh = append(fresh, DrainImage{
					Range:  keyrange.Range{Lo: uint32(from), Hi: uint32(to - 1)},
					Worker: w, Lease: piece.owner.Lease, Since: since, Until: until,
				})
			}
		}
		p.editDrains(piece.r, func(d *DrainImage) bool {
			d.Until, d.Returning = until, false
			add(uint64(d.Range.Lo))
			from = uint64(d.Range.Hi) + 1
			return true
		})
		add(uint64(piece.r.Hi) + 1)
		p.insertDrains(fresh)
	}
}

// editDrains calls change for each drain that overlaps r, cut to r. If change returns false, that part stops draining.
func (p *PartitionImage) editDrains(r keyrange.Range, change func(*DrainImage) bool) {
	if !p.drainsIn(r) {
		return
	}
	out := make([]DrainImage, 0, len(p.Drains)+2)
	for _, d := range p.Drains {
		in := d.Range.Overlap(r)
		if in.Empty() {
			out = appendDrain(out, d)
			continue
		}
		if d.Range.Lo < in.Lo {
			left := d
			left.Range.Hi = in.Lo - 1
			out = appendDrain(out, left)
		}
		middle := d
		middle.Range = in
		if change(&middle) {
			out = appendDrain(out, middle)
		}
		if d.Range.Hi > in.Hi {
			right := d
			right.Range.Lo = in.Hi + 1
			out = appendDrain(out, right)
		}
	}
	p.setDrains(out)
}

// insertDrains adds drains that overlap no existing one.
func (p *PartitionImage) insertDrains(fresh []DrainImage) {
	if len(fresh) == 0 {
		return
	}
	all := slices.Concat(p.Drains, fresh)
	slices.SortFunc(all, func(a, b DrainImage) int { return cmp.Compare(a.Range.Lo, b.Range.Lo) })
	out := all[:0]
	for _, d := range all {
		out = appendDrain(out, d)
	}
	p.setDrains(out)
}

func (p *PartitionImage) setDrains(drains []DrainImage) {
	if len(drains) == 0 {
		drains = nil
	}
	p.Drains = drains
}

// endDrains ends the drains within r.
func (p *PartitionImage) endDrains(r keyrange.Range) {
	p.editDrains(r, func(*DrainImage) bool { return false })
}

// drainsIn reports whether any part of r is draining.
func (p *PartitionImage) drainsIn(r keyrange.Range) bool {
	for i := range p.Drains {
		if !p.Drains[i].Range.Overlap(r).Empty() {
			return true
		}
	}
	return false
}

// returningIn reports whether any part of r is returning to its owner.
func (p *PartitionImage) returningIn(r keyrange.Range) bool {
	for i := range p.Drains {
		if p.Drains[i].Returning && !p.Drains[i].Range.Overlap(r).Empty() {
			return true
		}
	}
	return false
}

// appendDrain appends a drain, and merges it with an adjacent equal one.
func appendDrain(drains []DrainImage, d DrainImage) []DrainImage {
	if n := len(drains); n > 0 {
		if last := &drains[n-1]; last.Range.Hi+1 == d.Range.Lo && last.equalExceptRange(&d) {
			last.Range.Hi = d.Range.Hi
			return drains
		}
	}
	return append(drains, d)
}

// equalExceptRange reports whether two drains differ in their range alone.
func (d *DrainImage) equalExceptRange(o *DrainImage) bool {
	a := *d
	a.Range = o.Range
	return a == *o
}

// piece is a range that a worker holds under one lease.
type piece struct {
	r     keyrange.Range
	owner keyrange.Owner
}

// held lists a worker's ranges within r, under the lease or, if that is 0, under any.
func (p *PartitionImage) held(r keyrange.Range, w keyrange.Worker, lease keyrange.Lease) []piece {
	var out []piece
	for in, owner := range p.Owners.In(r) {
		if w != 0 && owner.Worker == w && (lease == 0 || owner.Lease == lease) {
			out = append(out, piece{in, owner})
		}
	}
	return out
}
