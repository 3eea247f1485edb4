package assignment

import "slices"

// maxAttempts bounds the failed attempts to take load from a worker or partition;
// maxPartitionsTried bounds the partitions tried per worker.
const (
	maxAttempts        = 16
	maxPartitionsTried = 8
)

// fillUnderloaded moves load from the fullest workers to underloaded ones, and reports whether any has moved.
func (l *line) fillUnderloaded() bool {
	moved := false
	for w := int32(1); w < l.workers(); w++ {
		if !l.underloaded(w) {
			continue
		}
		if l.full == nil {
			l.full = newHeap(l.hold, true)
		}
		moved = l.fillOne(w) || moved
	}
	l.full, l.seats = nil, nil
	return moved
}

// fillOne fills an underloaded worker in three steps: from the surplus of the fullest workers; from all owners of a partition, down to
// a common level; and by replacing an owner of a partition that is at its limit of owners.
func (l *line) fillOne(w int32) bool {
	h := &l.hold[w]
	moved := false
	for _, down := range []uint64{maxAccept, even, floor} {
		if down == floor && h.level >= minFill {
			break
		}
		var skipped []int32
		for h.level < fillTarget && len(skipped) < maxAttempts {
			from, some := l.full.top()
			if !some || l.hold[from].level <= max(down, h.level) || down == maxAccept && l.hold[from].level <= high {
				break
			}
			least := down
			if down == maxAccept && !l.full.others(high) {
				least = even // no other worker is overloaded
			}
			if from != w && l.takeFrom(from, w, least) {
				moved = true
			} else {
				skipped = append(skipped, l.full.drop())
			}
		}
		for _, s := range skipped {
			l.full.push(s)
		}
	}
	for l.underloaded(w) && l.takeSeat(w) {
		moved = true
	}
	if h.load == 0 {
		moved = l.squeeze(w) || moved
	}
	return moved
}

// takeFrom moves load from a worker and its neighbours to another worker, preferably in a partition that the taker reads already.
func (l *line) takeFrom(from, to int32, down uint64) bool {
	var best window
	want := demand{to: to, up: even, down: down, any: down == maxAccept || !l.shares(to)}
	if l.hold[from].level <= high && len(l.hold[to].has) <= maxPartitionsTried {
		for _, h := range l.hold[to].has {
			l.findWindow(h.partition, unassigned, want, &best)
		}
	}
	if best.score == 0 {
		has := l.holdings(from)
		for k := 1; k <= len(has) && k <= maxPartitionsTried; k++ {
			l.findWindow(has[len(has)-k].partition, from, want, &best)
		}
	}
	return best.score > 0 && l.take(&best, to)
}

// shares tells whether a worker shares a partition with others.
func (l *line) shares(w int32) bool {
	return slices.ContainsFunc(l.hold[w].has, func(h holding) bool { return l.parts[h.partition].owners > 1 })
}

// squeeze gives an empty worker a piece of the partition with the most load per owner, at the cost of any owner.
func (l *line) squeeze(w int32) bool {
	best := int32(0)
	for p := range l.parts {
		if a, b := &l.parts[p], &l.parts[best]; a.total/uint64(a.owners+1) > b.total/uint64(b.owners+1) {
			best = int32(p)
		}
	}
	var found window
	l.findWindow(best, unassigned, demand{to: w, up: even, down: even / 2}, &found)
	return found.score > 0 && l.take(&found, w)
}
