package cache

import (
	"encoding/binary"
	"hash/crc32"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// writeBomb appends a zstd batch of 32 KiB that holds 1 GiB, and does not say so beforehand.
func (r *rig) writeBomb() {
	r.write("bomb")
	last := &r.batches[len(r.batches)-1]
	b := slices.Concat(last.bytes[:headerBytes], []byte{0x28, 0xB5, 0x2F, 0xFD, 0x00, 0x48})
	for range 8 << 10 {
		b = append(b, 2, 0, 0x10, 'x') // a block that repeats a byte 128 KiB times
	}
	b[22] = 4
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], castagnoli))
	last.bytes = b
}

func TestAnOversizedBatchIsRefusedOnce(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.cache.maxBatch = 32 << 20
		r.produce(1, 0)
		r.writeBomb()
		r.produce(1, 0)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		offsets, last := r.drain(0, 0)
		runtime.ReadMemStats(&after)
		require.Less(r.t, after.TotalAlloc-before.TotalAlloc, uint64(48<<20), "large buffers are not on the heap")
		require.Equal(r.t, []any{[]int64{0}, codeCorruptMessage}, []any{offsets, last.Code})
		require.Equal(r.t, []Refusal{{r.view.Bucket(0).Log, 1, "its uncompressed records exceed the limit of 32 MiB"}}, r.cache.Refusals())
		require.Less(r.t, r.cache.Stats().Held, int64(split.ScratchBytes), "the buffer is given back")

		r.cache.large <- struct{}{} // a second attempt would wait for ever
		for _, pause := range []time.Duration{0, refusedFor, 2 * idleAfter} {
			time.Sleep(pause)
			r.view.Factor++
			require.Equal(r.t, codeCorruptMessage, r.fetch(1, 1).Code)
		}
		require.Equal(r.t, 1, r.lines.Len())

		r.trim(2)
		time.Sleep(MaxStale)
		require.Zero(r.t, r.fetch(0, 2).Code)
		require.Empty(r.t, r.cache.Refusals())
	})
}

// TestALargeBufferTakesThePlaceOfSegments: memory for both stays within the limit.
func TestALargeBufferTakesThePlaceOfSegments(t *testing.T) {
	const limit = 4 << 20
	run(t, limit, func(r *rig) {
		r.valueBytes = 100_000
		r.produce(30, 0)
		r.request(Request{Parts: []Part{r.part(0, 0)}, Reader: 1}, maxWait) // the segments are kept for this reader
		r.drain(0, 0)
		require.Greater(r.t, r.cache.Stats().Held, int64(limit/2))
		b := largeBuffer{cache: r.cache}
		require.Equal(r.t, limit*3/4, cap(b.borrow(limit*3/4)))
		require.LessOrEqual(r.t, r.cache.Stats().Held, int64(limit))
		b.release()
		offsets, _ := r.drain(0, 0)
		require.Equal(r.t, span(0, 30), offsets)
	})
}
