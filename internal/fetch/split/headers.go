package split

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
)

// The functions of this file work on the headers of batches, and decompress nothing.

const (
	// PrefixBytes is how much of a batch tells its size.
	PrefixBytes = lengthOver
	// HeaderBytes is the size of a batch without records.
	HeaderBytes = headerSize
)

// Attributes for [AppendBatch].
const (
	Transactional = transactional
	Control       = control
)

// sizeOf returns the bytes that the first batch of a record set claims; 0 if the set does not reach that far.
func sizeOf(set []byte) int64 {
	if len(set) < lengthOver {
		return 0
	}
	return lengthOver + int64(binary.BigEndian.Uint32(set[lengthAt:]))
}

// unverified yields the whole batches of a record set, of any format. Each has at least lengthOver bytes.
func unverified(set []byte) iter.Seq[batch] {
	return func(yield func(batch) bool) {
		for size := sizeOf(set); size > 0 && size <= int64(len(set)) && yield(set[:size]); size = sizeOf(set) {
			set = set[size:]
		}
	}
}

func (b batch) hasHeader() bool { return len(b) >= headerSize && b[magicAt] == 2 }

// Extent describes the whole batches of a record set by their unverified headers. Without any, only NextSize may be set.
type Extent struct {
	First, Next    int64 // the offset of the first batch, and that after the last
	Size, LastSize int64 // bytes of all, and of the last
	NextSize       int64 // bytes that the batch which is cut off has in full; 0: not known
}

// ExtentOf takes a record set of any message format.
func ExtentOf(set []byte) (e Extent) {
	for b := range unverified(set) {
		if e.Size == 0 {
			e.First = b.base()
		}
		e.Next = b.base() + 1 // in the formats before 2 the offset is that of the last record
		if b.hasHeader() {
			e.Next = b.last() + 1
		}
		e.LastSize = int64(len(b))
		e.Size += e.LastSize
	}
	e.NextSize = sizeOf(set[e.Size:])
	return e
}

// The types of the control records that end a transaction.
const (
	controlAbort  = 0
	controlCommit = 1
)

// TxnMarker is the end of a transaction in a log.
type TxnMarker struct {
	Offset, ProducerID int64
	ProducerEpoch      int16
	Commit             bool
}

// EachTxnMarker visits the markers of a record set from an offset on, and returns the offset after the last whole batch, at least from.
// With an error, next is that before the damaged batch.
func EachTxnMarker(set []byte, from int64, visit func(TxnMarker)) (next int64, err error) {
	for next = from; ; {
		b, err := firstBatch(set)
		if b == nil {
			return next, err
		}
		if b.has(control) && b.base() >= next {
			kind, err := controlType(b)
			if err != nil {
				return next, err
			}
			if kind == controlAbort || kind == controlCommit {
				visit(TxnMarker{b.base(), b.producer(), b.header().producerEpoch, kind == controlCommit})
			}
		}
		set, next = set[len(b):], max(next, b.last()+1)
	}
}

// AppendBatch appends a batch of one offset, without a producer or timestamps. record is one encoded record, or nil.
func AppendBatch(dst []byte, offset int64, leaderEpoch int32, attributes int16, record []byte) []byte {
	start := len(dst)
	dst = append(append(dst, make([]byte, headerSize)...), record...)
	b := dst[start:]
	h := header{base: offset, baseTime: -1, maxTime: -1, producer: -1, epoch: leaderEpoch, producerEpoch: -1, attributes: attributes}
	h.put(b, len(b), codecNone, 0, int32(min(1, len(record))))
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[attributesAt:], castagnoli))
	return dst
}

// ReplaceProducers replaces the producer ids of a record set in place. At a transactional batch it stops, and returns false.
func ReplaceProducers(set []byte, replace func(id int64) int64) bool {
	for b := range unverified(set) {
		switch {
		case len(b) <= magicAt:
			return true // brokers store nothing from here on
		case !b.hasHeader():
		case b.has(transactional):
			return false
		case b.producer() >= 0:
			// A wrong CRC stays wrong, so that the broker still rejects a damaged batch.
			damage := b.crc() ^ crc32.Checksum(b[attributesAt:], castagnoli)
			binary.BigEndian.PutUint64(b[producerAt:], uint64(replace(b.producer())))
			binary.BigEndian.PutUint32(b[crcAt:], damage^crc32.Checksum(b[attributesAt:], castagnoli))
		}
	}
	return true
}
