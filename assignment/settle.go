package assignment

// The levels of a worker, as parts of even. Between low and high nothing moves.
const (
	rich   = even * 15 / 8
	high   = even * 5 / 4
	low    = even * 5 / 8
	filled = even * 15 / 16 // a joiner takes no more from here on,
	fed    = even * 7 / 8   // and is content with this if more would be at the cost of those who have but their share
	floor  = even * 13 / 16 // which then go down to this at most
	ample  = even * 9 / 8   // a worker takes what is free up to this if it can be helped, and keeps this when it is relieved
	eased  = even * 19 / 16 // a worker that is relieved is content with this
)

// settle rebalances up to a fixed point. Each step depends only on the present holdings and narrows the gap between two workers, so
// the loop ends.
func (l *line) settle() {
	l.yield()
	tidied := false
	for range 64 {
		moved := false
		if l.free() > 0 {
			l.serve()
			l.moved = 0
			l.place()
			moved = true
		}
		moved = l.feed() || moved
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
func (l *line) free() int { return len(l.hold[nobody].has) }

// hungry tells whether a worker lacks so much of its share that it is worth taking from others.
func (l *line) hungry(w int32) bool { return l.hold[w].level < low }

// workers returns the number of workers and nobody: those from 1 on are workers.
func (l *line) workers() int32 { return int32(len(l.hold)) }
