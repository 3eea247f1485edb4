package assignment

import (
	"cmp"
	"slices"
)

const (
	// maxPieces is the most pieces of a partition: what a range group keeps of one by default.
	maxPieces = 256
	// maxOwners is the most owners of a partition whatever Input.MaxOwners says: with more there would be no pieces left to
	// even out what they have.
	maxOwners = maxPieces / 2

	// even is the level of a worker that has just its share. Levels are compared with parts of it.
	even = 1 << 20

	nobody = int32(0)

	stays = 2 // a bit of line.seen during a change
)

// span is a run of slots with one holder.
type span struct {
	from, to uint64 // slots [from, to)
	holder   int32
	load     uint64
}

// holding is what a holder has of one partition.
type holding struct {
	partition int32
	load      uint64
}

// holder is a worker of a line.
type holder struct {
	share uint64 // at least 1
	load  uint64
	level uint64 // load by share; even: just its share
	has   []holding
	tidy  bool // has is in order: see largest first
}

// stretch is a partition of a line.
type stretch struct {
	meter
	spans  []span
	owners int // holders but nobody
}

// line is the partitions of a class, end to end, and the workers who share them. Holder 0 is nobody: it has what is free.
type line struct {
	parts []stretch
	hold  []holder
	most  int // owners of a partition
	spare int // places that are not taken, but for one for each worker that has nothing

	moved uint64 // load, but for what serve has given

	full, empty *heap // nil, or kept in order
	seats       []seat

	// Scratch.
	want []uint64 // by holder: what a window takes from it; all zero between calls
	seen []uint64 // by holder: what it has of one partition, and 1
	now  []uint64 // by holder: what it has after a change
	own  []int32
	give []int32
	next []span
}

func newLine(parts []stretch, shares []uint64, most int) *line {
	l := &line{parts: parts, hold: make([]holder, len(shares)+1), most: most}
	scratch := make([]uint64, 3*len(l.hold))
	l.want, l.seen, l.now = scratch[:len(l.hold)], scratch[len(l.hold):2*len(l.hold)], scratch[2*len(l.hold):]
	for i, share := range shares {
		l.hold[i+1].share = max(1, share)
	}
	l.hold[nobody].share = 1
	for p := range l.parts {
		own := l.tally(int32(p))
		for _, w := range own {
			load := l.seen[w] - 1
			l.hold[w].has = append(l.hold[w].has, holding{int32(p), load})
			l.hold[w].load += load
			if w != nobody {
				l.parts[p].owners++
			}
		}
		l.clearTally(own)
	}
	l.spare = len(parts) * most
	for i := range l.hold {
		l.hold[i].weigh()
		if i != int(nobody) {
			l.spare -= max(1, len(l.hold[i].has))
		}
	}
	return l
}

func (h *holder) weigh() { h.level = mulDiv(h.load, even, h.share) }

// tally returns the holders of a partition. Until clearTally, seen has each holder's load plus 1.
func (l *line) tally(p int32) []int32 {
	l.own = l.own[:0]
	for _, s := range l.parts[p].spans {
		if l.seen[s.holder] == 0 {
			l.seen[s.holder] = 1
			l.own = append(l.own, s.holder)
		}
		l.seen[s.holder] += s.load
	}
	return l.own
}

func (l *line) clearTally(own []int32) {
	for _, w := range own {
		l.seen[w] = 0
	}
}

// held returns what a holder has of a partition, and whether it has anything.
func (l *line) held(p, w int32) (uint64, bool) {
	var load uint64
	some := false
	for _, s := range l.parts[p].spans {
		if s.holder == w {
			load, some = load+s.load, true
		}
	}
	return load, some
}

// put replaces the spans of a partition by next, in which neighbours may have one holder.
func (l *line) put(p int32, next []span) {
	part := &l.parts[p]
	own := l.tally(p)
	before := len(own)
	for _, w := range own {
		l.hold[w].load -= l.seen[w] - 1
		l.seen[w] = 1 // has had something
	}
	part.spans = part.spans[:0]
	for _, s := range next {
		if n := len(part.spans); n > 0 && part.spans[n-1].holder == s.holder {
			part.spans[n-1].to = s.to
			part.spans[n-1].load += s.load
		} else {
			part.spans = append(part.spans, s)
		}
		if l.seen[s.holder] == 0 {
			l.seen[s.holder] = 1
			l.own = append(l.own, s.holder)
		}
		l.seen[s.holder] |= stays
		l.now[s.holder] += s.load
	}
	for i, w := range l.own {
		l.note(p, w, l.now[w], i < before, l.seen[w]&stays > 0)
		l.seen[w], l.now[w] = 0, 0
	}
}

// note writes down what a holder has of a partition now.
func (l *line) note(p, w int32, load uint64, had, has bool) {
	h := &l.hold[w]
	h.load += load
	h.weigh()
	l.full.fix(w)
	l.empty.fix(w)
	if !had {
		h.has = append(h.has, holding{p, load})
		h.order(len(h.has) - 1)
		if w != nobody {
			l.parts[p].owners++
			if len(h.has) > 1 {
				l.spare--
			}
		}
		return
	}
	i := 0 // what is free goes from the front, what is taken from the back
	if h.has[0].partition != p {
		i = len(h.has) - 1
	}
	for h.has[i].partition != p {
		i--
	}
	if has {
		h.has[i].load = load
		h.order(i)
		return
	}
	if i == 0 {
		h.has = h.has[1:]
	} else {
		h.has = slices.Delete(h.has, i, i+1)
	}
	if w != nobody {
		l.parts[p].owners--
		if len(h.has) > 0 {
			l.spare++
		}
	}
}

// enters tells whether a worker that has nothing of a partition may have: there has to be a place, and one for each worker
// that has nothing at all.
func (l *line) enters(p, w int32) bool {
	return l.parts[p].owners < l.most && (l.spare > 0 || len(l.hold[w].has) == 0)
}

// holdings returns what a holder has, the smallest last. It changes with the next put.
func (l *line) holdings(w int32) []holding {
	h := &l.hold[w]
	if !h.tidy {
		slices.SortFunc(h.has, larger)
		h.tidy = true
	}
	return h.has
}

func larger(a, b holding) int {
	return cmp.Or(cmp.Compare(b.load, a.load), cmp.Compare(a.partition, b.partition))
}

// order moves what has changed to where it belongs, if the others are in order.
func (h *holder) order(i int) {
	if !h.tidy {
		return
	}
	for ; i > 0 && larger(h.has[i], h.has[i-1]) < 0; i-- {
		h.has[i], h.has[i-1] = h.has[i-1], h.has[i]
	}
	for ; i < len(h.has)-1 && larger(h.has[i+1], h.has[i]) < 0; i++ {
		h.has[i], h.has[i+1] = h.has[i+1], h.has[i]
	}
}

// room returns what a holder lacks up to a level, 0 if it stands there.
func (l *line) room(w int32, level uint64) uint64 {
	h := &l.hold[w]
	if up := mulDiv(h.share, level, even); up > h.load {
		return up - h.load
	}
	return 0
}
