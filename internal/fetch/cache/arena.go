package cache

import (
	"bytes"
	"os"
	"sync"
)

// arenaBlock is small, because a segment at the end of a log often has one record.
const arenaBlock = 256

// arena is the memory for records, and the account of all memory that the cache takes. It lies outside the heap: the garbage collector
// lets a heap grow to twice its live size, and these bytes are most of a daemon that serves views.
type arena struct {
	limit int64

	mu       sync.Mutex
	reserved int64  // bytes; above limit only if nothing could be evicted
	memory   []byte // mapped on demand
	blocks   blocks
	peak     int  // most blocks in use since the last trim
	idle     bool // memory is unmapped with the last block
}

// region is bytes in the arena.
type region struct {
	pieces  [][]byte
	extents []extent // nil: the arena was full, and the one piece is on the heap
	size    int
}

func newArena(limit int64) *arena {
	return &arena{limit: limit, blocks: blocks{limit: int(limit / arenaBlock)}}
}

// regionBytes returns the reservation for a region of a size.
func regionBytes(size int) int64 { return int64(blocksFor(size, arenaBlock)) * arenaBlock }

// tryReserve reserves n bytes if that keeps the limit.
func (a *arena) tryReserve(n int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.reserved+n > a.limit {
		return false
	}
	a.reserved += n
	return true
}

// adjust changes the reserved bytes regardless of the limit.
func (a *arena) adjust(n int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reserved += n
}

// held returns the reserved bytes.
func (a *arena) held() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.reserved
}

// store copies size bytes, at least one, into a region for which [regionBytes] are reserved.
func (a *arena) store(from [][]byte, size int) *region {
	r := a.allocate(size)
	if r.extents == nil {
		r.pieces = [][]byte{bytes.Join(from, nil)}
		return r
	}
	var source []byte
	for _, to := range r.pieces {
		for len(to) > 0 {
			if len(source) == 0 {
				source, from = from[0], from[1:]
			}
			n := copy(to, source)
			to, source = to[n:], source[n:]
		}
	}
	return r
}

func (a *arena) allocate(size int) *region {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := &region{extents: a.blocks.take(blocksFor(size, arenaBlock)), size: size}
	if r.extents == nil {
		return r
	}
	if a.memory == nil {
		a.memory = mapMemory(a.blocks.limit * arenaBlock)
	}
	a.peak, a.idle, r.pieces = max(a.peak, a.blocks.inUse), false, make([][]byte, len(r.extents))
	for i, e := range r.extents {
		start, n := e.first*arenaBlock, min(e.count*arenaBlock, size)
		r.pieces[i], size = a.memory[start:start+n:start+n], size-n
	}
	return r
}

// free ends a region, which may be nil, and its reservation.
func (a *arena) free(r *region) {
	if r == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.blocks.give(r.extents)
	a.reserved -= regionBytes(r.size)
	r.pieces = nil
	a.unmapIfIdle()
}

// appendRange appends the bytes from start up to end, in pieces.
func (r *region) appendRange(pieces [][]byte, start, end int) [][]byte {
	for _, p := range r.pieces {
		if n := min(end, len(p)); start < n {
			pieces = append(pieces, p[start:n:n])
		}
		if start, end = max(start-len(p), 0), end-len(p); end <= 0 {
			break
		}
	}
	return pieces
}

// trim returns free pages to the system, if there are enough to matter.
func (a *arena) trim() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.memory == nil || a.peak-a.blocks.inUse < a.blocks.limit/8 {
		return
	}
	a.peak = a.blocks.inUse
	page := os.Getpagesize()
	for e := range a.blocks.emptyWords() {
		if start, end := blocksFor(e.first*arenaBlock, page)*page, (e.first+e.count)*arenaBlock/page*page; start < end {
			discardPages(a.memory[start:end])
		}
	}
}

// release returns all memory to the system, as soon as no response uses it.
func (a *arena) release() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.idle = true
	a.unmapIfIdle()
}

func (a *arena) unmapIfIdle() {
	if a.idle && a.memory != nil && a.blocks.inUse == 0 {
		unmapMemory(a.memory)
		a.memory, a.peak = nil, 0
	}
}
