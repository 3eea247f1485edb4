package view

import "encoding/binary"

// Rule says how the records of one real partition are divided: into Factor sub-indexes, by [Sub] with these two numbers.
// A real partition keeps its rule as long as its view keeps its id.
type Rule struct{ Partitions, Factor int32 }

// Sub returns the sub-index, from 0 up to factor, of a record in a real partition of a topic with so many partitions. nil is
// the null key, whose records are spread by their offset; an empty key is a key.
//
// With the partitioner that producers have by default, a record lies in the virtual partition in which it would lie if the
// topic had partitions times factor partitions: the whole hash decides, and not only its remainder by factor, which would
// leave shares empty where the two numbers have a common divisor.
func Sub(key []byte, offset int64, partitions, factor int32) int32 {
	if key == nil {
		return int32(offset % int64(factor))
	}
	return int32(int64(murmur2(key)&0x7fffffff) % (int64(partitions) * int64(factor)) / int64(partitions))
}

// murmur2 is the hash of Kafka's default partitioner.
func murmur2(b []byte) uint32 {
	const (
		seed = uint32(0x9747b28c)
		m    = uint32(0x5bd1e995)
		r    = 24
	)
	h := seed ^ uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		k := binary.LittleEndian.Uint32(b) * m
		k ^= k >> r
		h = h*m ^ k*m
	}
	switch len(b) {
	case 3:
		h ^= uint32(b[2]) << 16
		fallthrough
	case 2:
		h ^= uint32(b[1]) << 8
		fallthrough
	case 1:
		h = (h ^ uint32(b[0])) * m
	}
	h = (h ^ h>>13) * m
	return h ^ h>>15
}
