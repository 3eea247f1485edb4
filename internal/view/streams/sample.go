package streams

import (
	"context"
	"errors"
	"hash/maphash"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch/scan"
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
	keys    map[uint64]struct{} // hashes
	times   map[int64]struct{}
	records map[uint64]struct{} // hashes of key and timestamp
	// irregular: some record has no key, or is not where the default partitioner puts it. The producers may then partition by something
	// that a view knows nothing of.
	irregular bool
	next      []int64 // the first offset that was not read, by real partition
}

func hashRecord(key uint64, timestamp int64) uint64 {
	return maphash.Comparable(seed, [2]uint64{key, uint64(timestamp)})
}

var errSampleFull = errors.New("the sample is full")

// extendSample reads the topic behind v around the offsets that the application has committed of v, as far as s, which may be nil, lacks them.
func (m *Move) extendSample(ctx context.Context, client *kgo.Client, v *view.View, s *sample) (*sample, error) {
	logs, err := extents(ctx, client, v.Topic, v.RealPartitions())
	if err != nil {
		return nil, err
	}
	counts := []int32{v.Partitions}
	for _, g := range v.Growths {
		counts = append(counts, g.Partitions)
	}
	if s == nil || max(len(s.records), len(s.times)) > 2*sampleOffsets {
		s = &sample{keys: map[uint64]struct{}{}, times: map[int64]struct{}{}, records: map[uint64]struct{}{}, next: make([]int64, len(logs))}
	}
	for p := range v.RealPartitions() {
		offsets, bytes := sampleOffsets/int64(len(logs)), sampleBytes/len(logs)
		// Without transactions, the state may be ahead of the committed offset.
		end := min(logs[p].end, max(m.readUpTo(v, p), logs[p].start)+offsets/8)
		err := overRetained(ctx, client, v.Topic, p, extent{max(logs[p].start, end-offsets, s.next[p]), end}, func(e extent) error {
			return eachRecord(ctx, client, v.Topic, p, e, scan.ReadUncommitted, func(r *kgo.Record) error {
				s.add(r, counts)
				if bytes -= len(r.Key) + len(r.Value); bytes < 0 {
					return errSampleFull
				}
				return nil
			})
		})
		if err != nil && !errors.Is(err, errSampleFull) {
			return nil, err
		}
		s.next[p] = end
	}
	return s, nil
}

// add takes a record of a topic that has had these partition counts.
func (s *sample) add(r *kgo.Record, counts []int32) {
	timestamp := r.Timestamp.UnixMilli()
	s.times[timestamp] = struct{}{}
	if r.Key != nil {
		key := maphash.Bytes(seed, r.Key)
		s.keys[key], s.records[hashRecord(key, timestamp)] = struct{}{}, struct{}{}
	}
	if r.Key == nil || !slices.ContainsFunc(counts, func(n int32) bool { return defaultPartition(r.Key, n) == r.Partition }) {
		s.irregular = true
	}
}

// lookUp reports whether some record of the samples has a key, and whether the timestamp is known, but only from records with other keys.
// An entry gets the timestamp of the record for which it is written, so the latter is a sign of a store that is keyed by a part of the value.
func lookUp(samples []*sample, key []byte, timestamp int64) (known, crossed bool) {
	hash := maphash.Bytes(seed, key)
	for _, s := range samples {
		if _, ok := s.records[hashRecord(hash, timestamp)]; ok {
			return true, false
		}
		_, hasKey := s.keys[hash]
		_, hasTime := s.times[timestamp]
		known, crossed = known || hasKey, crossed || hasTime
	}
	return known, crossed
}
