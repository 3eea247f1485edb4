package keyrange

import (
	"iter"
	"slices"
)

// Frontier is how far a partition is processed, slot by slot: each record of a slot below the slot's offset is done. The
// zero value is ready to use and stands at offset 0. It takes 16 bytes for each step. It must not be copied by assignment;
// Clone copies it.
type Frontier struct {
	steps []mark // empty means the initial frontier
}

// mark is one step of a frontier, in 16 bytes.
type mark struct {
	offset      int64
	leaderEpoch int32
	lo          uint32
}

// initial is the frontier of the zero value.
var initial = [1]mark{{leaderEpoch: NoLeaderEpoch}}

func (m mark) start() uint32           { return m.lo }
func (m mark) from(slot uint32) mark   { return mark{m.offset, m.leaderEpoch, slot} }
func (m mark) position() Position      { return Position{m.offset, m.leaderEpoch} }
func (m mark) moved(p Position) mark   { return mark{p.Offset, p.LeaderEpoch, m.lo} }
func (m mark) before(p Position) bool  { return m.position().Less(p) }
func (m mark) raised(p Position) mark  { return m.when(m.before(p), p) }
func (m mark) lowered(p Position) mark { return m.when(!m.before(p), p) }

func (m mark) when(yes bool, p Position) mark {
	if yes {
		return m.moved(p)
	}
	return m
}

// NewFrontier returns the frontier that stands at p in each slot. A negative offset means the beginning of the log.
func NewFrontier(p Position) Frontier {
	return Frontier{steps: []mark{mark{}.moved(p.inLog())}}
}

func (f *Frontier) marks() []mark {
	if len(f.steps) == 0 {
		return initial[:]
	}
	return f.steps
}

// own returns steps that may be written to.
func (f *Frontier) own() []mark {
	if len(f.steps) == 0 {
		f.steps = append(f.steps, initial[0])
	}
	return f.steps
}

// Raise lifts each slot of r to at least p, and reports whether any has moved. It applies a commit by the holder of r's lease, or a
// plain commit of the whole partition. A slot that is further ahead stays, so Raise is idempotent. It allocates only if there are more
// steps than ever before; the caller bounds them with Cap.
func (f *Frontier) Raise(r Range, p Position) bool {
	p = p.inLog()
	if m := f.sole(r, p); m != nil {
		return m.set(m.raised(p))
	}
	var moved bool
	f.steps, moved = edit(f.own(), r, func(m mark) mark { return m.raised(p) })
	return moved
}

// Lower takes each slot of r down to at most p, and reports whether any has moved. It is always safe: the records from p on are
// processed again. A negative offset means the beginning of the log.
func (f *Frontier) Lower(r Range, p Position) bool {
	p = p.inLog()
	var moved bool
	f.steps, moved = edit(f.own(), r, func(m mark) mark { return m.lowered(p) })
	return moved
}

// LowerTo lowers each slot to at most its position in o, and reports whether any has moved. Of two frontiers of one partition, the
// slot-wise minimum is safe.
func (f *Frontier) LowerTo(o *Frontier) bool {
	moved := false
	for r, p := range o.All() {
		moved = f.Lower(r, p) || moved
	}
	return moved
}

// Reset puts each slot of r at p, up or down, and tells whether any has moved: an operator's reset, a rewind of a plain
// member, a commit that is flagged so. A negative offset means the beginning of the log.
func (f *Frontier) Reset(r Range, p Position) bool {
	p = p.inLog()
	if m := f.sole(r, p); m != nil {
		return m.set(m.moved(p))
	}
	var moved bool
	f.steps, moved = edit(f.own(), r, func(m mark) mark { return m.moved(p) })
	return moved
}

// At returns the position of one slot.
func (f *Frontier) At(slot uint32) Position {
	marks := f.marks()
	return marks[find(marks, slot)].position()
}

// LowWatermark returns the lowest position of all slots: the committed offset that a plain client sees.
func (f *Frontier) LowWatermark() Position {
	marks := f.marks()
	low := marks[0].position()
	for _, m := range marks[1:] {
		if m.before(low) {
			low = m.position()
		}
	}
	return low
}

// Low returns the least position in r, and false if r is empty.
func (f *Frontier) Low(r Range) (Position, bool) { return f.extreme(r, -1) }

// High returns the greatest position in r, and false if r is empty. High minus Low is the spread of r: the most records that a plain
// member repeats if it starts at the low watermark.
func (f *Frontier) High(r Range) (Position, bool) { return f.extreme(r, 1) }

func (f *Frontier) extreme(r Range, sign int) (Position, bool) {
	if r.Empty() {
		return Position{}, false
	}
	marks := f.marks()
	first, last := find(marks, r.Lo), find(marks, r.Hi)
	found := marks[first].position()
	for _, m := range marks[first+1 : last+1] {
		if m.position().Compare(found) == sign {
			found = m.position()
		}
	}
	return found, true
}

// LowOf returns the lowest position of the worker's ranges in o, and false if it holds none. This is the per-worker offset that users
// see. It is derived and not stored, as one offset per worker cannot survive a range changing owners.
func (f *Frontier) LowOf(o *Ownership, w Worker) (Position, bool) {
	var found Position
	held := false
	for r := range o.HeldBy(w) {
		if p, _ := f.Low(r); !held || p.Less(found) {
			found, held = p, true
		}
	}
	return found, held
}

// Len returns the number of steps, at least 1.
func (f *Frontier) Len() int { return len(f.marks()) }

// All returns the steps in the order of their slots: the longest ranges of one position each, which cover all slots. The
// frontier must not change meanwhile.
func (f *Frontier) All() iter.Seq2[Range, Position] { return f.In(Whole()) }

// In returns the steps of r as All does, cut to r.
func (f *Frontier) In(r Range) iter.Seq2[Range, Position] {
	return func(yield func(Range, Position) bool) { f.each(r, yield) }
}

// each is not inlined, for the reason of [Ownership.each].
//
//go:noinline
func (f *Frontier) each(r Range, yield func(Range, Position) bool) {
	pieces(f.marks(), r, func(r Range, m mark) bool { return yield(r, m.position()) })
}

// Clone returns a copy that shares nothing with f.
func (f *Frontier) Clone() Frontier { return Frontier{steps: slices.Clip(slices.Clone(f.steps))} }

// Equal tells whether f and o have the same position in each slot.
func (f *Frontier) Equal(o *Frontier) bool { return slices.Equal(f.marks(), o.marks()) }

// sole returns the step whose slots are exactly r, unless p would join it to a neighbour. Most commits move one such step, in place.
func (f *Frontier) sole(r Range, p Position) *mark {
	steps := f.steps
	i := 0
	if len(steps) > 1 {
		i = find(steps, r.Lo)
	}
	if len(steps) == 0 || steps[i].lo != r.Lo || i > 0 && steps[i-1].position() == p {
		return nil
	}
	if i+1 == len(steps) && r.Hi == lastSlot || i+1 < len(steps) && r.Hi == steps[i+1].lo-1 && steps[i+1].position() != p {
		return &steps[i]
	}
	return nil
}

// set replaces the mark, and tells whether it has changed.
func (m *mark) set(to mark) (changed bool) {
	changed, *m = *m != to, to
	return changed
}
