package assignment

import (
	"cmp"
	"slices"
)

const (
	// maxPieces is the maximum number of pieces per partition: a range group's default limit.
	maxPieces = 256
	// maxOwners caps Input.MaxOwners: with more owners there would be no pieces left to balance their loads.
	maxOwners = maxPieces / 2

	// even is the level of a worker that has exactly its share. The thresholds are fractions of it.
	even = 1 << 20

	unassigned = int32(0)

	stays = 2 // a bit of line.seen during a change
)

// span is a run of slots with one holder.
type span struct {
	from, to uint64 // slots [from, to)
	holder   int32
	load     uint64
}

// holding is a holder's load in one partition.
type holding struct {
	partition int32
	load      uint64
}

// holder is a worker of a line.
type holder struct {
	share uint64 // at least 1
	load  uint64
	level uint64 // load / share, scaled so that even means exactly its share
	has   []holding
	tidy  bool // has is sorted, largest first
}

// linePartition is a partition of a line.
type linePartition struct {
	meter
	spans  []span
	owners int // number of holders, not counting unassigned
}

// line is the partitions of a class, end to end, and the workers that share them. Holder 0 (unassigned) has the free slots.
type line struct {
	parts []linePartition
	hold  []holder
	most  int // maximum owners per partition
	spare int // free places, less one reserved for each worker that has nothing

	moved uint64 // load moved so far, except by serve

	full, empty *heap // nil, or kept in order
	seats       []seat

	// Scratch.
	want []uint64 // by holder: the load that a window takes from it; all zero between calls
	seen []uint64 // by holder: its load in one partition, plus 1
	now  []uint64 // by holder: its load after a change
	own  []int32
	give []int32
	next []span
}

func newLine(parts []linePartition, shares []uint64, most int) *line {
	l := &line{parts: parts, hold: make([]holder, len(shares)+1), most: most}
	scratch := make([]uint64, 3*len(l.hold))
	l.want, l.seen, l.now = scratch[:len(l.hold)], scratch[len(l.hold):2*len(l.hold)], scratch[2*len(l.hold):]
	for i, share := range shares {
		l.hold[i+1].share = max(1, share)
	}
	l.hold[unassigned].share = 1
	for p := range l.parts {
		own := l.tally(int32(p))
		for _, w := range own {
			load := l.seen[w] - 1
			l.hold[w].has = append(l.hold[w].has, holding{int32(p), load})
			l.hold[w].load += load
			if w != unassigned {
				l.parts[p].owners++
			}
		}
		l.clearTally(own)
	}
	l.spare = len(parts) * most
	for i := range l.hold {
		l.hold[i].weigh()
		if i != int(unassigned) {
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

// held returns a holder's load in a partition, and whether it holds any slot there.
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

// put replaces the spans of a partition by next, and merges adjacent spans of one holder.
func (l *line) put(p int32, next []span) {
	part := &l.parts[p]
	own := l.tally(p)
	before := len(own)
	for _, w := range own {
		l.hold[w].load -= l.seen[w] - 1
		l.seen[w] = 1 // has held a part of the partition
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

// note records a holder's new load in a partition.
func (l *line) note(p, w int32, load uint64, had, has bool) {
	h := &l.hold[w]
	h.load += load
	h.weigh()
	l.full.fix(w)
	l.empty.fix(w)
	if !had {
		h.has = append(h.has, holding{p, load})
		h.order(len(h.has) - 1)
		if w != unassigned {
			l.parts[p].owners++
			if len(h.has) > 1 {
				l.spare--
			}
		}
		return
	}
	i := 0 // free holdings are removed from the front, others from the back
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
	if w != unassigned {
		l.parts[p].owners--
		if len(h.has) > 0 {
			l.spare++
		}
	}
}

// mayEnter reports whether a worker may become a new owner of a partition: that needs a free place, and must leave one for each worker
// that has nothing at all.
func (l *line) mayEnter(p, w int32) bool {
	return l.parts[p].owners < l.most && (l.spare > 0 || len(l.hold[w].has) == 0)
}

// holdings returns a holder's holdings, smallest last. The next put changes the slice.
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

// order moves the changed holding i into place, if the holdings are sorted.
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

// headroom returns the load that a holder can take before it reaches a level.
func (l *line) headroom(w int32, level uint64) uint64 {
	h := &l.hold[w]
	if up := mulDiv(h.share, level, even); up > h.load {
		return up - h.load
	}
	return 0
}
