package estimate

import (
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/kafka/partitioner"
	"github.com/coordinatord/coordinatord/internal/lane/order"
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
	order      order.Rule // of lanes
	partitions []partition
}

// partition is the sample of one partition.
type partition struct {
	rule    fetch.Rule
	keys    units
	values  units // what lanes order by, unless that is the key
	placed  partitioner.Keys
	written bool // it has had a record

	retained int64 // offsets from the log start to the last stable offset
	unstable int64 // offsets above that
	covered  int64 // offsets that were read
	records  int64 // among those
	markers  int64 // transaction markers among those
	bytes    int64 // received from Kafka
	plain    int64 // of their keys and values, after decompression
}

// units has the units of one partition.
type units struct {
	all    []unit
	byHash map[uint64]int // indexes of those with a key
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
		s.partitions[i] = partition{rule: fetch.Rule{Partitions: int32(partitions), Factor: maxFactor}}
	}
	return s
}

// add counts a record. nil is the null key.
func (p *partition) add(key []byte, offset int64) {
	p.records++
	if u := p.keys.add(key, keyrange.Hash(key, offset)); u != nil {
		u.bucket = p.rule.Bucket(key, offset)
		p.placed.Add(key)
	}
}

// addValue also counts a record by the [order.Rule.Value] of a rule that does not order by key.
func (p *partition) addValue(rule order.Rule, value []byte, offset int64) {
	hash := keyrange.Hash(value, offset)
	if value == nil {
		hash = uint64(rule.Slot(nil, offset)) << 32
	}
	p.values.add(value, hash)
}

// add returns the record's unit if that is new.
func (us *units) add(key []byte, hash uint64) *unit {
	u := unit{hash: hash, size: -1, records: 1}
	if key != nil {
		if i, seen := us.byHash[hash]; seen {
			us.all[i].records++
			return nil
		}
		if us.byHash == nil {
			us.byHash = make(map[uint64]int)
		}
		us.byHash[hash] = len(us.all)
		u.size, u.prefix = int32(len(key)), string(key[:prefixLength(key)])
	}
	us.all = append(us.all, u)
	return &us.all[len(us.all)-1]
}

// laneUnits returns what lanes cannot divide. Records that lack the key or header are one unit if they stay in order.
func (p *partition) laneUnits(rule order.Rule) []unit {
	all := p.keys.all
	if rule.By != order.Key {
		all = p.values.all
	}
	if !rule.Together || !slices.ContainsFunc(all, func(u unit) bool { return u.null() }) {
		return all
	}
	rest := slices.DeleteFunc(slices.Clone(all), func(u unit) bool { return u.null() })
	return append(rest, unit{hash: uint64(rule.Slot(nil, 0)) << 32, size: -1, records: int64(len(all) - len(rest))})
}

// placement judges the partitioner of the topic.
func (s *Sample) placement() partitioner.Evidence {
	keys, written := make([]partitioner.Keys, len(s.partitions)), 0
	for i := range s.partitions {
		keys[i] = s.partitions[i].placed
		if s.partitions[i].written {
			written = i + 1
		}
	}
	return partitioner.Judge(keys, int32(written))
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
