package krframe

import (
	"encoding/binary"
	"math"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Fine is the ranges of the usual commit frame, still encoded: the fine form without a tagged field.
type Fine struct{ b []byte }

const (
	// fineHeader is the first six bytes of each commit in the fine form.
	fineHeader   = uint64(Magic)<<32 | uint64(Version)<<24 | uint64(KindCommit)<<16 | uint64(keyrange.HashID)<<8 | formFine
	beforeRanges = 6 + 2 // bytes of the header and of the number of ranges
	afterRanges  = 2     // bytes of the number of tagged fields
)

// isFine reports whether frame has the layout of a [Fine]. It does not validate the ranges.
func isFine(frame []byte) bool {
	size := len(frame) - beforeRanges - afterRanges
	if size < 0 {
		return false
	}
	head := binary.BigEndian.Uint64(frame)
	n := int(uint16(head))
	return head>>16 == fineHeader && n <= MaxRanges && size == n*commitSize && frame[len(frame)-1]|frame[len(frame)-2] == 0
}

func fineOf(frame []byte) Fine { return Fine{frame[beforeRanges : len(frame)-afterRanges]} }

// Len returns the number of ranges.
func (f Fine) Len() int { return len(f.b) / commitSize }

// Read puts range i into g. False means that the frame is not well-formed; [ParseCommit] says why.
func (f Fine) Read(i int, g *keyrange.CommitRange) bool {
	e := (*[commitSize]byte)(f.b[i*commitSize:])
	lo, hi := binary.BigEndian.Uint32(e[:]), binary.BigEndian.Uint32(e[4:])
	lease, flags := keyrange.Lease(binary.BigEndian.Uint64(e[8:])), e[16]
	epoch := int32(binary.BigEndian.Uint32(e[25:]))
	// Field by field: a literal would be built on the stack and copied.
	g.Range.Lo, g.Range.Hi, g.Lease, g.Release, g.Reset = lo, hi, lease, flags&flagRelease != 0, flags&flagReset != 0
	g.Position.Offset, g.Position.LeaderEpoch = int64(binary.BigEndian.Uint64(e[17:])), epoch
	ascends := i == 0 || lo > binary.BigEndian.Uint32(f.b[(i-1)*commitSize+4:])
	return ascends && lo <= hi && lease != 0 && lease <= keyrange.MaxLease && flags <= flagRelease|flagReset && epoch >= keyrange.NoLeaderEpoch
}

// parseFine reads a [Fine]. It returns false for any other or invalid frame.
func parseFine(f *Commit, b []byte) bool {
	if !isFine(b) {
		return false
	}
	fine, ranges := fineOf(b), f.Ranges
	if fine.Len() > cap(ranges) || ranges == nil {
		ranges = make([]keyrange.CommitRange, fine.Len())
	}
	f.Ranges = ranges[:fine.Len()]
	for i := range f.Ranges {
		if !fine.Read(i, &f.Ranges[i]) {
			return false
		}
	}
	return true
}

// FinePartitions is the partitions of one topic of an OffsetCommit request (v8 and later), still encoded. None has metadata, and
// the only tagged field of each is a [Fine] with at least one range.
type FinePartitions struct {
	Count, Ranges int // the number of partitions, and the total number of their ranges
	// Lowest and Highest are partition numbers. A negative number sorts higher than all others.
	Lowest, Highest int32

	b []byte
}

const (
	partitionFields = 4 + 8 + 4 // number, offset, leader epoch
	// soleTag follows a partition's metadata: one tagged field, and that is Tag.
	soleTag = 1<<16 | (Tag&0x7f|0x80)<<8 | Tag>>7
	// partitionHead ends where the size of the frame begins.
	partitionHead = partitionFields + 1 + 3
)

// SkimPartitions finds the count partitions at the start of b, and returns the bytes after them. It allocates nothing, and the result
// aliases b. False means that they are not [FinePartitions], or that there are none.
func SkimPartitions(b []byte, count int) (p FinePartitions, rest []byte, ok bool) {
	rest = b
	lowest, highest, ranges := uint32(math.MaxUint32), uint32(0), 0
	for range count {
		// The byte before the tagged fields is the length of the metadata: 0 for null, 1 for an empty string.
		if len(rest) < partitionHead+2 || binary.BigEndian.Uint32(rest[partitionFields:])&^(1<<24) != soleTag {
			return p, nil, false
		}
		from, to := frameBounds(rest)
		if to > len(rest) || !isFine(rest[from:to]) || to-from == beforeRanges+afterRanges {
			return p, nil, false
		}
		number := binary.BigEndian.Uint32(rest)
		lowest, highest, ranges = min(lowest, number), max(highest, number), ranges+fineOf(rest[from:to]).Len()
		rest = rest[to:]
	}
	return FinePartitions{Count: count, Ranges: ranges, Lowest: int32(lowest), Highest: int32(highest), b: b[:len(b)-len(rest)]}, rest, count > 0
}

// frameBounds returns where the frame of the partition lies with which b begins. A frame whose size takes more than two bytes is
// given as empty, and so left to the general decoding.
func frameBounds(b []byte) (from, to int) {
	low, high := int(b[partitionHead]), int(b[partitionHead+1])
	switch {
	case low < 0x80:
		return partitionHead + 1, partitionHead + 1 + low
	case high < 0x80:
		return partitionHead + 2, partitionHead + 2 + (low&0x7f | high<<7)
	}
	return 0, 0
}

// Next takes the first partition off p, whose other fields stay. It must not be called more than Count times.
func (p *FinePartitions) Next() (partition int32, ranges Fine) {
	b := p.b
	from, to := frameBounds(b)
	p.b = b[to:]
	return int32(binary.BigEndian.Uint32(b)), fineOf(b[from:to])
}
