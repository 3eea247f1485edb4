package sim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// holding is a range that a range member holds, and how far it is in it.
type holding struct {
	of       *rangeMember
	part     *partition
	r        keyrange.Range
	worker   string
	lease    keyrange.Lease
	draining bool
	until    int64
	asked    time.Duration // when it was asked to be given back
	doubtful bool          // the coordinator knows it under another lease: nothing of it is committed until the next sync
	// read is how far the log was read for each slot of r: what lies below is done, or is in open.
	read    keyrange.Frontier
	epoch   int32   // the leader epoch of the log when it was last read
	open    []*work // by slot
	changed bool    // there is something to commit
	resets  bool    // the log was cut: the next commit may lower
	given   bool    // a RELEASE of it was sent, and no answer has come
}

// work is what was read of a key and is not done.
type work struct {
	key     *key
	queue   []int64  // never empty
	running *handler // of queue[0]
	// parked is the first offset that was read but not queued, as too much of the key waits; 0: none. What is parked is
	// read again when the queue has room.
	parked int64
}

// low is the first offset that is not done. What runs may have been cut off the log, and others have come below it.
func (w *work) low() int64 {
	if len(w.queue) > 1 {
		return min(w.queue[0], w.queue[1])
	}
	return w.queue[0]
}

// has tells whether the next record of a key is in the log still.
func (h *holding) has(w *work) bool {
	o := w.queue[0]
	return o >= h.part.start && o < h.part.end() && h.part.records[o].key == w.key
}

// drop takes records out of the queue, but not the one that runs.
func (w *work) drop(which func(int64) bool) {
	n := 0
	if w.running != nil {
		n = 1
	}
	w.queue = append(w.queue[:n], slices.DeleteFunc(w.queue[n:], which)...)
}

// room is how many records of a key are queued.
const room = 4

// push queues a record that was read, or parks it.
func (w *work) push(offset int64) bool {
	switch {
	case w.parked > 0:
		return false
	case len(w.queue) >= room:
		w.parked = offset
		return false
	}
	w.queue = append(w.queue, offset)
	return true
}

// unpark reads again what is parked, up to what was read, as far as there is room.
func (w *work) unpark(read int64) {
	if w.parked == 0 || len(w.queue) >= room {
		return
	}
	from, _ := slices.BinarySearch(w.key.offsets, w.parked)
	w.parked = 0
	for _, o := range w.key.offsets[from:] {
		if o >= read || !w.push(o) {
			return
		}
	}
}

// lookahead is how many records a holding reads ahead of what is done.
const lookahead = 12

// queued counts the records that were read and are not done.
func (h *holding) queued() int {
	n := 0
	for _, w := range h.open {
		n += len(w.queue)
	}
	return n
}

// limit is the offset up to which records are read.
func (h *holding) limit() int64 {
	end := h.part.end()
	if h.draining {
		end = min(end, h.until) // -1: none
	}
	return end
}

// fill reads records: those of its slots that are not below what was read before. All others are passed over, so that the
// range moves on where it has no records.
func (h *holding) fill() {
	if now := h.part.epoch(); now != h.epoch { // the broker says so to whoever fetches in an older epoch (KIP-320)
		h.truncated(h.part.forkedAt(h.epoch))
		h.epoch = now
	}
	low, _ := h.read.Low(h.r)
	offset := max(low.Offset, h.part.start)
	limit := h.limit()
	if offset >= limit {
		if low.Offset < h.part.start && !h.draining {
			h.raise(h.part.start)
		}
		return
	}
	for n := h.queued(); offset < limit && n < lookahead*max(1, len(h.open)/2); offset++ {
		k := h.part.records[offset].key
		if !h.r.Has(k.slot) || h.read.At(k.slot).Offset > offset {
			continue
		}
		if h.workOf(k).push(offset) {
			n++
		}
	}
	h.raise(offset)
}

func (h *holding) raise(to int64) {
	if h.read.Raise(h.r, h.part.position(to)) {
		h.changed = true
	}
}

func (h *holding) workOf(k *key) *work {
	at, ok := slices.BinarySearchFunc(h.open, k, func(w *work, k *key) int { return compareKeys(w.key, k) })
	if !ok {
		h.open = slices.Insert(h.open, at, &work{key: k})
	}
	return h.open[at]
}

func compareKeys(a, b *key) int {
	if a.slot != b.slot {
		return int(int64(a.slot) - int64(b.slot))
	}
	return int(a.offsets[0] - b.offsets[0])
}

// finished takes the end of a handler.
func (h *holding) finished(of *handler) bool {
	for i, w := range h.open {
		if w.running == of {
			w.running = nil
			w.queue = w.queue[1:]
			w.unpark(h.read.At(w.key.slot).Offset)
			if len(w.queue) == 0 {
				h.open = slices.Delete(h.open, i, i+1)
			}
			h.changed = true
			return true
		}
	}
	return false
}

// step is a part of a range and how far all of it is.
type step struct {
	r     keyrange.Range
	to    int64
	epoch int32 // the leader epoch in which it was read
}

// progress returns how far the range is, slot by slot, in at most so many steps; more are merged, to the lower offset.
func (h *holding) progress(steps int) []step {
	var out []step
	for r, pos := range h.read.In(h.r) {
		lo := uint64(r.Lo)
		for _, w := range h.open {
			slot := uint64(w.key.slot)
			if slot < lo || slot > uint64(r.Hi) {
				if n := len(out); n > 0 && out[n-1].r.Has(w.key.slot) && out[n-1].to > w.low() {
					out[n-1].to = w.low() // another key of the same slot
				}
				continue
			}
			if slot > lo {
				out = append(out, step{keyrange.Range{Lo: uint32(lo), Hi: uint32(slot - 1)}, pos.Offset, pos.LeaderEpoch})
			}
			out = append(out, step{keyrange.Range{Lo: uint32(slot), Hi: uint32(slot)}, min(w.low(), pos.Offset), pos.LeaderEpoch})
			lo = slot + 1
		}
		if lo <= uint64(r.Hi) {
			out = append(out, step{keyrange.Range{Lo: uint32(lo), Hi: r.Hi}, pos.Offset, pos.LeaderEpoch})
		}
	}
	return mergeSteps(out, max(steps, 1))
}

