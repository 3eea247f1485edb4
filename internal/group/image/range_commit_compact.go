package image

import (
	"encoding/binary"
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// CompactRange is one range of a partition of the fine form. A list of them, partition after partition, means the same as
// [RangePartition] values and has the same bytes in the log. It takes a third of their memory, in one piece, which matters
// because a commit is read on one core and applied on another.
type CompactRange struct {
	keyrange.CommitRange
	// The other fields count only in a partition's first range.
	End       int64 // as in [RangePartition]
	Partition int32
	Count     int32 // the number of the partition's ranges, at least 1
}

// Expanded returns the topic's partitions in the general form.
func (t *RangeTopic) Expanded() []RangePartition {
	if t.Compact == nil {
		return t.Partitions
	}
	entries := make([]keyrange.CommitRange, len(t.Compact))
	for i := range entries {
		entries[i] = t.Compact[i].CommitRange
	}
	partitions := make([]RangePartition, 0, t.partitionCount())
	for i := 0; i < len(entries); i += int(t.Compact[i].Count) {
		first := &t.Compact[i]
		end := i + int(first.Count)
		partitions = append(partitions, RangePartition{Partition: first.Partition, Form: CommitFine, Entries: entries[i:end:end], End: first.End})
	}
	return partitions
}

func (t *RangeTopic) partitionCount() (n int) {
	if t.Compact == nil {
		return len(t.Partitions)
	}
	for i := 0; i < len(t.Compact); i += int(t.Compact[i].Count) {
		n++
	}
	return n
}

// Upper bounds of bytes in the log.
const (
	maxPartitionBytes = 5 + 1 + 5 + 10          // number, flags, count, end
	maxEntryBytes     = 1 + 5 + 5 + 10 + 10 + 5 // flags, lo, hi, lease, offset, epoch
)

// appendCompact appends the same bytes as appendRangePartitions for the expanded partitions, in half the time: it grows dst once.
func appendCompact(dst []byte, t *RangeTopic, slots *rangeCoder) []byte {
	dst = binary.AppendUvarint(dst, uint64(t.partitionCount()))
	dst = slices.Grow(dst, len(t.Compact)*(maxPartitionBytes+maxEntryBytes))
	b, at, next, lease := dst[:cap(dst)], len(dst), int64(0), slots.lease
	for rest := t.Compact; len(rest) > 0; rest = rest[rest[0].Count:] {
		first := &rest[0]
		at = putVarint(b, at, int64(first.Partition)-next)
		next = int64(first.Partition) + 1
		b[at] = byte(CommitFine) | flagIf(first.End != EndUnknown, flagEndKnown)
		at = putUvarint(b, at+1, uint64(first.Count))
		slot, last := uint32(0), keyrange.Position{}
		for i := range first.Count { // deltas may overflow, which decoding undoes
			e := &rest[i]
			b[at] = flagIf(e.Release, flagRelease) | flagIf(e.Reset, flagReset) | flagIf(e.Lease != lease, flagLease) |
				flagIf(e.Position.LeaderEpoch != last.LeaderEpoch, flagEpoch)
			at = putUvarint(b, at+1, uint64(e.Range.Lo-slot))
			at = putUvarint(b, at, uint64(e.Range.Hi-e.Range.Lo))
			if e.Lease != lease {
				at = putVarint(b, at, int64(e.Lease-lease))
			}
			at = putVarint(b, at, e.Position.Offset-last.Offset)
			if e.Position.LeaderEpoch != last.LeaderEpoch {
				at = putVarint(b, at, int64(e.Position.LeaderEpoch)-int64(last.LeaderEpoch))
			}
			slot, lease, last = e.Range.Hi+1, e.Lease, e.Position
		}
		if first.End != EndUnknown {
			at = putVarint(b, at, first.End-last.Offset)
		}
	}
	slots.lease = lease
	return b[:at]
}

func flagIf(set bool, flag byte) byte {
	if set {
		return flag
	}
	return 0
}

func putUvarint(b []byte, at int, v uint64) (end int) {
	for ; v >= 0x80; v >>= 7 {
		b[at] = byte(v) | 0x80
		at++
	}
	b[at] = byte(v)
	return at + 1
}

func putVarint(b []byte, at int, v int64) (end int) {
	return putUvarint(b, at, uint64(v<<1)^uint64(v>>63))
}
