package assignment

import (
	"cmp"
	"slices"
)

// tidy merges small pieces into their neighbours, smallest first and within a budget of load, and reports whether it moved any. This
// reduces the number of pieces and of partition-worker pairs.
func (l *line) tidy(budget uint64) bool {
	type piece struct {
		partition int32
		span
	}
	var small []piece
	for p := range l.parts {
		for _, s := range l.parts[p].spans {
			if s.load <= budget {
				small = append(small, piece{int32(p), s})
			}
		}
	}
	slices.SortStableFunc(small, func(a, b piece) int { return cmp.Compare(a.load, b.load) })
	moved := false
	for _, s := range small {
		spans := l.parts[s.partition].spans
		i := slices.Index(spans, s.span)
		if i < 0 || s.load > budget || l.hold[s.holder].level < minFill+mulDiv(s.load, even, l.hold[s.holder].share) {
			continue
		}
		to := unassigned
		for _, beside := range []int{i - 1, i + 1} {
			if 0 <= beside && beside < len(spans) {
				if w := spans[beside].holder; l.headroom(w, maxAccept) >= s.load && (to == unassigned || l.hold[w].level < l.hold[to].level) {
					to = w
				}
			}
		}
		if to != unassigned && l.take(&window{partition: s.partition, from: s.from, to: s.to}, to) {
			budget -= s.load
			moved = true
		}
	}
	return moved
}
