package assignment

import "slices"

// patience is how many of the fullest workers a joiner asks in vain, and of how many partitions of each, before it gives up.
const (
	patience = 16
	breadth  = 8
)

// feed moves load from the fullest workers to hungry ones, and tells whether anything has moved.
func (l *line) feed() bool {
	moved := false
	for w := int32(1); w < l.workers(); w++ {
		if !l.hungry(w) {
			continue
		}
		if l.full == nil {
			l.full = newHeap(l.hold, true)
		}
		moved = l.feedOne(w) || moved
	}
	l.full, l.seats = nil, nil
	return moved
}

// feedOne fills a hungry worker in three steps: from the surplus of the fullest workers; from all owners of a partition, down to a
// common level; and by replacing an owner of a partition that is at its limit of owners.
func (l *line) feedOne(w int32) bool {
	h := &l.hold[w]
	moved := false
	for _, down := range []uint64{ample, even, floor} {
		if down == floor && h.level >= fed {
			break
		}
		var skipped []int32
		for h.level < filled && len(skipped) < patience {
			from, some := l.full.top()
			if !some || l.hold[from].level <= max(down, h.level) || down == ample && l.hold[from].level <= high {
				break
			}
			least := down
			if down == ample && !l.full.others(high) {
				least = even // nobody else is to be relieved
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
	for l.hungry(w) && l.takeSeat(w) {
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
	want := wish{to: to, up: even, down: down, any: down == ample || !l.shares(to)}
	if l.hold[from].level <= high && len(l.hold[to].has) <= breadth {
		for _, h := range l.hold[to].has {
			l.findWindow(h.partition, nobody, want, &best)
		}
	}
	if best.score == 0 {
		has := l.holdings(from)
		for k := 1; k <= len(has) && k <= breadth; k++ {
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
	l.findWindow(best, nobody, wish{to: w, up: even, down: even / 2}, &found)
	return found.score > 0 && l.take(&found, w)
}
