// Package partitioner knows where the standard partitioners of Kafka's client libraries put a key, and judges whether the records of a
// topic were placed by them.
package partitioner

import (
	"encoding/binary"
	"hash/crc32"
	"hash/fnv"
	"math"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// Standard names a partitioner that takes the remainder of a hash of the whole key.
type Standard uint8

// The partitioners, the most common first.
const (
	Murmur2       Standard = iota // Java, franz-go, kafkajs and kafka-python; an option of librdkafka and kafka-go
	CRC32                         // librdkafka; an option of sarama and kafka-go
	FNV                           // sarama, kafka-go's Hash and librdkafka's fnv1a: the absolute value of FNV-1a
	FNVMasked                     // the reference partitioners of sarama and kafka-go: FNV-1a without its sign bit
	LegacyMurmur2                 // kafkajs 1, and the LegacyPartitioner of kafkajs 2
	count
)

// Hashes has the hash of one key for each [Standard].
type Hashes [count]uint32

// HashesOf takes a key that is not null.
func HashesOf(key []byte) Hashes {
	h := fnv.New32a()
	_, _ = h.Write(key) // it cannot fail
	signed := int64(int32(h.Sum32()))
	return Hashes{
		Murmur2: uint32(fetch.KeyHash(key)), CRC32: crc32.ChecksumIEEE(key),
		FNV: uint32(max(signed, -signed)), FNVMasked: uint32(signed & math.MaxInt32), LegacyMurmur2: legacyMurmur2(key) & math.MaxInt32,
	}
}

// Partition returns where a partitioner puts the key among a positive number of partitions.
func (h Hashes) Partition(by Standard, partitions int32) int32 {
	return int32(h[by] % uint32(partitions))
}

// legacyMurmur2 differs from murmur2 in two ways. It multiplies in floating point, which rounds away the low bits. And it mixes the last
// bytes in twice: first as a word that is filled up with zeros.
func legacyMurmur2(key []byte) uint32 {
	multiply := func(x uint32) uint32 { return uint32(int64(float64(int32(x)) * 0x5bd1e995)) }
	h, last := 0x9747b28c^uint32(len(key)), uint32(0)
	for rest := key; len(rest) > 0; {
		var word [4]byte
		rest = rest[copy(word[:], rest):]
		last = binary.LittleEndian.Uint32(word[:])
		k := multiply(last)
		h = multiply(h) ^ multiply(k^k>>24)
	}
	if len(key)%4 != 0 {
		h = multiply(h ^ last)
	}
	h = multiply(h ^ h>>13)
	return h ^ h>>15
}
