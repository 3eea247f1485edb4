package cache

import "slices"

// position is an offset, with the leader epoch of the batch before it (-1: not known). Clients notice a truncation by that epoch.
type position struct {
	offset int64
	epoch  int32
}

// emptyRanges remembers where a log holds no record of a bucket. A client whose keys are silent fetches the same offset
// again and again; without this the log after it would have to be read again each time.
type emptyRanges struct {
	list []emptyRange // disjoint and not adjacent; the one that was used last comes last
}

// emptyRange is the offsets from and up to, but not including, to.
type emptyRange struct {
	from int64
	to   position
}

// maxEmptyRanges bounds the list.
const maxEmptyRanges = 16

// add remembers one more range.
func (s *emptyRanges) add(add emptyRange) {
	if add.from >= add.to.offset {
		return
	}
	s.list = slices.DeleteFunc(s.list, func(x emptyRange) bool {
		if x.to.offset < add.from || x.from > add.to.offset {
			return false
		}
		add.from = min(add.from, x.from)
		if x.to.offset > add.to.offset {
			add.to = x.to
		}
		return true
	})
	if len(s.list) == maxEmptyRanges {
		s.list = slices.Delete(s.list, 0, 1)
	}
	s.list = append(s.list, add)
}

// skip returns the first position at or after the given one where there may be a record.
func (s *emptyRanges) skip(at position) position {
	for i, x := range slices.Backward(s.list) {
		if x.from <= at.offset && at.offset < x.to.offset {
			s.list = append(slices.Delete(s.list, i, i+1), x)
			return x.to
		}
	}
	return at
}

// startOf returns the lowest offset from which there is no record up to the given one.
func (s *emptyRanges) startOf(offset int64) int64 {
	for _, x := range s.list {
		if x.from <= offset && offset <= x.to.offset {
			return x.from
		}
	}
	return offset
}
