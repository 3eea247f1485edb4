package kind

import (
	"fmt"
	"time"
)

// Deadline is a timer as plain data: an instant on the leader's clock, and an action. Postponing it leaves its heap position unchanged
// until it reaches the front, so a heartbeat costs one store.
type Deadline struct {
	heapAt time.Duration // its key in the heap; never later than dueAt
	dueAt  time.Duration // when it takes effect
	seq    uint64        // breaks ties in the order of arming
	pos    int           // index in the heap plus one; 0: not armed; overdue: expired, but not yet fired

	Group  *Group // the deadline waits while this group is busy; nil: none
	Action func() // runs when the deadline expires
}

// Due returns the instant for which the deadline was last armed.
func (d *Deadline) Due() time.Duration { return d.dueAt }

// Armed reports whether the deadline has yet to take effect.
func (d *Deadline) Armed() bool { return d.pos != 0 }

// Overdue reports whether the deadline has expired, and was neither fired, renewed nor disarmed since.
func (d *Deadline) Overdue() bool { return d.pos == overdue }

// Fire runs the action if the deadline is still overdue.
func (d *Deadline) Fire() {
	if d.pos == overdue {
		d.pos = 0
		d.Action()
	}
}

// TakeOverdue removes the expired deadlines from the heap and returns them, earliest first.
func (h *Deadlines) TakeOverdue(now time.Duration) []*Deadline {
	var due []*Deadline
	for d := h.expired(now); d != nil; d = h.expired(now) {
		d.pos = overdue
		due = append(due, d)
	}
	return due
}

// Len counts the deadlines in the heap.
func (h *Deadlines) Len() int { return len(h.heap) }

// overdue is the pos of a deadline that has expired and can still be cancelled.
const overdue = -1

// Deadlines is a binary heap, ordered by heapAt and then by seq.
type Deadlines struct {
	heap []*Deadline
	seq  uint64
}

func (d *Deadline) before(o *Deadline) bool {
	return d.heapAt < o.heapAt || d.heapAt == o.heapAt && d.seq < o.seq
}

func (h *Deadlines) less(i, j int) bool { return h.heap[i].before(h.heap[j]) }

func (h *Deadlines) swap(i, j int) {
	h.heap[i], h.heap[j] = h.heap[j], h.heap[i]
	h.heap[i].pos, h.heap[j].pos = i+1, j+1
}

func (h *Deadlines) up(i int) {
	for i > 0 {
		parent := (i - 1) / 2
		if !h.less(i, parent) {
			return
		}
		h.swap(i, parent)
		i = parent
	}
}

// down is on the path of each heartbeat, and so moves the deadline once instead of swapping it at each level.
func (h *Deadlines) down(i int) {
	heap, d := h.heap, h.heap[i]
	for child := 2*i + 1; child < len(heap); child = 2*i + 1 {
		first := heap[child]
		if right := child + 1; right < len(heap) && heap[right].before(first) {
			child, first = right, heap[right]
		}
		if !first.before(d) {
			break
		}
		heap[i], first.pos = first, i+1
		i = child
	}
	heap[i], d.pos = d, i+1
}

// Arm sets when d takes effect, whether it was armed or not.
func (h *Deadlines) Arm(d *Deadline, due time.Duration) {
	d.dueAt = due
	switch {
	case d.pos <= 0:
		h.seq++
		d.heapAt, d.seq = due, h.seq
		h.heap = append(h.heap, d)
		d.pos = len(h.heap)
		h.up(d.pos - 1)
	case due < d.heapAt:
		d.heapAt = due
		h.up(d.pos - 1)
	}
}

// Disarm cancels d.
func (h *Deadlines) Disarm(d *Deadline) {
	if d.pos <= 0 {
		d.pos = 0
		return
	}
	i, last := d.pos-1, len(h.heap)-1
	if i != last {
		h.swap(i, last)
	}
	h.heap[last] = nil
	h.heap = h.heap[:last]
	d.pos = 0
	if i != last {
		h.down(i)
		h.up(i)
	}
}

// Next returns the earliest deadline with its heap position brought up to date, or nil.
func (h *Deadlines) Next() *Deadline {
	for len(h.heap) > 0 {
		d := h.heap[0]
		if d.dueAt == d.heapAt {
			return d
		}
		d.heapAt = d.dueAt
		h.down(0)
	}
	return nil
}

// expired removes and returns the earliest expired deadline, or nil.
func (h *Deadlines) expired(now time.Duration) *Deadline {
	d := h.Next()
	if d == nil || d.dueAt > now {
		return nil
	}
	h.Disarm(d)
	return d
}

// Reset disarms all deadlines.
func (h *Deadlines) Reset() {
	for i, d := range h.heap {
		d.pos = 0
		h.heap[i] = nil
	}
	h.heap = h.heap[:0]
}

// Check verifies the order of the heap.
func (h *Deadlines) Check() error {
	for i, d := range h.heap {
		if d.pos != i+1 || d.dueAt < d.heapAt || i > 0 && h.less(i, (i-1)/2) {
			return fmt.Errorf("invariant I12 (deadline heap): the deadline at index %d violates the heap order", i)
		}
	}
	return nil
}
