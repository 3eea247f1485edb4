package cache

import (
	"cmp"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Members are seldom in step. Between the first and the last, a segment is needed only for some lanes, so it is thinned to those before
// anything is evicted that a reader needs. Its index stays whole: searches are not affected, and a lane notices a missing record.

const (
	// thinTo is the part of its slots that a segment must at least come down to. It bounds the copies of a record.
	thinTo = 0.75
	// minThinBytes spares the many small segments at the end of a log, which are mostly overhead.
	minThinBytes = 4 << 10
)

// thinVictims thins segments, in their order, until they free so many bytes together with those that no reader needs. It returns the
// bytes that it has freed. Cache.evicting is held, which guards the size and index of a victim beside the lock of its log.
func thinVictims(victims []victim, excess int64, now time.Time) (freed int64) {
	for _, v := range victims {
		switch {
		case freed >= excess:
			return freed
		case v.due == never:
			excess -= regionBytes(v.segment.size) + v.segment.overhead()
		default:
			freed += v.log.thin(v.segment, now)
		}
	}
	return freed
}

// thin frees the records of a segment that no active lane has ahead, if they are many, and returns their bytes. The lock is not held.
func (l *logCache) thin(s *segment, now time.Time) (freed int64) {
	if !l.key.lanes {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.memory == nil || s.pins > 0 || s.size < minThinBytes || s.size > split.ScratchBytes {
		return 0
	}
	by, ranges, share := l.slotsBefore(s, now)
	if by == nil || share > thinTo*(1-s.thinned) {
		return 0
	}
	records, index := by.Thin(ranges, s.memory.pieces)
	freed = regionBytes(s.size) - regionBytes(len(records))
	if len(ranges) == 0 {
		l.dropSegment(s)
		s.size = 0 // it is still a victim
		return freed
	}
	arena := l.cache.arena
	arena.free(s.memory)
	arena.adjust(regionBytes(len(records)))
	s.memory = new(region) // without a record, the index still spares the lanes a read
	if len(records) > 0 {
		s.memory = arena.store([][]byte{records}, len(records))
	}
	s.index, s.size = s.index.Like(index), len(records)
	for i := range s.ordered {
		s.ordered[i].Index = s.ordered[i].Like(index)
	}
	s.thinned = 1 - share
	s.freed += freed
	return freed
}

// weigh brings the time forward at which a thinned segment is due: its eviction frees less, and costs the same read.
func (s *segment) weigh(due time.Duration) time.Duration {
	if due == never || s.freed == 0 {
		return due
	}
	held := regionBytes(s.size) + s.overhead()
	return time.Duration(float64(due) * float64(held) / float64(held+s.freed))
}

// slotsBefore returns the slots of the active lanes that have a segment ahead, their share of all slots, and the index that they use. That is
// nil if they use several.
func (l *logCache) slotsBefore(s *segment, now time.Time) (by *split.Index, ranges []keyrange.Range, share float64) {
	by = s.index
	list := l.readers[0].list
	slices.SortFunc(list, func(a, b reader) int { return cmp.Compare(a.slots.Lo, b.slots.Lo) }) // in place, for the next segment
	for i := range list {
		if list[i].fetched >= s.next || !list[i].active(now) {
			continue
		}
		own := s.indexFor(list[i].order)
		if ranges != nil && own != by {
			return nil, nil, 1
		}
		by = own
		r := list[i].slots
		if last := len(ranges) - 1; last >= 0 && uint64(r.Lo) <= uint64(ranges[last].Hi)+1 {
			ranges[last].Hi = max(ranges[last].Hi, r.Hi)
		} else {
			ranges = append(ranges, r)
		}
	}
	for _, r := range ranges {
		share += float64(r.Size()) / float64(keyrange.Whole().Size())
	}
	return by, ranges, share
}

func (l *logCache) dropSegment(s *segment) {
	l.drop(func(other *segment) bool { return other == s })
}
