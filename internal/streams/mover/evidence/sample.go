package evidence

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
	"github.com/coordinatord/coordinatord/internal/streams/mover/layout"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/view"
)

// Bounds of the sample of one topic. Keys beyond them are unknown, which costs a flag and never a wrong move.
const (
	SampleOffsets = 1_000_000
	sampleBytes   = 1 << 30
)

var seed = maphash.MakeSeed()

// A Sample holds the keys and timestamps of the records that tasks have read last from one topic.
type Sample struct {
	Topic       string
	Repartition bool

	Keys      map[uint64]struct{} // hashes
	times     map[int64]struct{}
	records   map[uint64]struct{} // hashes of key and timestamp
	Misplaced map[uint64]struct{} // hashes of key and partition, where the default partitioner chooses another
	hashes    keyform.Hashes      // of the misplaced records
	Sketch    Sketch
	firstKey  []byte
	Keyless   Tally
	// irregular: some record has no key, or is not where the default partitioner puts it. The producers may then partition by something
	// that a view knows nothing of.
	irregular bool
	processed int64 // records below the committed offsets
	span      Times
	gaps      bool         // some offsets have no record, as after compaction
	parts     []samplePart // by real partition
}

// A samplePart is the last stretch of a partition that was read without an omission.
type samplePart struct {
	logread.Extent
	first, last int64 // timestamps, if it has records
	hasRecords  bool
	short       bool // it ends before the log did
}

func hashRecord(key uint64, timestamp int64) uint64 {
	return maphash.Comparable(seed, [2]uint64{key, uint64(timestamp)})
}

func hashPlace(key uint64, partition int32) uint64 { return hashRecord(key, int64(partition)) }

var errSampleFull = errors.New("the sample is full")

// NewSample returns an empty sample of the topic behind v.
func NewSample(v *view.View, repartition bool) *Sample {
	return &Sample{
		Topic: v.Name, Repartition: repartition, parts: make([]samplePart, v.RealPartitions()),
		Keys: map[uint64]struct{}{}, times: map[int64]struct{}{}, records: map[uint64]struct{}{}, Misplaced: map[uint64]struct{}{},
	}
}

// Overgrown reports whether the sample should be replaced, to bound its memory.
func (s *Sample) Overgrown() bool { return max(len(s.records), len(s.times)) > 2*SampleOffsets }

// Extend reads those of so many offsets that the sample lacks, around the committed offset that readUpTo returns for each real partition.
func (s *Sample) Extend(ctx context.Context, client *kgo.Client, v *view.View, offsets int64, readUpTo func(int32) int64) error {
	logs, err := logread.Extents(ctx, client, v.Topic, v.RealPartitions())
	if err != nil {
		return err
	}
	counts := []int32{v.Partitions}
	for _, g := range v.Growths {
		counts = append(counts, g.Partitions)
	}
	offsets /= int64(len(logs))
	for p := range v.RealPartitions() {
		part, committed := &s.parts[p], readUpTo(p)
		bytes := sampleBytes / len(logs)
		// Without transactions, the state may be ahead of the committed offset.
		end := min(logs[p].End, max(committed, logs[p].Start)+offsets/8)
		err := logread.OverRetained(ctx, client, v.Topic, p, logread.Extent{Start: max(logs[p].Start, end-offsets, part.End), End: end}, func(e logread.Extent) error {
			if e.Start > part.End {
				*part = samplePart{Start: e.Start, End: e.Start}
			}
			return logread.EachRecord(ctx, client, v.Topic, p, e, scan.ReadUncommitted, func(r *kgo.Record) error {
				s.add(r, counts, committed)
				if bytes -= len(r.Key) + len(r.Value); bytes < 0 {
					return errSampleFull
				}
				return nil
			})
		})
		switch {
		case errors.Is(err, errSampleFull):
			*part = samplePart{Start: end, End: end}
		case err != nil:
			return err
		}
		s.gaps = s.gaps || part.End < end
		part.End, part.short = max(part.End, end), end < logs[p].End
	}
	return nil
}

