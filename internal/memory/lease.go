package memory

import (
	"cmp"
	"context"
	"slices"
	"time"
)

type state uint8

const (
	active    state = iota
	waiting         // for more bytes
	stalled         // it has outlasted its patience, and its bytes are in use
	unspilled       // it has outlasted its patience, and its spill has failed
)

// Lease is the part of a budget that one response holds. It has one user at a time, and can be used again after [Lease.Release].
type Lease struct {
	budget *Budget

	size    int64
	state   state
	ticket  uint64 // its turn, which it keeps while it grows; 0: none
	urgent  bool
	wanted  int64
	granted chan struct{}
	timer   *time.Timer // runs expire; nil while the lease is empty
	due     time.Time   // of the timer
	spill   func()      // moves the bytes to a file and shrinks the lease; nil: they are in use
}

// Lease returns an empty lease.
func (b *Budget) Lease() *Lease { return &Lease{budget: b} }

// afterUrgent puts a ticket behind those of all urgent leases.
const afterUrgent = 1 << 63

// SetUrgent says whether an empty lease will take its turn before all that are not urgent.
func (l *Lease) SetUrgent(urgent bool) { l.urgent = urgent }

// Size returns the bytes that the lease holds.
func (l *Lease) Size() int {
	l.budget.mu.Lock()
	defer l.budget.mu.Unlock()
	return int(l.size)
}

// TryHold is [Lease.Hold] if that would not wait. It reports whether the lease suffices.
func (l *Lease) TryHold(size int) bool {
	if size <= Small {
		return true
	}
	l.budget.mu.Lock()
	defer l.budget.mu.Unlock()
	return l.try(int64(size))
}

func (l *Lease) try(size int64) bool {
	b := l.budget
	if size <= max(l.size, Small) {
		return true
	}
	if l.ticket == 0 {
		b.tickets++
		l.ticket = b.tickets
		if !l.urgent {
			l.ticket += afterUrgent
		}
	}
	if len(b.queue) > 0 && b.queue[0].ticket < l.ticket || !b.fits(l, size) {
		return false
	}
	l.grant(size)
	return true
}

// Hold waits for its turn, and grows the lease to size bytes, unless that is [Small]. It fails only if ctx ends.
func (l *Lease) Hold(ctx context.Context, size int) error {
	b := l.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if l.try(int64(size)) {
		return nil
	}
	l.set(l.size, waiting)
	l.wanted, l.granted = int64(size), make(chan struct{})
	at, _ := slices.BinarySearchFunc(b.queue, l, func(x, y *Lease) int { return cmp.Compare(x.ticket, y.ticket) })
	b.queue = slices.Insert(b.queue, at, l)
	b.admit()

	began := time.Now()
	b.mu.Unlock()
	select {
	case <-l.granted:
	case <-ctx.Done():
	}
	b.mu.Lock()
	b.waited += time.Since(began)
	if l.state != waiting {
		return nil
	}
	b.queue = slices.DeleteFunc(b.queue, func(other *Lease) bool { return other == l })
	l.set(l.size, active)
	l.restartTimer()
	b.admit()
	return ctx.Err()
}

// Release returns all bytes to the budget.
func (l *Lease) Release() { l.shrink(0) }

func (l *Lease) shrink(size int) {
	l.budget.mu.Lock()
	defer l.budget.mu.Unlock()
	l.set(min(l.size, int64(size)), l.state)
	if l.size == 0 {
		l.ticket, l.spill = 0, nil
		l.restartTimer()
	}
	l.budget.admit()
}

// spillBy sets the function that spills the lease from now on; nil: none.
func (l *Lease) spillBy(spill func()) {
	l.budget.mu.Lock()
	defer l.budget.mu.Unlock()
	l.spill = spill
	l.grant(l.size)
}

// expire makes a lease give way if others wait.
func (l *Lease) expire() {
	b := l.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if !l.overdue() {
		return
	}
	if len(b.queue) == 0 {
		l.restartTimer()
		return
	}
	next := stalled
	if spill := l.spill; spill != nil {
		size := l.size
		b.mu.Unlock()
		spill()
		b.mu.Lock()
		if l.size == size {
			next = unspilled
		}
	}
	if l.overdue() {
		l.set(l.size, next)
		b.admit()
	}
}

// The callers of the following methods hold the budget's lock.

func (l *Lease) overdue() bool { return l.activeBytes() > 0 && !time.Now().Before(l.due) }

func (l *Lease) activeBytes() int64 { return l.bytesIf(active) }

func (l *Lease) bytesIf(s state) int64 {
	if l.state != s {
		return 0
	}
	return l.size
}

func (l *Lease) set(size int64, s state) {
	l.budget.leased += size - l.size
	l.budget.active -= l.activeBytes()
	l.budget.unspilled -= l.bytesIf(unspilled)
	l.size, l.state = size, s
	l.budget.unspilled += l.bytesIf(unspilled)
	l.budget.active += l.activeBytes()
}

func (l *Lease) grant(size int64) {
	l.set(size, active)
	l.restartTimer()
}

// restartTimer gives the lease its full patience. An empty one has no timer.
func (l *Lease) restartTimer() {
	if l.timer != nil {
		l.timer.Stop()
		l.timer = nil
	}
	if l.size > 0 {
		l.due = time.Now().Add(patience)
		l.timer = time.AfterFunc(patience, l.expire)
	}
}
