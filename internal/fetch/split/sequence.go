package split

import (
	"encoding/binary"
	"hash/crc32"
)

// Sequence is the place of a batch among those of its producer.
type Sequence struct {
	Producer     int64
	Epoch        int16
	First, Count int32
}

// ReadSequence reads an unverified header. ok is false unless the record set is exactly one batch of format 2.
func ReadSequence(set []byte) (s Sequence, ok bool) {
	b := batch(set)
	if !b.hasHeader() || sizeOf(set) != int64(len(set)) {
		return Sequence{}, false
	}
	return Sequence{
		Producer: b.producer(), Epoch: int16(binary.BigEndian.Uint16(b[producerEpochAt:])),
		First: int32(binary.BigEndian.Uint32(b[sequenceAt:])), Count: int32(binary.BigEndian.Uint32(b[recordCountAt:])),
	}, true
}

// ReplaceSequence replaces the first sequence of a batch that [ReadSequence] accepts, in place. A wrong CRC stays wrong.
func ReplaceSequence(set []byte, first int32) {
	damage := batch(set).crc() ^ crc32.Checksum(set[attributesAt:], castagnoli)
	binary.BigEndian.PutUint32(set[sequenceAt:], uint32(first))
	binary.BigEndian.PutUint32(set[crcAt:], damage^crc32.Checksum(set[attributesAt:], castagnoli))
}
