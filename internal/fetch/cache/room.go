package cache

import (
	"sync"
)

// room is the memory for records. It lies outside the heap: the collector lets a heap grow to twice of what lives in it, and
// these bytes are most of what a daemon that serves views has.
type room struct {
	limit int64

	mu   sync.Mutex
	used int64            // given out, and free
	free map[int][][]byte // by size
}

// grain is what sizes are rounded up to, so that a region that was given back fits again.
const grain = 16 << 10

func newRoom(limit int64) *room { return &room{limit: limit, free: make(map[int][][]byte)} }

// take returns n bytes, and asks evict to make room as long as that has any to make. What is asked for is given in the end:
// the limit is exceeded rather than a reader refused.
func (r *room) take(n int, evict func() bool) []byte {
	size := (n + grain - 1) / grain * grain
	for {
		r.mu.Lock()
		if b := r.again(size); b != nil {
			r.mu.Unlock()
			return b[:n]
		}
		if r.used+int64(size) > r.limit && r.shrink() {
			r.mu.Unlock()
			continue
		}
		if r.used+int64(size) <= r.limit {
			r.used += int64(size)
			r.mu.Unlock()
			return mapMemory(size)[:n]
		}
		r.mu.Unlock()
		if !evict() {
			r.mu.Lock()
			r.used += int64(size)
			r.mu.Unlock()
			return mapMemory(size)[:n]
		}
	}
}

// again returns a free region that is large enough, and not much larger; nil if there is none.
func (r *room) again(size int) []byte {
	for most := size + size/8; size <= most; size += grain {
		if list := r.free[size]; len(list) > 0 {
			r.free[size] = list[:len(list)-1]
			return list[len(list)-1]
		}
	}
	return nil
}

// shrink gives one free region back to the system; false if there is none.
func (r *room) shrink() bool {
	for size, list := range r.free {
		if len(list) > 0 {
			unmapMemory(list[len(list)-1])
			r.free[size] = list[:len(list)-1]
			r.used -= int64(size)
			return true
		}
	}
	return false
}

// give takes back what take has returned; nobody reads it any more.
func (r *room) give(b []byte) {
	if b == nil {
		return
	}
	b = b[:cap(b)]
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.used > r.limit {
		r.used -= int64(len(b))
		unmapMemory(b)
		return
	}
	r.free[len(b)] = append(r.free[len(b)], b)
}

// held returns how many bytes are taken from the system.
func (r *room) held() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.used
}

// release gives everything that is free back to the system.
func (r *room) release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.shrink() {
	}
}
