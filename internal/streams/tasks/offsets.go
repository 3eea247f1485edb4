package tasks

import (
	"math"
	"slices"
)

// Offset is an entry of a heartbeat's TaskOffsets or TaskEndOffsets: a sum over the task's changelogs.
type Offset struct {
	Task ID
	Sum  int64
}

// known is false for the largest value, by which the client says that it does not know the sum.
func (o Offset) known() bool { return o.Sum >= 0 && o.Sum != math.MaxInt64 }

// Offsets has at most one entry for each task, in the order of [ID.Compare].
type Offsets []Offset

// NewOffsets sorts entries in place. If a task has several, it returns that task and false.
func NewOffsets(entries []Offset) (offsets Offsets, duplicate ID, ok bool) {
	slices.SortFunc(entries, func(a, b Offset) int { return a.Task.Compare(b.Task) })
	for i := 1; i < len(entries); i++ {
		if entries[i].Task == entries[i-1].Task {
			return nil, entries[i].Task, false
		}
	}
	return entries, ID{}, true
}

// Of returns the sum of a task, and false if there is none or it is unknown.
func (o Offsets) Of(id ID) (int64, bool) {
	i, ok := slices.BinarySearchFunc(o, id, func(e Offset, id ID) int { return e.Task.Compare(id) })
	if !ok || !o[i].known() {
		return 0, false
	}
	return o[i].Sum, true
}
