package wire

import "github.com/coordinatord/coordinatord/internal/memory"

// entry is one slot of a connection's response queue. The response comes from req, body, parts or leased, whichever is set, or else
// from the broker.
type entry struct {
	Slot
	req    *Request
	body   []byte
	parts  *Parts
	leased *memory.Outgoing
	held   int32 // bytes that stay in memory until the response is written
	large  share // of MaxLargeBytes
}

// local reports whether Local answers the entry's request. Other entries with a req have their response from the start.
func (e *entry) local() bool { return e.req != nil && e.req.Msg != nil }

// done releases the memory of an encoded response.
func (e *entry) done() {
	if e.leased != nil {
		e.leased.Close()
	}
	if e.parts != nil && e.parts.Done != nil {
		e.parts.Done()
	}
}

// fifo is a ring of entries that grows to a bound. Its user holds the connection's lock.
type fifo struct {
	ring []entry
	head int
	n    int
}

func (f *fifo) push(e entry) {
	if f.n == len(f.ring) {
		ring := make([]entry, max(8, 2*len(f.ring)))
		for i := range f.n {
			ring[i] = f.ring[(f.head+i)%len(f.ring)]
		}
		f.ring, f.head = ring, 0
	}
	f.ring[(f.head+f.n)%len(f.ring)] = e
	f.n++
}

func (f *fifo) first() *entry { return &f.ring[f.head] }

// pop drops the first entry and its references. It frees an empty ring that a burst has made large.
func (f *fifo) pop() {
	f.ring[f.head] = entry{}
	f.head = (f.head + 1) % len(f.ring)
	f.n--
	if f.n == 0 && len(f.ring) > 32 {
		f.ring, f.head = nil, 0
	}
}

// awaited reports whether the response has yet to arrive through reply. The caller holds the connection's lock.
func (e *entry) awaited() bool { return e.req != nil && !e.req.slot.done }