// add takes a record of a topic that has had these partition counts.
func (s *Sample) add(r *kgo.Record, counts []int32, committed int64) {
	timestamp := r.Timestamp.UnixMilli()
	s.times[timestamp] = struct{}{}
	s.span.Add(timestamp)
	if r.Offset < committed {
		s.processed++
	}
	part := &s.parts[r.Partition]
	s.gaps = s.gaps || r.Offset > part.End
	if !part.hasRecords {
		part.first, part.hasRecords = timestamp, true
	}
	part.End, part.last = r.Offset+1, timestamp
	if r.Key == nil {
		s.Keyless.Add(r)
		s.irregular = true
		return
	}
	if s.firstKey == nil {
		s.firstKey = slices.Clone(r.Key)
	}
	key := maphash.Bytes(seed, r.Key)
	if _, known := s.Keys[key]; !known {
		s.Sketch.Add(r.Key)
	}
	s.Keys[key], s.records[hashRecord(key, timestamp)] = struct{}{}, struct{}{}
	if !slices.ContainsFunc(counts, func(n int32) bool { return layout.DefaultPartition(r.Key, n) == r.Partition }) {
		s.Misplaced[hashPlace(key, r.Partition)] = struct{}{}
		s.hashes.Add(r.Key, r.Partition, counts[0])
		s.irregular = true
	}
}

func (s *Sample) has(record uint64) bool {
	_, ok := s.records[record]
	return ok
}

// Whole reports whether the sample reaches over all offsets that the topic has ever had.
func (s *Sample) Whole() bool {
	return !slices.ContainsFunc(s.parts, func(p samplePart) bool { return p.Start > 0 || p.short })
}

// lacks reports whether records of a time may lie outside the sample. Those of a repartition topic are not in the order of time.
func (s *Sample) lacks(timestamp int64) bool {
	return slices.ContainsFunc(s.parts, func(p samplePart) bool {
		unknown := s.Repartition || !p.hasRecords
		return p.Start > 0 && (unknown || timestamp <= p.first) || p.short && (unknown || timestamp >= p.last)
	})
}

// Show describes the keys for a refusal.
func (s *Sample) Show() string {
	if s.firstKey == nil {
		return s.Topic + " has no keys"
	}
	return fmt.Sprintf("%s has keys such as %.60q", s.Topic, s.firstKey)
}

// Samples are those of the topics that the tasks of a store may read.
type Samples []*Sample

// Inputs omits the repartition topics.
func (all Samples) Inputs() Samples {
	return slices.DeleteFunc(slices.Clone(all), func(s *Sample) bool { return s.Repartition })
}

// Regular reports whether each record has a key, and lies where the default partitioner puts it.
func (all Samples) Regular() bool {
	return !slices.ContainsFunc(all, func(s *Sample) bool { return s.irregular })
}

// Misplaced reports whether some record lies elsewhere than the default partitioner puts its key.
func (all Samples) Misplaced() bool {
	return slices.ContainsFunc(all, func(s *Sample) bool { return len(s.Misplaced) > 0 })
}

func (all Samples) processed() (records int64) {
	for _, s := range all {
		records += s.processed
	}
	return records
}

// cover reports whether the samples have all records of a time. An older entry may stem from an input that was recreated or given up.
func (all Samples) cover(timestamp int64) bool {
	oldest, newest := int64(math.MaxInt64), int64(math.MinInt64)
	for _, s := range all {
		if s.lacks(timestamp) {
			return false
		}
		if s.span.Records > 0 {
			oldest, newest = min(oldest, s.span.Oldest), max(newest, s.span.Newest)
		}
	}
	return oldest <= timestamp && timestamp <= newest
}

// lookUp reports whether some record of the samples has a key with this hash, and whether the timestamp is known, but only from records with other keys.
// An entry gets the timestamp of the record for which it is written, so the latter is a sign of a store that is keyed by a part of the value.
func (all Samples) lookUp(hash uint64, timestamp int64) (known, crossed bool) {
	record := hashRecord(hash, timestamp)
	for _, s := range all {
		if s.has(record) {
			return true, false
		}
		_, hasKey := s.Keys[hash]
		_, hasTime := s.times[timestamp]
		known, crossed = known || hasKey, crossed || hasTime
	}
	return known, crossed
}
