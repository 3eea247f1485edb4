package assignment

// A window is a run of slots that one worker takes over: the end of a piece, whole pieces, and the beginning of another. Taking a
// window adds at most one piece.
type window struct {
	partition int32
	from, to  uint64 // slots [from, to)
	gain      uint64 // their load
	score     uint64 // higher is better; 0: not worth taking

	ends   int // pieces that disappear: taken whole, or merged with one of the taker's
	leaves int // owners that lose their last slot of the partition
}

// demand says which worker takes load, and how much.
type demand struct {
	to   int32
	up   uint64 // the level up to which it takes
	down uint64 // the level down to which others give
	any  bool   // accept a window however much it fragments
}

// hops is how many pieces a window may reach into on each side of where it begins.
const hops = 4

// findWindow replaces best by a better window of the partition, if there is one. The window takes from the worker from, or from any
// worker if from is unassigned.
func (l *line) findWindow(p, from int32, want demand, best *window) {
	spans := l.parts[p].spans
	own := l.tally(p)
	for i := range spans {
		h := spans[i].holder
		if h == want.to || h == unassigned || from != unassigned && h != from || l.above(h, want.down) == 0 {
			continue
		}
		for _, step := range []int{-1, 1} {
			if w := l.windowAt(p, i, step, want); w.score > best.score {
				*best = w
			}
		}
	}
	l.clearTally(own)
}

// windowAt returns the window that begins at one end of a piece, goes on through it, and then the other way.
func (l *line) windowAt(p int32, at, step int, want demand) window {
	s := &l.parts[p].spans[at]
	w := window{partition: p, from: s.from, to: s.from}
	if step < 0 {
		w.from, w.to = s.to, s.to
	}
	l.give = l.give[:0]
	l.reach(&w, at, step, want)
	l.reach(&w, at-step, -step, want)
	for _, h := range l.give {
		l.want[h] = 0
	}
	w.score = l.score(&w, want)
	return w
}

// reach extends a window into a piece and those beyond it.
func (l *line) reach(w *window, i, step int, want demand) {
	part := &l.parts[w.partition]
	need := l.headroom(want.to, want.up)
	for n := 0; n < hops && 0 <= i && i < len(part.spans) && w.gain < need; n, i = n+1, i+step {
		s := &part.spans[i]
		if s.holder == want.to {
			w.ends++
			return
		}
		load := min(l.above(s.holder, want.down), s.load, need-w.gain)
		if load == 0 {
			return
		}
		l.want[s.holder] += load
		l.give = append(l.give, s.holder)
		w.gain += load
		if l.want[s.holder] == l.seen[s.holder]-1 {
			w.leaves++
		}
		switch {
		case load == s.load:
			w.ends++
			w.from, w.to = min(w.from, s.from), max(w.to, s.to)
			continue
		case step > 0:
			w.to = part.cut(s, load)
		default:
			w.from = part.cut(s, s.load-load)
		}
		return
	}
}

// above returns a worker's load above a level, less the load already wanted from that worker.
func (l *line) above(w int32, level uint64) uint64 {
	keep := mulDiv(l.hold[w].share, level, even) + l.want[w]
	return l.hold[w].load - min(keep, l.hold[w].load)
}

// score returns the score of a window. A new partition-worker pair must gain a quarter of a share, and a new piece an eighth; for an
// underloaded worker a sixth is enough for both.
func (l *line) score(w *window, want demand) uint64 {
	share := l.hold[want.to].share
	pairs, pieces := 1-w.leaves, 1-w.ends
	if l.seen[want.to] > 0 {
		pairs--
	}
	if w.from == w.to || pairs > 0 && !l.mayEnter(w.partition, want.to) || len(l.parts[w.partition].spans)+pieces > maxPieces {
		return 0
	}
	least := uint64(0)
	if pairs > 0 {
		least += share / 4
	}
	if pieces > 0 {
		least += share / 8
	}
	if l.underloaded(want.to) {
		least = min(least, share/6)
	}
	if want.any {
		least = 0
	}
	if w.gain < max(least, share/64) {
		return 0
	}
	return w.gain + uint64(max(0, 4-pairs))*share/4 + uint64(max(0, 8-pieces))*share/8
}

// cut returns the slot below which the span has the given load.
func (p *linePartition) cut(s *span, load uint64) uint64 {
	return min(max(p.at(p.upTo(s.from)+load), s.from), s.to)
}

// take gives a worker a run of slots, and tells whether there are any.
func (l *line) take(w *window, to int32) bool {
	if w.from >= w.to {
		return false
	}
	part := &l.parts[w.partition]
	next := l.next[:0]
	add := func(from, end uint64, holder int32) {
		if from < end {
			next = append(next, span{from: from, to: end, holder: holder, load: part.of(from, end)})
		}
	}
	for _, s := range part.spans {
		add(s.from, min(s.to, w.from), s.holder)
		add(max(s.from, w.from), min(s.to, w.to), to)
		add(max(s.from, w.to), s.to, s.holder)
	}
	l.next = next
	l.moved += part.of(w.from, w.to)
	l.put(w.partition, next)
	return true
}
