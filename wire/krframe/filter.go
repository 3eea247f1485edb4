package krframe

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/keyrange"
)

// FeatureFilter is the supported feature in ApiVersions by which a daemon announces filtered fetch. Its versions are frame versions.
const FeatureFilter = "keyrange.filter"

// ControlTypeProgress is the type in the key of a progress marker: the control record that ends a filtered response at the last offset
// read. The key is version i16 = 0, type i16.
const ControlTypeProgress = 0x4B52

// FilterPartition lists the slots of one partition whose records a response must contain.
type FilterPartition struct {
	Partition int32
	Ranges    []keyrange.Range // at least one; ascending, not overlapping
}

// FilterTopic lists the filtered partitions of one topic.
type FilterTopic struct {
	Topic      string
	Partitions []FilterPartition // ascending
}

// Filter allows a daemon to omit from a Fetch response the records outside the named ranges. A partition that is not named is read
// whole. A filter holds no state of a topic, so it stays valid if the topic is recreated under its name.
//
//	topics u16 × (topic string, partitions u16 × (partition i32, ranges u16 × (lo u32, hi u32)))
//	rack string
type Filter struct {
	Topics []FilterTopic // ascending
	Rack   string        // the client's own rack, which the filter displaces; empty: none. At most MaxFilterRack bytes
}

// Ranges returns the ranges of a partition, or nil if it is read whole. A nil filter reads everything whole.
func (f *Filter) Ranges(topic string, partition int32) []keyrange.Range {
	if f == nil {
		return nil
	}
	i, ok := slices.BinarySearchFunc(f.Topics, topic, func(t FilterTopic, name string) int { return strings.Compare(t.Topic, name) })
	if !ok {
		return nil
	}
	partitions := f.Topics[i].Partitions
	i, ok = slices.BinarySearchFunc(partitions, partition, func(p FilterPartition, n int32) int { return cmp.Compare(p.Partition, n) })
	if !ok {
		return nil
	}
	return partitions[i].Ranges
}

// Covers reports whether a response under this filter contains all records of r. A nil filter covers everything.
func (f *Filter) Covers(topic string, partition int32, r keyrange.Range) bool {
	ranges := f.Ranges(topic, partition)
	for _, g := range ranges {
		if g.Has(r.Lo) {
			if g.Hi >= r.Hi {
				return true
			}
			r.Lo = g.Hi + 1
		}
	}
	return ranges == nil
}

// Sizes in a Filter frame, without the bytes of strings.
const (
	filterEmptySize = headerSize + 2 + 2 + 2 // topics, rack, tagged fields
	filterTopicSize = 2 + 2
	filterRangeSize = 4 + 4
)

// AppendFilter appends the frame of f to dst. It panics if f exceeds the bounds of this package, and does not otherwise validate f.
// Clients use [FitRack].
func AppendFilter(dst []byte, f *Filter) []byte {
	b := appendHeader(dst, KindFilter)
	b = appendCount(b, len(f.Topics), maxTopics, "topics")
	for _, t := range f.Topics {
		b = appendString(b, t.Topic, maxTopic, "a topic")
		b = appendCount(b, len(t.Partitions), maxPartitions, "partitions")
		for _, p := range t.Partitions {
			b = binary.BigEndian.AppendUint32(b, uint32(p.Partition))
			b = appendCount(b, len(p.Ranges), MaxRanges, "ranges")
			for _, g := range p.Ranges {
				b = appendRange(b, g)
			}
		}
	}
	return appendNoTags(appendString(b, f.Rack, MaxFilterRack, "a rack"))
}

// ParseFilter parses b as exactly one frame. The result shares no memory with b. The error wraps [ErrFrame] and, if the frame names
// another hash, [ErrHashID].
func ParseFilter(b []byte) (*Filter, error) {
	r := open(b, KindFilter)
	n := r.count(maxTopics, topicSize, "topics")
	f := &Filter{Topics: make([]FilterTopic, 0, n)}
	for prev := ""; n > 0 && r.err == nil; n-- {
		f.Topics = append(f.Topics, FilterTopic{Topic: r.topic(&prev), Partitions: r.filterPartitions()})
	}
	f.Rack = r.string(0, MaxFilterRack, "the rack")
	if err := r.close(nil); err != nil {
		return nil, err
	}
	return f, nil
}

func (r *reader) filterPartitions() []FilterPartition {
	n := r.count(maxPartitions, partitionSize, "partitions")
	partitions := make([]FilterPartition, 0, n)
	for prev := int64(-1); n > 0 && r.err == nil; n-- {
		p := FilterPartition{Partition: r.partition(&prev)}
		at := r.at
		p.Ranges = make([]keyrange.Range, r.count(MaxRanges, filterRangeSize, "ranges"))
		if len(p.Ranges) == 0 {
			r.fail(at, "there is no range")
		}
		slot := int64(-1)
		for i := range p.Ranges {
			p.Ranges[i] = r.span(&slot)
		}
		partitions = append(partitions, p)
	}
	return partitions
}