// mergeSteps makes equal neighbours one, and others where the least is lost until there are few enough.
func mergeSteps(s []step, limit int) []step {
	out := s[:0]
	for _, next := range s {
		if n := len(out); n > 0 && out[n-1].to == next.to {
			out[n-1].r.Hi = next.r.Hi
			out[n-1].epoch = min(out[n-1].epoch, next.epoch)
			continue
		}
		out = append(out, next)
	}
	for len(out) > limit {
		best, cost := 0, int64(-1)
		for i := 1; i < len(out); i++ {
			c := max(out[i].to, out[i-1].to) - min(out[i].to, out[i-1].to)
			if cost < 0 || c < cost {
				best, cost = i, c
			}
		}
		out[best-1].r.Hi = out[best].r.Hi
		out[best-1].to = min(out[best-1].to, out[best].to)
		out[best-1].epoch = min(out[best-1].epoch, out[best].epoch)
		out = slices.Delete(out, best, best+1)
	}
	return out
}

// busy returns the slots of which a handler runs in the process, be it one that was started before the range was lost and
// got again.
func (h *holding) busy() []uint32 {
	var slots []uint32
	for _, r := range h.of.handlers {
		if r.key.part == h.part && h.r.Has(r.key.slot) {
			slots = append(slots, r.key.slot)
		}
	}
	slices.Sort(slots)
	return slots
}

// quiet tells whether all that a drain asks for is done: nothing runs, and what is to be brought to an offset is.
func (h *holding) quiet() bool {
	if len(h.busy()) > 0 {
		return false
	}
	if h.draining && h.until >= 0 {
		limit := h.limit()
		for _, w := range h.open {
			if w.queue[0] < limit {
				return false
			}
		}
		low, _ := h.read.Low(h.r)
		return low.Offset >= limit
	}
	return true
}

// idleParts returns the longest parts of the range in which nothing runs.
func (h *holding) idleParts() []keyrange.Range {
	var parts []keyrange.Range
	lo := uint64(h.r.Lo)
	for _, busy := range h.busy() {
		if slot := uint64(busy); slot >= lo {
			if slot > lo {
				parts = append(parts, keyrange.Range{Lo: uint32(lo), Hi: uint32(slot - 1)})
			}
			lo = slot + 1
		}
	}
	if lo <= uint64(h.r.Hi) {
		parts = append(parts, keyrange.Range{Lo: uint32(lo), Hi: h.r.Hi})
	}
	return parts
}

// cutTo returns the part of the holding that lies in r, which shares nothing with it.
func (h *holding) cutTo(r keyrange.Range) *holding {
	part := *h
	part.r = h.r.Overlap(r)
	part.read = h.read.Clone()
	part.open = nil
	for _, w := range h.open {
		if part.r.Has(w.key.slot) {
			part.open = append(part.open, w)
		}
	}
	return &part
}

// without returns what is left of the holding when r is given back.
func (h *holding) without(r keyrange.Range) []*holding {
	var rest []*holding
	if r.Lo > h.r.Lo {
		rest = append(rest, h.cutTo(keyrange.Range{Lo: h.r.Lo, Hi: r.Lo - 1}))
	}
	if r.Hi < h.r.Hi {
		rest = append(rest, h.cutTo(keyrange.Range{Lo: r.Hi + 1, Hi: h.r.Hi}))
	}
	return rest
}

// forward moves a slot range of the holding to at least an offset: what is queued below it is somebody else's doing.
func (h *holding) forward(r keyrange.Range, to int64) {
	h.read.Raise(r, h.part.position(to))
	h.open = slices.DeleteFunc(h.open, func(w *work) bool {
		if !r.Has(w.key.slot) {
			return false
		}
		w.drop(func(o int64) bool { return o < to })
		if w.parked > 0 {
			w.parked = max(w.parked, to)
			w.unpark(h.read.At(w.key.slot).Offset)
		}
		return len(w.queue) == 0
	})
}

// truncated takes back what was read beyond the end of a log that was cut.
func (h *holding) truncated(to int64) {
	if !h.read.Lower(keyrange.Whole(), h.part.position(to)) {
		return
	}
	h.changed, h.resets = true, true
	h.open = slices.DeleteFunc(h.open, func(w *work) bool {
		// What runs runs on, and is waited for, although its record is gone.
		w.drop(func(o int64) bool { return o >= to })
		if w.parked >= to {
			w.parked = 0
		}
		return len(w.queue) == 0
	})
}

// begin is the holding of a range that is new to its member.
func begin(m *rangeMember, part *partition, a *image.AssignedRange, worker string) *holding {
	h := &holding{of: m, part: part, epoch: part.epoch(), r: a.Range, worker: worker, lease: a.Lease, draining: a.Draining, until: a.Until}
	for i, s := range a.Steps {
		hi := a.Range.Hi
		if i+1 < len(a.Steps) {
			hi = a.Steps[i+1].Lo - 1
		}
		at := part.validate(s.Position)
		h.resets = h.resets || at < s.Position.Offset
		h.read.Reset(keyrange.Range{Lo: s.Lo, Hi: hi}, part.position(at))
	}
	h.changed = h.resets
	return h
}
