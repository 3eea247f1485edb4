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
	baseOffsetAt  = 0
	lengthAt      = 8
	epochAt       = 12
	magicAt       = 16
	crcAt         = 17
	attributesAt  = 21 // the CRC covers all from here on
	lastDeltaAt   = 23
	maxTimeAt     = 35
	producerAt    = 43
	recordCountAt = 57
	headerSize    = 61
	// lengthOver is what of a batch its length field does not count.
	lengthOver = 12
)

// Attributes of a batch.
const (
	codecMask     = 0x07
	transactional = 0x10
	control       = 0x20
)

// ErrOldFormat says that a batch has the format that Kafka wrote before 0.11, of magic 0 or 1. It cannot be split.
var ErrOldFormat = errors.New("the message format is older than version 2")

// Error is a batch that cannot be split. It wraps [ErrOldFormat], or else says what is wrong with the batch.
type Error struct {
	Base int64 // the base offset that the batch claims
	Err  error
}

func (e *Error) Error() string {
	return fmt.Sprintf("the batch at offset %d cannot be split: %v", e.Base, e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// batch is a whole batch: header and records.
type batch []byte

func (b batch) base() int64         { return int64(binary.BigEndian.Uint64(b[baseOffsetAt:])) }
func (b batch) epoch() int32        { return int32(binary.BigEndian.Uint32(b[epochAt:])) }
func (b batch) attributes() int16   { return int16(binary.BigEndian.Uint16(b[attributesAt:])) }
func (b batch) lastDelta() int32    { return int32(binary.BigEndian.Uint32(b[lastDeltaAt:])) }
func (b batch) last() int64         { return b.base() + int64(b.lastDelta()) }
func (b batch) producer() int64     { return int64(binary.BigEndian.Uint64(b[producerAt:])) }
func (b batch) count() int32        { return int32(binary.BigEndian.Uint32(b[recordCountAt:])) }
func (b batch) codec() codec        { return codec(b.attributes() & codecMask) }
func (b batch) has(bits int16) bool { return b.attributes()&bits != 0 }

// seal sets what follows from the records of a batch: length, codec, count and checksum.
func (b batch) seal(c codec, count int32) {
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-lengthOver))
	binary.BigEndian.PutUint16(b[attributesAt:], uint16(b.attributes()&^codecMask)|uint16(c))
	binary.BigEndian.PutUint32(b[recordCountAt:], uint32(count))
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[attributesAt:], castagnoli))
}

// cut returns the first batch of a record set, nil if the set ends before the batch does, and an error if it is not one that the
// rest of the package can rely on.
func cut(records []byte) (batch, error) {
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
	if want, got := binary.BigEndian.Uint32(b[crcAt:]), crc32.Checksum(b[attributesAt:], castagnoli); want != got {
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

// baseOffset returns the offset at which a record set begins.
func baseOffset(records []byte) int64 { return int64(binary.BigEndian.Uint64(records[baseOffsetAt:])) }
