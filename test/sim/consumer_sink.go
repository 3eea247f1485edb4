package sim

// A sink writes rows and their offset to a store of its own, in one step, and seeks to that offset whenever it is assigned a number. The
// write is conditional, so a former owner cannot write a row again. On Kafka both kinds below write each record exactly once.
//
// The store knows numbers only. It has no offset for a new lane, and an outdated one for a partition that was split.

// Sink says whether the consumers of the judged group are sinks, and of which kind.
type Sink uint8

// The kinds.
const (
	NoSink Sink = iota
	// SinkBuffers writes now and then. It commits its position, which is ahead of the store, and drops its buffer at a revocation.
	SinkBuffers
	// SinkExact writes each record at once. Its commits follow the store.
	SinkExact
)

// storeKey is what a sink stores an offset for.
type storeKey struct {
	topic  *topic
	number int32
}

func (m *consumer) isSink() bool { return m.w.ep.Setting.Lanes.Sink != NoSink && m.judged() }

// storedOffset returns the offset in the store. The sink has been set up with offset 0 for all real partitions.
func (h *numbered) storedOffset() (offset int64, ok bool) {
	offset, ok = h.of.w.lanes.store[storeKey{h.topic, h.number}]
	return offset, ok || !h.means.isLane()
}

// openSink empties the buffer, and seeks to the stored offset if there is one.
func (h *numbered) openSink() {
	if offset, ok := h.storedOffset(); ok {
		h.of.w.lanes.soughtStored(h, offset)
		h.moveTo(offset)
	}
	h.buffer, h.bufferFrom = nil, h.next
}

// collect takes a record that the sink has handled.
func (h *numbered) collect(offset int64) {
	h.buffer = append(h.buffer, offset)
	if m := h.of; m.w.ep.Setting.Lanes.Sink == SinkExact || m.dice.chance(100) {
		h.flush()
	}
}

// flushIdle writes the buffers of a sink that waits for records, or some of them.
func (m *consumer) flushIdle() {
	for _, h := range m.held {
		if len(h.buffer) > 0 && m.idle() && !h.revoked && (m.w.silent || m.dice.chance(300)) {
			h.flush()
		}
	}
}

func (h *numbered) flush() {
	l := h.of.w.lanes
	if offset, ok := h.storedOffset(); ok && offset != h.bufferFrom { // another process has written meanwhile
		h.openSink()
		return
	}
	for _, offset := range h.buffer {
		l.checkWritten(h, offset)
	}
	h.bufferFrom, h.buffer = h.buffer[len(h.buffer)-1]+1, nil
	l.store[storeKey{h.topic, h.number}] = h.bufferFrom
}
