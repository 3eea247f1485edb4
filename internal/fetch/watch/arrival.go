package watch

import (
	"slices"
	"sort"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

const (
	maxMarks = 64
	// markMillis is the resolution of arrival times. A busy log grows with every response to Fetch.
	markMillis = 100
)

// mark says that the high watermark was seen at end from first to last, in Unix milliseconds.
type mark struct{ end, first, last int64 }

// marks ascend by end.
type marks []mark

func (ms *marks) add(end, now int64) {
	if n := len(*ms); n > 0 {
		if m := &(*ms)[n-1]; end == m.end || now-m.first < markMillis {
			m.end, m.last = end, now
			return
		}
	}
	*ms = append(*ms, mark{end, now, now})
	if len(*ms) > maxMarks {
		*ms = ms.thinned(now)
	}
}

// thinned drops one mark. Marks thin out with age, so that the error is a similar part of any age.
func (ms *marks) thinned(now int64) marks {
	m := *ms
	loss := func(i int) float64 { return float64(m[i+1].first-m[i-1].last) / float64(max(1, now-m[i+1].first)) }
	least := 1
	for i := 2; i < len(m)-1; i++ {
		if loss(i) < loss(least) {
			least = i
		}
	}
	return slices.Delete(m, least, least+1)
}

// truncate forgets the offsets from end on.
func (ms *marks) truncate(end int64) {
	if i := ms.after(end - 1); i < len(*ms) {
		*ms = (*ms)[:i+1]
		(*ms)[i].end = end
	}
}

// after returns the index of the first mark whose log has an offset.
func (ms *marks) after(offset int64) int {
	return sort.Search(len(*ms), func(i int) bool { return (*ms)[i].end > offset })
}

// around returns the marks before and after the arrival of an offset. They are the same if it was there at the first one.
func (w *Watch) around(log fetch.Log, offset int64) (before, after mark, known bool) {
	e := w.find(log)
	if e == nil {
		return before, after, false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	i := e.marks.after(offset)
	if i == len(e.marks) {
		return before, after, false
	}
	return e.marks[max(0, i-1)], e.marks[i], true
}

// Arrival returns when a log was first seen to have an offset; false if it has not been. The record may be older.
func (w *Watch) Arrival(log fetch.Log, offset int64) (at time.Time, known bool) {
	_, after, known := w.around(log, offset)
	if !known {
		return time.Time{}, false
	}
	return time.UnixMilli(after.first), true
}

// AppendTime estimates when an offset was written, as if the log grew evenly between two responses. It returns false if the offset was
// there at the first response, or is not yet.
func (w *Watch) AppendTime(log fetch.Log, offset int64) (at time.Time, known bool) {
	before, after, _ := w.around(log, offset)
	if before == after {
		return time.Time{}, false
	}
	part := float64(offset+1-before.end) / float64(after.end-before.end)
	return time.UnixMilli(before.last + int64(part*float64(after.first-before.last))), true
}
