package feed

import (
	"sort"

	"github.com/coordinatord/coordinatord/internal/kafka/split"
)

// chunk is a stretch of a real partition's log, divided among the virtual ones.
type chunk struct {
	first, next int64 // the offsets that it covers, from first up to, but not including, next
	aborted     int64 // the last offset of what was left out of aborted transactions; -1: nothing was
	region      []byte
	shares      []split.Share
	last        bool   // the last chunk of its read
	used        uint64 // when it was last read, by Feeds.clock
	pins        int    // who still reads what Take has given out
	gone        bool   // dropped: the region is given back when nobody reads it any more
}

// from returns the batches that have a record at or after offset, as many as fit into limit bytes, or the first one in any case.
// after is the offset behind them; whole says that nothing of the share is left.
func from(s *split.Share, offset int64, limit int, first bool) (batches []byte, after int64, whole bool) {
	i := sort.Search(len(s.Batches), func(i int) bool { return s.Batches[i].Last >= offset })
	start := int32(0)
	if i > 0 {
		start = s.Batches[i-1].End
	}
	end, after := start, offset
	for ; i < len(s.Batches); i++ {
		if int(s.Batches[i].End-start) > limit && (!first || end > start) {
			break
		}
		end, after = s.Batches[i].End, s.Batches[i].Last+1
	}
	return s.Bytes[start:end:end], after, i == len(s.Batches)
}

// rests remembers, for each sub-index, the stretches of the chunk's end that have no record of it, not even an aborted one.
func (c *chunk) rests(known []stretches) {
	for i := range c.shares {
		from := max(c.first, c.aborted+1)
		if n := len(c.shares[i].Batches); n > 0 {
			from = c.shares[i].Batches[n-1].Last + 1
		}
		known[i].add(from, c.next)
	}
}
