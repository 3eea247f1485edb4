package consumerproto

import (
	"encoding/binary"
	"math"
)

// PartitionSet names partitions of a topic.
type PartitionSet struct {
	Topic      string
	Partitions []int32
}

// ReadAssignment reads the partitions of an assignment, and reports whether they could be read. Zero bytes mean an empty assignment.
func ReadAssignment(b []byte) ([]PartitionSet, bool) {
	if len(b) == 0 {
		return nil, true
	}
	r := reader{b: b}
	r.int16() // all versions have the same fields
	sets := r.partitionSets(math.MaxInt32, math.MaxInt32)
	return sets, !r.failed
}

// EncodeAssignment writes an assignment in version 0, which every client reads, without user data.
func EncodeAssignment(held []PartitionSet) []byte {
	b := binary.BigEndian.AppendUint16(nil, 0)
	b = binary.BigEndian.AppendUint32(b, uint32(len(held)))
	for _, set := range held {
		b = binary.BigEndian.AppendUint16(b, uint16(len(set.Topic)))
		b = append(b, set.Topic...)
		b = binary.BigEndian.AppendUint32(b, uint32(len(set.Partitions)))
		for _, p := range set.Partitions {
			b = binary.BigEndian.AppendUint32(b, uint32(p))
		}
	}
	return binary.BigEndian.AppendUint32(b, math.MaxUint32) // a length of -1: null
}

// EncodeAssignmentFor is [EncodeAssignment] in the version of a subscription, or the newest one known.
func EncodeAssignmentFor(subscription []byte, held []PartitionSet) []byte {
	const newest = 3
	r, b := reader{b: subscription}, EncodeAssignment(held)
	binary.BigEndian.PutUint16(b, uint16(min(max(r.int16(), 0), newest)))
	return b
}

// HasUserData reports whether an assignor has added bytes of its own to an assignment.
func HasUserData(assignment []byte) bool {
	r := reader{b: assignment}
	r.int16()
	r.partitionSets(math.MaxInt32, math.MaxInt32)
	return len(r.nullableBytes()) > 0
}

// ReplacePartitions returns a readable assignment with other partitions, and with its version and user data.
func ReplacePartitions(assignment []byte, held []PartitionSet) []byte {
	r := reader{b: assignment}
	r.int16()
	r.partitionSets(math.MaxInt32, math.MaxInt32)
	b := EncodeAssignment(held)
	copy(b, assignment[:2])
	return append(b[:len(b)-4], r.b...)
}
