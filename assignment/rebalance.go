package assignment

// Thresholds of a worker's level (load / share), as fractions of even. Between low and high nothing moves.
const (
	shedAbove  = even * 15 / 8  // from here a worker sheds all load beyond its share if another worker has none
	high       = even * 5 / 4   // above it a worker is overloaded
	low        = even * 5 / 8   // below it a worker is underloaded
	fillTarget = even * 15 / 16 // an underloaded worker is filled up to this
	minFill    = even * 7 / 8   // or only up to this, if more would come from workers that have just their share
	floor      = even * 13 / 16 // the lowest level to which such workers are drained
	maxAccept  = even * 9 / 8   // a worker takes free slots up to this unless they fit nowhere else, and keeps this when it sheds load
	shedTarget = even * 19 / 16 // an overloaded worker sheds load until it is down to this
)

// rebalance rebalances up to a fixed point. Each step depends only on the present holdings and narrows the gap between two workers, so
// the loop ends.
func (l *line) rebalance() {
	l.shedExcess()
	tidied := false
	for range 64 {
		moved := false
		if l.free() > 0 {
			l.serve()
			l.moved = 0
			l.place()
			moved = true
		}
		moved = l.fillUnderloaded() || moved
		moved = l.relieve() || moved
		if moved {
			continue
		}
		if tidied || !l.tidy(l.moved/16) {
			return
		}
		tidied = true
	}
}

// free returns the number of partitions with free slots.
func (l *line) free() int { return len(l.hold[unassigned].has) }

// underloaded reports whether a worker is so far below its share that it is worth taking load from others.
func (l *line) underloaded(w int32) bool { return l.hold[w].level < low }

// workers returns the number of holders. Holder 0 is unassigned; those from 1 on are workers.
func (l *line) workers() int32 { return int32(len(l.hold)) }
