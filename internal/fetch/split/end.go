package split

import (
	"encoding/binary"
	"hash/crc32"
)

// EndAt removes the offsets from end on, in place. If there are any, the result takes a reader to end, which must be positive. The batches
// must be uncompressed, and of this package's making.
func EndAt(batches []byte, end int64) []byte {
	at := 0
	for b := range unverified(batches) {
		switch {
		case b.base() >= end:
			return AppendBatch(batches[:at], end-1, b.header().epoch, 0, nil)
		case b.last() >= end-1:
			return batches[:at+b.endAt(end)]
		}
		at += len(b)
	}
	return batches
}

// endAt makes end the offset after the batch, and returns the batch's new size.
func (b batch) endAt(end int64) int {
	size, count := headerSize, uint32(0)
	for ; size < len(b); count++ {
		r, err := next(b[size:])
		if err != nil || b.base()+r.delta >= end {
			break
		}
		size += r.size
	}
	be := binary.BigEndian
	be.PutUint32(b[lengthAt:], uint32(size-lengthOver))
	be.PutUint32(b[lastDeltaAt:], uint32(end-1-b.base()))
	be.PutUint32(b[recordCountAt:], count)
	be.PutUint32(b[crcAt:], crc32.Checksum(b[attributesAt:size], castagnoli))
	return size
}
