package lag

import (
	"math"
	"slices"
	"sort"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Bounds on what is decoded of one response.
const (
	maxDecodedRecords = 128 << 10
	maxBatchBytes     = 32 << 20 // uncompressed
)

// filter is a selector with the isolation level of its reader.
type filter struct {
	fetch.Selector
	uncommitted bool // aborted records count
}

// share returns the part of the records that are selected if keys are even.
func (f filter) share() float64 {
	return (float64(f.Slots.Hi-f.Slots.Lo) + 1) / (math.MaxUint32 + 1) / float64(max(1, f.Rule.Factor))
}

func (f filter) allKeys() bool { return f.Selector == fetch.Slots(keyrange.Whole()).By(f.Order) }

// An entry is a record's bucket, slot and index in its sample, in this order of significance.
const (
	indexBits = 18 // for maxDecodedRecords and one more chunk; 14 remain for the buckets of a view
	indexMask = 1<<indexBits - 1
)

func entry(bucket int32, slot uint32, index int) uint64 {
	return uint64(bucket)<<(32+indexBits) | uint64(slot)<<indexBits | uint64(index)
}

// record is a record without its key and value.
type record struct {
	offset    int64
	timestamp int64  // Unix milliseconds; negative: none
	slot      uint32 // under the zero rule of order
	keyHash   int32  // see [fetch.KeyHash]
	aborted   bool
}

// sample has all records of the offsets from first up to, but not including, next.
type sample struct {
	first, next int64
	records     []record
	byHeader    map[order.Rule][]uint32 // the slots of the records under each of [logState.headerRules]
	read, used  time.Time
	hasAborted  bool                 // false: no record is aborted
	sorted      map[sorting][]uint64 // an entry for each record that counts
}

// sorting is the part of a filter that decides on the entries of a sample.
type sorting struct {
	order       order.Rule
	rule        fetch.Rule
	withAborted bool
}

// decode returns the records of a read_committed response from an offset on, also the aborted ones, so that groups of both isolation
// levels share a read. The sample is empty if the first batch cannot be decoded.
func decode(batches *split.Splitter, resp *cache.FetchResponse, offset int64, headerRules []order.Rule, now time.Time) *sample {
	s := &sample{first: offset, next: offset, read: now, used: now, byHeader: make(map[order.Rule][]uint32)}
	batches.Begin(split.Input{Records: resp.Records, Aborted: resp.Aborted, KeepAborted: true, LogStart: offset, MaxBatch: maxBatchBytes})
	defer batches.Begin(split.Input{})
	for len(s.records) < maxDecodedRecords {
		chunk, err := batches.Next()
		batches.EachRecord(func(r split.Record) {
			s.records = append(s.records, record{r.Offset, r.Timestamp, keyrange.Slot(r.Key, r.Offset), fetch.KeyHash(r.Key), r.Aborted})
			for _, rule := range headerRules {
				s.byHeader[rule] = append(s.byHeader[rule], r.Slot(rule))
			}
		})
		s.next = max(s.next, chunk.Next)
		s.hasAborted = s.hasAborted || chunk.Aborted >= 0
		if err != nil || chunk.First == chunk.Next {
			break
		}
	}
	return s
}

// slot returns the slot of the record at an index, under a rule.
func (s *sample) slot(i int, rule order.Rule) uint32 {
	switch r := &s.records[i]; {
	case rule.By == order.Header:
		return s.byHeader[rule][i]
	case rule.By == order.None || r.keyHash < 0:
		return rule.Slot(nil, r.offset)
	default:
		return r.slot
	}
}

// allPass reports whether a filter is known to have all records.
func (s *sample) allPass(f filter) bool { return f.allKeys() && (f.uncommitted || !s.hasAborted) }

// search returns the index of the first record at or after an offset.
func (s *sample) search(offset int64) int {
	return sort.Search(len(s.records), func(i int) bool { return s.records[i].offset >= offset })
}

// selected returns the entries of sorted that a filter has.
func (s *sample) selected(sel filter) []uint64 {
	key := sorting{sel.Order, sel.Rule, sel.uncommitted && s.hasAborted}
	entries, ok := s.sorted[key]
	if !ok {
		entries = make([]uint64, 0, len(s.records))
		for i, r := range s.records {
			if r.aborted && !key.withAborted {
				continue
			}
			bucket := int32(0)
			if sel.Rule.Factor > 0 {
				bucket = sel.Rule.BucketOfHash(r.keyHash, r.offset)
			}
			entries = append(entries, entry(bucket, s.slot(i, sel.Order), i))
		}
		slices.Sort(entries)
		if s.sorted == nil {
			s.sorted = make(map[sorting][]uint64)
		}
		s.sorted[key] = entries
	}
	from, _ := slices.BinarySearch(entries, entry(sel.Bucket, sel.Slots.Lo, 0))
	to, _ := slices.BinarySearch(entries, entry(sel.Bucket, sel.Slots.Hi, indexMask))
	return entries[from:to]
}

// count returns the number of selected records at the offsets from from up to, but not including, to.
func (s *sample) count(sel filter, from, to int64) (n int) {
	lo, hi := 0, len(s.records)
	if from > s.first || to < s.next {
		lo, hi = s.search(from), s.search(to)
	}
	if s.allPass(sel) || hi <= lo {
		return max(0, hi-lo)
	}
	entries := s.selected(sel)
	if hi-lo == len(s.records) {
		return len(entries)
	}
	for _, e := range entries {
		if i := int(e & indexMask); lo <= i && i < hi {
			n++
		}
	}
	return n
}

// oldest returns the first selected record at or after an offset, or nil.
func (s *sample) oldest(sel filter, from int64) *record {
	lo := s.search(from)
	first := lo
	if !s.allPass(sel) {
		first = len(s.records)
		for _, e := range s.selected(sel) {
			if i := int(e & indexMask); i >= lo {
				first = min(first, i)
			}
		}
	}
	if first == len(s.records) {
		return nil
	}
	return &s.records[first]
}

// clip reduces the sample to the offsets from first up to next, and to at most limit records. It frees the others.
func (s *sample) clip(first, next int64, limit int) {
	lo, hi := s.search(first), s.search(next)
	if hi-lo > limit {
		hi = lo + limit
		next = s.records[hi].offset
	}
	s.first = first
	s.next = next
	s.records = slices.Clone(s.records[lo:max(lo, hi)])
	for rule, slots := range s.byHeader {
		s.byHeader[rule] = slices.Clone(slots[lo:max(lo, hi)])
	}
	s.sorted = nil
}
