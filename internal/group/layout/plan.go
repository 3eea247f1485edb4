package layout

import (
	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Plan is a target assignment.
type Plan struct {
	Parts  []Key // by topic and number
	Index  map[Key]int
	Pieces [][]assignment.Piece // parallel to Parts
}

// Of returns the pieces of a partition; nil if the plan says nothing of it.
func (p *Plan) Of(key Key) []assignment.Piece {
	if p == nil {
		return nil
	}
	if i, ok := p.Index[key]; ok {
		return p.Pieces[i]
	}
	return nil
}

// HasTarget reports whether any slot of a partition has a target owner.
func HasTarget(pieces []assignment.Piece) bool {
	for i := range pieces {
		if pieces[i].Worker != 0 {
			return true
		}
	}
	return false
}

// Overlay calls f for the longest ranges of one owner and one target, in the order of their slots.
func Overlay(pi *image.PartitionImage, pieces []assignment.Piece, f func(r keyrange.Range, owner keyrange.Owner, target keyrange.Worker)) {
	if pi == nil {
		EachTarget(pieces, keyrange.Whole(), func(r keyrange.Range, target keyrange.Worker) { f(r, keyrange.Owner{}, target) })
		return
	}
	rest := pieces
	for r, owner := range pi.Owners.All() {
		for len(rest) > 1 && rest[0].Range.Hi < r.Lo {
			rest = rest[1:]
		}
		EachTarget(rest, r, func(sub keyrange.Range, target keyrange.Worker) { f(sub, owner, target) })
	}
}

// EachTarget calls f for the parts of r by target; slots that no piece covers have target 0.
func EachTarget(pieces []assignment.Piece, r keyrange.Range, f func(r keyrange.Range, target keyrange.Worker)) {
	at := uint64(r.Lo)
	for i := range pieces {
		p := &pieces[i]
		if p.Range.Hi < r.Lo {
			continue
		}
		if p.Range.Lo > r.Hi {
			break
		}
		o := p.Range.Overlap(r)
		if uint64(o.Lo) > at {
			f(keyrange.Range{Lo: uint32(at), Hi: o.Lo - 1}, 0)
		}
		f(o, p.Worker)
		at = uint64(o.Hi) + 1
	}
	if at <= uint64(r.Hi) {
		f(keyrange.Range{Lo: uint32(at), Hi: r.Hi}, 0)
	}
}
