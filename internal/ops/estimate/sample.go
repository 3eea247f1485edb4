package estimate

import (
	"strconv"
	"unicode/utf8"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// maxFactor is the largest factor of a view that is considered. The others are its divisors.
	maxFactor = 1024
	// maxKeyText is how many bytes of a key are kept, so that long keys do not multiply the memory of a sample.
	maxKeyText = 64
)

// Sample has the keys of some records of each partition of a topic.
type Sample struct {
	topic      string
	partitions []partition
}

// partition is the sample of one partition.
type partition struct {
	rule   fetch.Rule
	units  []unit
	byHash map[uint64]int // indexes of units with a key

	retained int64 // offsets from the log start to the last stable offset
	unstable int64 // offsets above that
	covered  int64 // offsets that were read
	records  int64 // among those
	markers  int64 // transaction markers among those
	bytes    int64 // received from Kafka
	plain    int64 // of their keys and values, after decompression
}

// unit is what cannot be divided among consumers: the records of one key in a partition, or one record with a null key.
type unit struct {
	hash    uint64 // [keyrange.Hash]
	prefix  string // of the key, up to maxKeyText bytes
	size    int32  // of the key in bytes; -1: null
	bucket  int32  // in a view with maxFactor
	records int64
}

func (u *unit) slot() uint32 { return uint32(u.hash >> 32) }
func (u *unit) null() bool   { return u.size < 0 }

// text returns the kept part of the key with the escapes of a Go string literal, which leave nothing that a terminal would interpret.
func (u *unit) text() string {
	quoted := strconv.Quote(u.prefix)
	return quoted[1 : len(quoted)-1]
}

func newSample(topic string, partitions int) *Sample {
	s := &Sample{topic: topic, partitions: make([]partition, partitions)}
	for i := range s.partitions {
		s.partitions[i] = partition{rule: fetch.Rule{Partitions: int32(partitions), Factor: maxFactor}, byHash: map[uint64]int{}}
	}
	return s
}

// add counts a record. nil is the null key.
func (p *partition) add(key []byte, offset int64) {
	p.records++
	u := unit{hash: keyrange.Hash(key, offset), size: -1, records: 1}
	if key != nil {
		if i, seen := p.byHash[u.hash]; seen {
			p.units[i].records++
			return
		}
		p.byHash[u.hash] = len(p.units)
		u.size, u.prefix = int32(len(key)), string(key[:prefixLength(key)])
	}
	u.bucket = p.rule.Bucket(key, offset)
	p.units = append(p.units, u)
}

// prefixLength cuts a long key before a character, not within it.
func prefixLength(key []byte) int {
	if len(key) <= maxKeyText {
		return len(key)
	}
	n := maxKeyText
	for n > maxKeyText-utf8.UTFMax+1 && !utf8.RuneStart(key[n]) {
		n--
	}
	return n
}

// weight returns for how many records of the partition a sampled one stands. Partitions are sampled to different degrees where the limit
// of bytes ends the reading.
func (p *partition) weight() float64 {
	if p.covered == 0 {
		return 0
	}
	return float64(p.retained) / float64(p.covered)
}
