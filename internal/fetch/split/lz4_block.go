package split

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

// Compression is most of the cost of a view or a lane. The usual LZ4 encoder takes every match of four bytes, and numbers in text have many
// of those by chance. This one looks for six bytes, at every fourth position, and extends a match in both directions. Against pierrec/lz4 it
// takes about 0.8 of the processor time on JSON, 0.5 on records of fields, the same on prose, and 4.5 times as much on random bytes
// (BenchmarkLZ4). On text its output is up to 14 % larger, and the consumer has fewer sequences to decode.

const (
	lz4TableBits = 13
	lz4Step      = 4
	lz4MinMatch  = 4
	lz4Stride    = 32 // bytes by which a long match is extended at once
	// lz4Margin is the end of a block that is not searched. A match reaches less than 16 bytes into it, and the format requires that none
	// begins in the last 12 bytes, or covers any of the last 5.
	lz4Margin = 32
	// lz4Sample is the bytes of a block after which its ratio so far says something.
	lz4Sample = 8 << 10
)

// lz4Encoder writes independent LZ4 blocks. The zero value is ready.
type lz4Encoder struct {
	table [1 << lz4TableBits]uint16 // by hash: the last position
	spare lz4Input                  // for a block whose own capacity is smaller
}

// lz4Input begins with a block; the rest is never read. With its fixed size no load needs a bounds check.
type lz4Input [lz4BlockSize + lz4Stride]byte

func (in *lz4Input) load(at int) uint64 {
	at = int(uint16(at))
	return binary.LittleEndian.Uint64(in[at : at+8])
}

// sameStride reports whether the lz4Stride bytes at two positions are equal.
func (in *lz4Input) sameStride(a, b int) bool {
	a, b = int(uint16(a)), int(uint16(b))
	return *(*[16]byte)(in[a : a+16]) == *(*[16]byte)(in[b : b+16]) && *(*[16]byte)(in[a+16 : a+32]) == *(*[16]byte)(in[b+16 : b+32])
}

// input avoids a copy of the block if it can.
func (e *lz4Encoder) input(block []byte) *lz4Input {
	if cap(block) >= len(e.spare) {
		return (*lz4Input)(block[:len(e.spare)])
	}
	copy(e.spare[:], block)
	return &e.spare
}

// appendBlock appends the block of at most lz4BlockSize bytes. It may be larger than they are.
func (e *lz4Encoder) appendBlock(dst, src []byte) []byte {
	clear(e.table[:])
	in := e.input(src)
	dst = slices.Grow(dst, len(src)+len(src)/255+lz4Margin)
	out := dst[len(dst):cap(dst)]
	written, anchor := 0, 0 // out[:written] encodes src[:anchor]
	step, limit := lz4Step, len(src)-lz4Margin
	for at := 1; at < limit; {
		word := in.load(at)
		last := &e.table[word<<16*0x9E3779B185EBCA87>>(64-lz4TableBits)]
		distance, differing := at-int(*last), word^in.load(int(*last))
		*last = uint16(at)
		if uint32(differing) != 0 {
			at += step + min((at-anchor)>>5, lz4Step) // faster through bytes that do not compress
			continue
		}
		end := at
		for differing == 0 && end < limit {
			end += 8
			if end-at == lz4Stride {
				for end+lz4Stride < limit && in.sameStride(end, end-distance) {
					end += lz4Stride
				}
			}
			differing = in.load(end) ^ in.load(end-distance)
		}
		end += bits.TrailingZeros64(differing) >> 3
		for same := 8; same == 8 && at-distance >= 8; at -= same {
			same = min(at-anchor, bits.LeadingZeros64(in.load(at-8)^in.load(at-distance-8))>>3)
		}

		literals, length := at-anchor, end-at-lz4MinMatch
		out[written] = byte(min(literals, 15)<<4 | min(length, 15))
		written = putLZ4Length(out, written+1, literals)
		if literals <= 16 { // one move instead of a call; the excess is overwritten
			*(*[16]byte)(out[written : written+16]) = [16]byte(in[anchor : anchor+16])
		} else {
			copy(out[written:], in[anchor:at])
		}
		written += literals
		binary.LittleEndian.PutUint16(out[written:written+2], uint16(distance))
		written = putLZ4Length(out, written+2, length)

		step = lz4Step
		if 5*written > 3*end && end > lz4Sample { // short matches, as in prose: steps would miss most
			step = 1
		}
		anchor, at = end, end+step-1
	}
	literals := src[anchor:]
	out[written] = byte(min(len(literals), 15) << 4)
	written = putLZ4Length(out, written+1, len(literals))
	return append(dst[:len(dst)+written], literals...)
}

// putLZ4Length writes the part of a length that its four bits in the token do not hold, and returns the index after it.
func putLZ4Length(out []byte, at, length int) int {
	for length -= 15; length >= 0; length -= 255 {
		out[at] = byte(min(length, 255))
		at++
	}
	return at
}
