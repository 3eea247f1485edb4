package mover

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch/scan"
	"github.com/coordinatord/coordinatord/internal/streams/keyform"
	"github.com/coordinatord/coordinatord/internal/view"
)

// Bounds of the sample of one topic. Keys beyond them are unknown, which costs a flag and never a wrong move.
const (
	sampleOffsets = 1_000_000
	sampleBytes   = 1 << 30
)

var seed = maphash.MakeSeed()

// A sample holds the keys and timestamps of the records that tasks have read last from one topic.
type sample struct {
	topic       string
	repartition bool

	keys      map[uint64]struct{} // hashes
	times     map[int64]struct{}
	records   map[uint64]struct{} // hashes of key and timestamp
	misplaced map[uint64]struct{} // hashes of key and partition, where the default partitioner chooses another
	hashes    keyform.Hashes      // of the misplaced records
	sketch    sketch
	firstKey  []byte
	keyless   tally
	// irregular: some record has no key, or is not where the default partitioner puts it. The producers may then partition by something
	// that a view knows nothing of.
	irregular bool
	processed int64 // records below the committed offsets
	span      times
	gaps      bool         // some offsets have no record, as after compaction
	parts     []samplePart // by real partition
}

// A samplePart is the last stretch of a partition that was read without an omission.
type samplePart struct {
	extent
	first, last int64 // timestamps, if it has records
	hasRecords  bool
	short       bool // it ends before the log did
}

func hashRecord(key uint64, timestamp int64) uint64 {
	return maphash.Comparable(seed, [2]uint64{key, uint64(timestamp)})
}

func hashPlace(key uint64, partition int32) uint64 { return hashRecord(key, int64(partition)) }

var errSampleFull = errors.New("the sample is full")

// sample reads so many offsets of the topic behind v, around those that the application has committed of v, as far as its sample lacks
// them. It does so once for each call of read.
func (c *classifier) sample(ctx context.Context, v *view.View, offsets int64) (*sample, error) {
	s := c.samples[v.Name]
	if c.sampled[v.Name] {
		return s, nil
	}
	logs, err := extents(ctx, c.client, v.Topic, v.RealPartitions())
	if err != nil {
		return nil, err
	}
	counts := []int32{v.Partitions}
	for _, g := range v.Growths {
		counts = append(counts, g.Partitions)
	}
	if s == nil || max(len(s.records), len(s.times)) > 2*sampleOffsets {
		s = &sample{
			topic: v.Name, repartition: find(c.topics, v.Name) != nil, parts: make([]samplePart, len(logs)),
			keys: map[uint64]struct{}{}, times: map[int64]struct{}{}, records: map[uint64]struct{}{}, misplaced: map[uint64]struct{}{},
		}
	}
	offsets /= int64(len(logs))
	for p := range v.RealPartitions() {
		part, committed := &s.parts[p], c.readUpTo(v, p)
		bytes := sampleBytes / len(logs)
		// Without transactions, the state may be ahead of the committed offset.
		end := min(logs[p].end, max(committed, logs[p].start)+offsets/8)
		err := overRetained(ctx, c.client, v.Topic, p, extent{max(logs[p].start, end-offsets, part.end), end}, func(e extent) error {
			if e.start > part.end {
				*part = samplePart{extent: extent{e.start, e.start}}
			}
			return eachRecord(ctx, c.client, v.Topic, p, e, scan.ReadUncommitted, func(r *kgo.Record) error {
				s.add(r, counts, committed)
				if bytes -= len(r.Key) + len(r.Value); bytes < 0 {
					return errSampleFull
				}
				return nil
			})
		})
		switch {
		case errors.Is(err, errSampleFull):
			*part = samplePart{extent: extent{end, end}}
		case err != nil:
			return nil, err
		}
		s.gaps = s.gaps || part.end < end
		part.end, part.short = max(part.end, end), end < logs[p].end
	}
	c.samples[v.Name], c.sampled[v.Name] = s, true
	return s, nil
}

