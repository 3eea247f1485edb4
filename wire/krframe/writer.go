package krframe

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

func appendHeader(b []byte, kind Kind) []byte {
	b = binary.BigEndian.AppendUint16(b, Magic)
	return append(b, Version, byte(kind), keyrange.HashID)
}

// appendCount panics if n exceeds the limit: the caller must keep to the bounds.
func appendCount(b []byte, n, most int, what string) []byte {
	if n > most {
		panic(fmt.Sprintf("krframe: %d %s, at most %d may be", n, what, most))
	}
	return binary.BigEndian.AppendUint16(b, uint16(n))
}

func appendString(b []byte, s string, most int, what string) []byte {
	b = appendCount(b, len(s), most, "bytes of "+what)
	return append(b, s...)
}

func appendRange(b []byte, g keyrange.Range) []byte {
	b = binary.BigEndian.AppendUint32(b, g.Lo)
	return binary.BigEndian.AppendUint32(b, g.Hi)
}

func appendLease(b []byte, l keyrange.Lease) []byte {
	return binary.BigEndian.AppendUint64(b, uint64(l))
}

func appendPosition(b []byte, p keyrange.Position) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(p.Offset))
	return binary.BigEndian.AppendUint32(b, uint32(p.LeaderEpoch))
}

func appendSteps(b []byte, steps []keyrange.Step) []byte {
	b = appendCount(b, len(steps), MaxSteps, "steps")
	for _, s := range steps {
		b = binary.BigEndian.AppendUint32(b, s.Lo)
		b = appendPosition(b, s.Position)
	}
	return b
}

// appendNoTags ends a frame that has no tagged field.
func appendNoTags(b []byte) []byte { return append(b, 0, 0) }

// ascending returns s in the order of compare: s itself if it is in that order.
func ascending[T any](s []T, compare func(a, b T) int) []T {
	if slices.IsSortedFunc(s, compare) {
		return s
	}
	s = slices.Clone(s)
	slices.SortFunc(s, compare)
	return s
}

func flag(on bool, bit uint8) uint8 {
	if on {
		return bit
	}
	return 0
}
