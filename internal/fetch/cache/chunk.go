package cache

import (
	"sort"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// chunk is a part of a real partition's log, divided among the virtual ones.
type chunk struct {
	first, next int64 // the offsets that it covers, from first up to, but not including, next
	epoch       int32 // under which its last batch was written
	aborted     int64 // the last offset of what was left out of aborted transactions; -1: nothing was
	region      []byte
	shares      []split.Share
	read        time.Time
	last        bool   // the last chunk of its read
	used        uint64 // when it was last served, by Cache.clock
	pins        int    // responses that hold records of it
	gone        bool   // dropped: the region is given back with the last pin
}

func (c *chunk) expired(now time.Time) bool { return now.Sub(c.read) >= MaxAge }

// from returns the batches that have a record at or after offset, as many as fit into limit bytes, or with first at least one.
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

// emptyEnd returns the offsets behind the last record that a sub-index has in the chunk.
func (c *chunk) emptyEnd(sub int) stretch {
	s := stretch{from: c.first, to: c.end()}
	if batches := c.shares[sub].Batches; len(batches) > 0 {
		s.from = batches[len(batches)-1].Last + 1
	}
	return s
}

func (c *chunk) end() position { return position{c.next, c.epoch} }
