package assignment

import (
	"cmp"
	"slices"
)

// seat is a holding in a partition at its limit of owners. Its holder has other partitions too.
type seat struct {
	partition, holder int32
	level             uint64 // the holder's level
	load              uint64
}

// takeSeat gives a worker a whole seat, if that narrows the gap between the worker and the seat's holder.
func (l *line) takeSeat(to int32) bool {
	if l.seats == nil {
		l.seats = l.findSeats()
	}
	for i, tries := 0, 0; i < len(l.seats) && tries < maxAttempts; tries++ {
		s := l.seats[i]
		load, has := l.held(s.partition, s.holder)
		if !has || l.parts[s.partition].owners < l.most || len(l.hold[s.holder].has) < 2 {
			l.seats = slices.Delete(l.seats, i, i+1)
			continue
		}
		if _, present := l.held(s.partition, to); !present && l.narrowsGap(s.holder, to, load) {
			l.replace(s.partition, s.holder, to)
			return true
		}
		i++
	}
	return false
}

// narrowsGap reports whether moving load from one holder to the other narrows the gap between their levels.
func (l *line) narrowsGap(from, to int32, load uint64) bool {
	a, b := &l.hold[from], &l.hold[to]
	gave, got := mulDiv(a.load-load, even, a.share), mulDiv(b.load+load, even, b.share)
	return a.level > b.level && got < gave+(a.level-b.level)
}

// replace gives one worker all that another has of a partition.
func (l *line) replace(p, from, to int32) {
	next := l.next[:0]
	next = append(next, l.parts[p].spans...)
	for i := range next {
		if next[i].holder == from {
			next[i].holder = to
		}
	}
	l.next = next
	l.put(p, next)
}

// findSeats returns the seats, fullest holder first.
func (l *line) findSeats() []seat {
	seats := []seat{}
	for i := range l.parts {
		p := int32(i)
		if l.parts[p].owners < l.most {
			continue
		}
		own := l.tally(p)
		for _, w := range own {
			if w != unassigned && len(l.hold[w].has) > 1 {
				seats = append(seats, seat{p, w, l.hold[w].level, l.seen[w] - 1})
			}
		}
		l.clearTally(own)
	}
	slices.SortFunc(seats, func(a, b seat) int {
		return cmp.Or(cmp.Compare(b.level, a.level), cmp.Compare(b.load, a.load),
			cmp.Compare(a.partition, b.partition), cmp.Compare(a.holder, b.holder))
	})
	return seats
}