// add takes a record of a topic that has had these partition counts.
func (s *sample) add(r *kgo.Record, counts []int32, committed int64) {
	timestamp := r.Timestamp.UnixMilli()
	s.times[timestamp] = struct{}{}
	s.span.add(timestamp)
	if r.Offset < committed {
		s.processed++
	}
	part := &s.parts[r.Partition]
	s.gaps = s.gaps || r.Offset > part.end
	if !part.hasRecords {
		part.first, part.hasRecords = timestamp, true
	}
	part.end, part.last = r.Offset+1, timestamp
	if r.Key == nil {
		s.keyless.add(r)
		s.irregular = true
		return
	}
	if s.firstKey == nil {
		s.firstKey = slices.Clone(r.Key)
	}
	key := maphash.Bytes(seed, r.Key)
	if _, known := s.keys[key]; !known {
		s.sketch.add(r.Key)
	}
	s.keys[key], s.records[hashRecord(key, timestamp)] = struct{}{}, struct{}{}
	if !slices.ContainsFunc(counts, func(n int32) bool { return defaultPartition(r.Key, n) == r.Partition }) {
		s.misplaced[hashPlace(key, r.Partition)] = struct{}{}
		s.hashes.Add(r.Key, r.Partition, counts[0])
		s.irregular = true
	}
}

func (s *sample) has(record uint64) bool {
	_, ok := s.records[record]
	return ok
}

// whole reports whether the sample reaches over all offsets that the topic has ever had.
func (s *sample) whole() bool {
	return !slices.ContainsFunc(s.parts, func(p samplePart) bool { return p.start > 0 || p.short })
}

// lacks reports whether records of a time may lie outside the sample. Those of a repartition topic are not in the order of time.
func (s *sample) lacks(timestamp int64) bool {
	return slices.ContainsFunc(s.parts, func(p samplePart) bool {
		unknown := s.repartition || !p.hasRecords
		return p.start > 0 && (unknown || timestamp <= p.first) || p.short && (unknown || timestamp >= p.last)
	})
}

// show describes the keys for a refusal.
func (s *sample) show() string {
	if s.firstKey == nil {
		return s.topic + " has no keys"
	}
	return fmt.Sprintf("%s has keys such as %.60q", s.topic, s.firstKey)
}

// samples are those of the topics that the tasks of a store may read.
type samples []*sample

// inputs omits the repartition topics.
func (all samples) inputs() samples {
	return slices.DeleteFunc(slices.Clone(all), func(s *sample) bool { return s.repartition })
}

func (all samples) regular() bool {
	return !slices.ContainsFunc(all, func(s *sample) bool { return s.irregular })
}

func (all samples) processed() (records int64) {
	for _, s := range all {
		records += s.processed
	}
	return records
}

// cover reports whether the samples have all records of a time. An older entry may stem from an input that was recreated or given up.
func (all samples) cover(timestamp int64) bool {
	oldest, newest := int64(math.MaxInt64), int64(math.MinInt64)
	for _, s := range all {
		if s.lacks(timestamp) {
			return false
		}
		if s.span.records > 0 {
			oldest, newest = min(oldest, s.span.oldest), max(newest, s.span.newest)
		}
	}
	return oldest <= timestamp && timestamp <= newest
}

// lookUp reports whether some record of the samples has a key with this hash, and whether the timestamp is known, but only from records with other keys.
// An entry gets the timestamp of the record for which it is written, so the latter is a sign of a store that is keyed by a part of the value.
func (all samples) lookUp(hash uint64, timestamp int64) (known, crossed bool) {
	record := hashRecord(hash, timestamp)
	for _, s := range all {
		if s.has(record) {
			return true, false
		}
		_, hasKey := s.keys[hash]
		_, hasTime := s.times[timestamp]
		known, crossed = known || hasKey, crossed || hasTime
	}
	return known, crossed
}
