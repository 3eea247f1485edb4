package tasks

import "slices"

// Offset is an entry of a heartbeat's TaskOffsets or TaskEndOffsets: a sum over the task's changelogs.
type Offset struct {
	Task ID
	Sum  int64
}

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

// Of returns the sum of a task, and false if there is none.
func (o Offsets) Of(id ID) (int64, bool) {
	i, ok := slices.BinarySearchFunc(o, id, func(e Offset, id ID) int { return e.Task.Compare(id) })
	if !ok {
		return 0, false
	}
	return o[i].Sum, true
}

// Progress is a member's last report of its state stores. A list in a heartbeat replaces the earlier one; null keeps it.
type Progress struct {
	Offsets    Offsets // how far the member has restored each task
	EndOffsets Offsets // where the changelogs end, as far as the member knows
}

// Lag returns how many records of a task's changelogs the member has yet to restore, and false if it has not reported both sums.
func (p Progress) Lag(id ID) (int64, bool) {
	offset, ok := p.Offsets.Of(id)
	end, endOK := p.EndOffsets.Of(id)
	if !ok || !endOK || offset < 0 || end < 0 {
		return 0, false
	}
	return max(end-offset, 0), true
}
