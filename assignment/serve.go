package assignment

import "slices"

// serve gives each underloaded worker a free piece of the line, in the order of joining. If everything is free, this is the plain cut
// of the line: at most partitions + workers - 1 pairs.
func (l *line) serve() {
	free := make([]int32, 0, l.free())
	for _, h := range l.hold[unassigned].has {
		free = append(free, h.partition)
	}
	slices.Sort(free)
	// A piece may miss its size by spare if that saves cutting a partition. The next worker makes up the difference.
	spare := uint64(huge)
	for w := int32(1); w < l.workers(); w++ {
		if l.underloaded(w) {
			spare = min(spare, l.hold[w].share/64)
		}
	}
	var owed, over uint64 // the previous worker's shortfall and excess
	for w := int32(1); w < l.workers() && len(free) > 0; w++ {
		if !l.underloaded(w) {
			continue
		}
		share := l.hold[w].share
		target := share + min(owed, share/8) - min(over, share/8)
		// The worker's own partitions come first, so that it reads as few as possible.
		for _, h := range slices.Clone(l.hold[w].has) {
			l.takeFree(h.partition, w, target, spare)
		}
		for i, misses := 0, 0; i < len(free) && misses < 8; {
			done := l.takeFree(free[i], w, target, spare)
			if _, left := l.held(free[i], unassigned); !left && i == 0 {
				free = free[1:]
			} else {
				i, misses = i+1, misses+1
			}
			if done {
				break
			}
		}
		load := l.hold[w].load
		owed, over = target-min(target, load), load-min(target, load)
	}
}

// takeFree gives a worker free slots of a partition, and reports whether it has reached its target.
func (l *line) takeFree(p, w int32, target, spare uint64) bool {
	h := &l.hold[w]
	if h.load >= target {
		return true
	}
	need := target - h.load
	part := &l.parts[p]
	load, free := l.held(p, unassigned)
	_, present := l.held(p, w)
	if !free || !present && !l.mayEnter(p, w) {
		return false
	}
	switch {
	case load <= need+spare:
	case need <= spare && h.load > 0:
		return true // it would read one more partition for next to nothing
	case !present && part.owners == l.most-1 && load-need > l.totalHeadroom(l.owners(p), maxAccept):
		// This worker takes the last place, and the other owners have no headroom for the rest.
		if h.load > 0 && mulDiv(h.load+load, even, h.share) > maxAccept {
			return false
		}
	default:
		load = need
	}
	l.takeRuns(p, w, load, spare)
	return h.load+spare >= target
}

// takeRuns gives a worker free load of a partition, adjacent runs first. It takes up to spare more if that saves a cut.
func (l *line) takeRuns(p, w int32, load, spare uint64) {
	part := &l.parts[p]
	for load > 0 {
		at, after := -1, false
		for i, s := range part.spans {
			if s.holder != unassigned {
				continue
			}
			below := i > 0 && part.spans[i-1].holder == w
			above := i < len(part.spans)-1 && part.spans[i+1].holder == w
			if at < 0 || below || above {
				at, after = i, above && !below
			}
			if below || above {
				break
			}
		}
		if at < 0 {
			return
		}
		s := part.spans[at]
		run := window{partition: p, from: s.from, to: s.to}
		if s.load > load+spare && len(part.spans) < maxPieces {
			if after {
				run.from = part.cut(&s, s.load-load)
			} else {
				run.to = part.cut(&s, load)
			}
		}
		if !l.take(&run, w) {
			return
		}
		load -= min(load, part.of(run.from, run.to))
	}
}

// totalHeadroom returns the workers' combined headroom up to a level.
func (l *line) totalHeadroom(own []int32, level uint64) uint64 {
	var totalHeadroom uint64
	for _, w := range own {
		totalHeadroom += min(l.headroom(w, level), huge-totalHeadroom)
	}
	return totalHeadroom
}
