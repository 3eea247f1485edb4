package lag

import (
	"math"
	"slices"
	"sort"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Bounds on what is decoded of one response.
const (
	maxDecodedRecords = 128 << 10
	maxBatchBytes     = 32 << 20 // uncompressed
)

// selection is a part of a log's records: those with the slots from lo to hi, in one bucket of a rule. The zero rule has one bucket.
type selection struct {
	rule   fetch.Rule
	bucket int32
	lo, hi uint32
}

var allRecords = selection{hi: math.MaxUint32}

// share returns the part of the records that are selected if keys are even.
func (s selection) share() float64 {
	return (float64(s.hi-s.lo) + 1) / (math.MaxUint32 + 1) / float64(max(1, s.rule.Factor))
}

// An entry is a record's bucket, slot and index in its sample, in this order of significance.
const (
	indexBits = 18 // for maxDecodedRecords and one more chunk; 14 remain for the buckets of a view
	indexMask = 1<<indexBits - 1
)

func entry(bucket int32, slot uint32, index int) uint64 {
	return uint64(bucket)<<(32+indexBits) | uint64(slot)<<indexBits | uint64(index)
}

// record is a committed record, without its key and value.
type record struct {
	offset    int64
	timestamp int64 // Unix milliseconds; negative: none
	slot      uint32
	keyHash   int32 // see [fetch.KeyHash]
}

// sample has all committed records of the offsets from first up to, but not including, next.
type sample struct {
	first, next int64
	records     []record
	read, used  time.Time
	// sorted has, for each rule in use, an entry for each record.
	sorted map[fetch.Rule][]uint64
}

// decode returns the records of a response from an offset on. The sample is empty if the first batch cannot be decoded.
func decode(batches *split.Splitter, resp *cache.FetchResponse, offset int64, now time.Time) *sample {
	s := &sample{first: offset, next: offset, read: now, used: now}
	batches.Begin(split.Input{Records: resp.Records, Aborted: resp.Aborted, LogStart: offset, MaxBatch: maxBatchBytes})
	defer batches.Begin(split.Input{})
	for len(s.records) < maxDecodedRecords {
		chunk, err := batches.Next()
		batches.EachRecord(func(key []byte, offset, timestamp int64) {
			s.records = append(s.records, record{offset, timestamp, keyrange.Slot(key, offset), fetch.KeyHash(key)})
		})
		s.next = max(s.next, chunk.Next)
		if err != nil || chunk.First == chunk.Next {
			break
		}
	}
	return s
}

// search returns the index of the first record at or after an offset.
func (s *sample) search(offset int64) int {
	return sort.Search(len(s.records), func(i int) bool { return s.records[i].offset >= offset })
}

// selected returns the entries of sorted that a selection has.
func (s *sample) selected(sel selection) []uint64 {
	entries, ok := s.sorted[sel.rule]
	if !ok {
		entries = make([]uint64, len(s.records))
		for i, r := range s.records {
			bucket := int32(0)
			if sel.rule.Factor > 0 {
				bucket = sel.rule.BucketOfHash(r.keyHash, r.offset)
			}
			entries[i] = entry(bucket, r.slot, i)
		}
		slices.Sort(entries)
		if s.sorted == nil {
			s.sorted = make(map[fetch.Rule][]uint64)
		}
		s.sorted[sel.rule] = entries
	}
	from, _ := slices.BinarySearch(entries, entry(sel.bucket, sel.lo, 0))
	to, _ := slices.BinarySearch(entries, entry(sel.bucket, sel.hi, indexMask))
	return entries[from:to]
}

// count returns the number of selected records at the offsets from from up to, but not including, to.
func (s *sample) count(sel selection, from, to int64) (n int) {
	lo, hi := 0, len(s.records)
	if from > s.first || to < s.next {
		lo, hi = s.search(from), s.search(to)
	}
	if sel == allRecords || hi <= lo {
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
func (s *sample) oldest(sel selection, from int64) *record {
	lo := s.search(from)
	first := lo
	if sel != allRecords {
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
	s.first, s.next, s.records, s.sorted = first, next, slices.Clone(s.records[lo:max(lo, hi)]), nil
}
