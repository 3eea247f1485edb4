package assignment

// relieve moves load away from workers far above their share, and tells whether anything has moved.
func (l *line) relieve() bool {
	moved := false
	for w := int32(1); w < l.workers(); w++ {
		if l.hold[w].level <= high {
			continue
		}
		if l.empty == nil {
			l.empty = newHeap(l.hold, false)
		}
		for l.hold[w].level > shedTarget && l.relieveOne(w) {
			moved = true
		}
	}
	l.empty = nil
	return moved
}

// relieveOne moves a part of a worker's smallest holdings to the partition's emptiest owner, or else to the emptiest worker.
func (l *line) relieveOne(from int32) bool {
	has := l.holdings(from)
	for i := 1; i <= len(has) && i <= maxAttempts; i++ {
		p := has[len(has)-i].partition
		to := from
		for _, w := range l.owners(p) {
			if l.hold[w].level < l.hold[to].level {
				to = w
			}
		}
		var best window
		if to != from {
			l.findWindow(p, from, demand{to: to, up: maxAccept, down: maxAccept, any: true}, &best)
		}
		if best.score == 0 {
			if w, some := l.newcomer(p); some {
				to = w
				l.findWindow(p, from, demand{to: to, up: even, down: maxAccept, any: true}, &best)
			}
		}
		if best.score > 0 && l.take(&best, to) {
			return true
		}
	}
	return false
}
