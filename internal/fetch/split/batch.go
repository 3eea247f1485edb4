package split

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
)

// Where the fields of a batch of magic 2 begin. The first three and magic lie there in older formats too.
const (
	baseOffsetAt    = 0
	lengthAt        = 8
	epochAt         = 12
	magicAt         = 16
	crcAt           = 17
	attributesAt    = 21 // the CRC covers all from here on
	lastDeltaAt     = 23
	baseTimeAt      = 27
	maxTimeAt       = 35
	producerAt      = 43
	producerEpochAt = 51
	sequenceAt      = 53
	recordCountAt   = 57
	headerSize      = 61
	// lengthOver is the bytes of a batch that its length field does not count.
	lengthOver = 12
)

// Attributes of a batch.
const (
	codecMask     = 0x07
	logAppendTime = 0x08
	transactional = 0x10
	control       = 0x20
)

// ErrOldFormat says that a batch has the format that Kafka wrote before 0.11, of magic 0 or 1. It cannot be split.
var ErrOldFormat = errors.New("the message format is older than version 2")

// ErrTooLarge says that the uncompressed records of a batch exceed [Input.MaxBatch].
var ErrTooLarge = errors.New("its uncompressed records exceed the limit")

// Error is a batch that cannot be split. It wraps [ErrOldFormat] or [ErrTooLarge], or else describes the damage.
type Error struct {
	Base int64  // the base offset that the batch claims
	CRC  uint32 // that the batch claims
	Err  error
}

// errorAt returns the error of the first batch of a record set.
func errorAt(records []byte, err error) *Error {
	e := &Error{Base: batch(records).base(), Err: err}
	if len(records) >= headerSize {
		e.CRC = batch(records).crc()
	}
	return e
}

func (e *Error) Error() string {
	return fmt.Sprintf("the batch at offset %d cannot be split: %v", e.Base, e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// batch is a whole batch: header and records.
type batch []byte

func (b batch) base() int64         { return int64(binary.BigEndian.Uint64(b[baseOffsetAt:])) }
func (b batch) crc() uint32         { return binary.BigEndian.Uint32(b[crcAt:]) }
func (b batch) attributes() int16   { return int16(binary.BigEndian.Uint16(b[attributesAt:])) }
func (b batch) lastDelta() int32    { return int32(binary.BigEndian.Uint32(b[lastDeltaAt:])) }
func (b batch) last() int64         { return b.base() + int64(b.lastDelta()) }
func (b batch) producer() int64     { return int64(binary.BigEndian.Uint64(b[producerAt:])) }
func (b batch) count() int32        { return int32(binary.BigEndian.Uint32(b[recordCountAt:])) }
func (b batch) codec() codec        { return codec(b.attributes() & codecMask) }
func (b batch) has(bits int16) bool { return b.attributes()&bits != 0 }

// header is the fields of a batch that hold for all its records.
type header struct {
	base, baseTime, maxTime, producer int64
	epoch                             int32
	producerEpoch                     int16
	// attributes lacks the flag of the delete horizon: it changes the meaning of baseTime, which a new batch replaces.
	attributes int16
	shrunk     bool // its codec has saved a fifth of the bytes, or more
}

func (b batch) header() header {
	be := binary.BigEndian
	return header{
		base: b.base(), baseTime: int64(be.Uint64(b[baseTimeAt:])), maxTime: int64(be.Uint64(b[maxTimeAt:])), producer: b.producer(),
		epoch: int32(be.Uint32(b[epochAt:])), producerEpoch: int16(be.Uint16(b[producerEpochAt:])),
		attributes: b.attributes() & (codecMask | logAppendTime | transactional),
	}
}

// put writes all of a header but the checksum, for a batch of size bytes.
func (h *header) put(b []byte, size int, with codec, lastDelta, count int32) {
	be := binary.BigEndian
	be.PutUint64(b[baseOffsetAt:], uint64(h.base))
	be.PutUint32(b[lengthAt:], uint32(size-lengthOver))
	be.PutUint32(b[epochAt:], uint32(h.epoch))
	b[magicAt] = 2
	be.PutUint16(b[attributesAt:], uint16(h.attributes&^codecMask)|uint16(with))
	be.PutUint32(b[lastDeltaAt:], uint32(lastDelta))
	be.PutUint64(b[baseTimeAt:], uint64(h.baseTime))
	be.PutUint64(b[maxTimeAt:], uint64(h.maxTime))
	be.PutUint64(b[producerAt:], uint64(h.producer))
	be.PutUint16(b[producerEpochAt:], uint16(h.producerEpoch))
	be.PutUint32(b[sequenceAt:], math.MaxUint32) // none: sequence numbers have no holes
	be.PutUint32(b[recordCountAt:], uint32(count))
}

// firstBatch returns the first batch of a record set, nil if the set ends before the batch does, and an error if it is not one that the
// rest of the package can rely on.
func firstBatch(records []byte) (batch, error) {
	if len(records) <= magicAt {
		return nil, nil
	}
	length := int32(binary.BigEndian.Uint32(records[lengthAt:]))
	switch magic := int8(records[magicAt]); {
	case magic == 0 || magic == 1:
		return nil, ErrOldFormat
	case magic != 2:
		return nil, fmt.Errorf("its magic is %d", magic)
	case length < headerSize-lengthOver:
		return nil, fmt.Errorf("its length is %d", length)
	case int64(length) > int64(len(records)-lengthOver):
		return nil, nil
	}
	b := batch(records[: lengthOver+length : lengthOver+length])
	if want, got := b.crc(), crc32.Checksum(b[attributesAt:], castagnoli); want != got {
		return nil, fmt.Errorf("its CRC-32C is %08x and should be %08x", got, want)
	}
	if b.base() < 0 || b.lastDelta() < 0 || b.base() > math.MaxInt64-int64(b.lastDelta())-1 {
		return nil, fmt.Errorf("its last offset is %d after its first", b.lastDelta())
	}
	if b.count() < 0 {
		return nil, fmt.Errorf("it has %d records", b.count())
	}
	return b, nil
}

// MapEpochs replaces the leader epoch of each batch, in place; the CRC does not cover it. The batches must be of this package's making.
func MapEpochs(batches []byte, replace func(epoch int32) int32) {
	be := binary.BigEndian
	for len(batches) > 0 {
		be.PutUint32(batches[epochAt:], uint32(replace(int32(be.Uint32(batches[epochAt:])))))
		batches = batches[lengthOver+int(be.Uint32(batches[lengthAt:])):]
	}
}
