package fetch

import "encoding/binary"

// Rule divides the records of one real partition into Factor buckets, as a topic with Partitions times Factor partitions would. The
// zero Rule divides nothing: its readers select records by key range.
type Rule struct {
	Partitions, Factor int32
	// KeylessFirst puts all records without a key into the first bucket, where they keep their order.
	KeylessFirst bool `json:",omitempty"`
}

// Bucket returns the index of a record's bucket, from 0 up to Factor, which is at least 1. nil is the null key, whose records are
// spread by their offset unless the rule has KeylessFirst; an empty key is a key.
//
// The whole hash of Kafka's default partitioner decides, and not only its remainder by Factor, which would leave buckets empty where
// the two numbers have a common divisor.
func (r Rule) Bucket(key []byte, offset int64) int32 { return r.BucketOfHash(KeyHash(key), offset) }

// BucketOfHash is [Rule.Bucket] for a key of which only the [KeyHash] was kept.
func (r Rule) BucketOfHash(hash int32, offset int64) int32 {
	switch {
	case hash < 0 && r.KeylessFirst:
		return 0
	case hash < 0:
		return int32(offset % int64(r.Factor))
	}
	return int32(uint32(hash) / uint32(r.Partitions) % uint32(r.Factor))
}

// KeyHash returns all of a key that any rule needs; -1 for the null key.
func KeyHash(key []byte) int32 {
	if key == nil {
		return -1
	}
	return int32(murmur2(key) & 0x7fffffff)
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
