package image

import (
	"cmp"
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// startDrain marks what a worker holds within r under the lease (0: any) as to be given back. What is draining already
// keeps the time since when, and is no longer returning.
func (p *PartitionImage) startDrain(r keyrange.Range, w keyrange.Worker, lease keyrange.Lease, since, until int64) {
	for _, piece := range p.held(r, w, lease) {
		from := uint64(piece.r.Lo) // of what is not draining; one beyond the last slot in the end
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

// editDrains lets change work on what is draining within r, cut to r; what change says no to is draining no more.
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

// insertDrains adds drains that overlap none.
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

// endDrains ends what is draining within r.
func (p *PartitionImage) endDrains(r keyrange.Range) {
	p.editDrains(r, func(*DrainImage) bool { return false })
}

// drainsIn tells whether anything of r is draining.
func (p *PartitionImage) drainsIn(r keyrange.Range) bool {
	for i := range p.Drains {
		if !p.Drains[i].Range.Overlap(r).Empty() {
			return true
		}
	}
	return false
}

// returningIn tells whether anything of r is to stay with its owner.
func (p *PartitionImage) returningIn(r keyrange.Range) bool {
	for i := range p.Drains {
		if p.Drains[i].Returning && !p.Drains[i].Range.Overlap(r).Empty() {
			return true
		}
	}
	return false
}

// appendDrain adds a drain behind the others; neighbours that say the same become one.
func appendDrain(drains []DrainImage, d DrainImage) []DrainImage {
	if n := len(drains); n > 0 {
		if last := &drains[n-1]; last.Range.Hi+1 == d.Range.Lo && last.sameBut(&d) {
			last.Range.Hi = d.Range.Hi
			return drains
		}
	}
	return append(drains, d)
}

// sameBut tells whether two drains differ in their range alone.
func (d *DrainImage) sameBut(o *DrainImage) bool {
	a := *d
	a.Range = o.Range
	return a == *o
}

// piece is a part of what a worker holds under one lease.
type piece struct {
	r     keyrange.Range
	owner keyrange.Owner
}

// held lists what a worker holds within r, under the lease or, if that is 0, under any.
func (p *PartitionImage) held(r keyrange.Range, w keyrange.Worker, lease keyrange.Lease) []piece {
	var out []piece
	for in, owner := range p.Owners.In(r) {
		if w != 0 && owner.Worker == w && (lease == 0 || owner.Lease == lease) {
			out = append(out, piece{in, owner})
		}
	}
	return out
}
