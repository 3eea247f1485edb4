package split

import (
	"iter"
	"sort"

	"github.com/coordinatord/coordinatord/keyrange"
)

func (x *Index) offset(i int) int64 { return x.first + int64(x.records[i].delta) }

// search returns the index of the first record at or after an offset.
func (x *Index) search(offset int64) int {
	return sort.Search(len(x.records), func(i int) bool { return x.offset(i) >= offset })
}

// Next returns the offset of the first record of a range at or after from, and the leader epoch of the offset before it; -1 if the
// index has no record there.
func (x *Index) Next(r keyrange.Range, from int64) (offset int64, epochBefore int32, found bool) {
	for i := x.search(from); i < len(x.records); i++ {
		if !r.Has(x.records[i].slot) {
			continue
		}
		if i == 0 || x.offset(i-1) != x.offset(i)-1 {
			return x.offset(i), -1, true
		}
		before := sort.Search(len(x.batches), func(j int) bool { return x.batches[j].end >= i })
		return x.offset(i), x.batches[before].header.epoch, true
	}
	return 0, -1, false
}

// Slots yields the offsets and slots of a range's records at or after an offset.
func (x *Index) Slots(r keyrange.Range, from int64) iter.Seq2[int64, uint32] {
	return func(yield func(int64, uint32) bool) {
		for _, record := range x.records[x.search(from):] {
			if r.Has(record.slot) && !yield(x.first+int64(record.delta), record.slot) {
				return
			}
		}
	}
}

// TimeAt estimates the timestamp of the first record at or after an offset, or of the last record, from the header of its batch.
func (x *Index) TimeAt(offset int64) float64 {
	i := min(x.search(offset), len(x.records)-1)
	j := sort.Search(len(x.batches), func(j int) bool { return x.batches[j].end > i })
	h, first := &x.batches[j].header, 0
	if h.attributes&logAppendTime != 0 || h.baseTime > h.maxTime { // the base may be the delete horizon
		return float64(h.maxTime)
	}
	if j > 0 {
		first = x.batches[j-1].end
	}
	return float64(h.baseTime) + float64(h.maxTime-h.baseTime)*float64(i-first)/float64(max(x.batches[j].end-1-first, 1))
}
