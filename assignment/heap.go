package assignment

// heap orders the workers of a line by level, fullest or emptiest first.
type heap struct {
	hold  []holder
	full  bool    // the fullest on top
	order []int32 // the holders, in heap order
	pos   []int32 // where a holder is in order
}

func newHeap(hold []holder, full bool) *heap {
	h := &heap{hold: hold, full: full, order: make([]int32, len(hold)-1), pos: make([]int32, len(hold))}
	for i := range h.order {
		h.order[i], h.pos[i+1] = int32(i+1), int32(i)
	}
	for i := len(h.order)/2 - 1; i >= 0; i-- {
		h.down(i)
	}
	return h
}

// top returns the first holder, and false if none is left.
func (h *heap) top() (int32, bool) {
	if len(h.order) == 0 {
		return 0, false
	}
	return h.order[0], true
}

// others reports whether any holder but the first is above a level.
func (h *heap) others(level uint64) bool {
	for i := 1; i < min(3, len(h.order)); i++ {
		if h.hold[h.order[i]].level > level {
			return true
		}
	}
	return false
}

// fix restores the heap order after a holder's level has changed. The holder need not be in the heap.
func (h *heap) fix(w int32) {
	if h == nil || h.pos[w] < 0 {
		return
	}
	h.up(int(h.pos[w]))
	h.down(int(h.pos[w]))
}

// add changes the load of a holder.
func (h *heap) add(w int32, load int) {
	h.hold[w].load += uint64(load)
	h.hold[w].weigh()
	h.fix(w)
}

// drop takes the first holder out.
func (h *heap) drop() int32 {
	w := h.order[0]
	last := len(h.order) - 1
	h.swap(0, last)
	h.order = h.order[:last]
	h.pos[w] = -1
	h.down(0)
	return w
}

// push puts a holder back that was dropped.
func (h *heap) push(w int32) {
	h.pos[w] = int32(len(h.order))
	h.order = append(h.order, w)
	h.up(len(h.order) - 1)
}

func (h *heap) before(a, b int32) bool {
	x, y := h.hold[a].level, h.hold[b].level
	if x != y {
		return (x > y) == h.full
	}
	return a < b
}

func (h *heap) swap(i, j int) {
	h.order[i], h.order[j] = h.order[j], h.order[i]
	h.pos[h.order[i]], h.pos[h.order[j]] = int32(i), int32(j)
}

func (h *heap) up(i int) {
	for i > 0 && h.before(h.order[i], h.order[(i-1)/2]) {
		h.swap(i, (i-1)/2)
		i = (i - 1) / 2
	}
}

func (h *heap) down(i int) {
	for {
		first := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(h.order); child++ {
			if h.before(h.order[child], h.order[first]) {
				first = child
			}
		}
		if first == i {
			return
		}
		h.swap(i, first)
		i = first
	}
}
