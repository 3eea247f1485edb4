package wire

import "sync"

// bufSize is the size of the buffers of both directions, and so the most that one read or write system call moves. Measured throughput
// stops growing at 64 KiB.
const bufSize = 64 << 10

var bufs = sync.Pool{New: func() any { return new([bufSize]byte) }}

func takeBuf() []byte { return bufs.Get().(*[bufSize]byte)[:] }

// giveBuf returns a buffer to the pool; one that has grown beyond the pool's size is left to the collector.
func giveBuf(b []byte) {
	if cap(b) == bufSize {
		bufs.Put((*[bufSize]byte)(b[:bufSize]))
	}
}
