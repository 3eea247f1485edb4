package trust

import (
	"math"
	"slices"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// Memory is the replicated state of the trust in a group. The zero value is that of a group without a history.
type Memory struct {
	State     State
	FallBacks uint8   // since the group was last trusted; at most 3
	Pace      Pace    // before the last split
	Kept      []Kept  // at most MaxKept, beside those about the whole group
	Merges    []Merge // at most MaxMerges
	Undos     []Undo  // at most one for each partition
	// Told has the last offset that a challenge has told in each of at most MaxMerges partitions. A client may still have it in a map.
	Told []Merge
	// Resumed says that a member has passed a challenge, or was seen by v0.5.0 to resume a whole partition at its committed offset.
	Resumed bool
	// ResumesAfter says that the last member that was seen to begin has done so one offset after the committed one.
	ResumesAfter bool

	changed bool
}

// The bounds of a [Memory].
const (
	MaxKept   = 100
	MaxMerges = 256
)

// Kept is a finding that outlasts its evidence.
type Kept struct {
	lane.Finding
	Until int64 // Unix milliseconds, WhileMembers or WhileEnabled
}

// The lifetimes of a [Kept] finding that are no time. None outlasts the group, or its lanes being switched off.
const (
	WhileMembers int64 = 0
	WhileEnabled int64 = math.MaxInt64
)

// Ended reports whether the finding's time has passed at wall, in Unix milliseconds.
func (k *Kept) Ended(wall int64) bool { return k.Until != WhileMembers && wall >= k.Until }

func (k *Kept) isFallBack() bool {
	return k.Restraint.Has(lane.MergeNow) && k.Until != WhileMembers && k.Cause != lane.CauseSkip
}

// Merge is a partition that was merged, and whose owner has yet to be seen going on from there.
type Merge struct {
	Topic     string
	ID        [16]byte
	Partition int32
	Offset    int64 // the committed offset after the merge
}

// Keep adds a finding unless it is there, in which case only its restraint is added. Beyond MaxKept, only one about the whole
// group is added.
func (m *Memory) Keep(f lane.Finding, until int64) {
	switch i := slices.IndexFunc(m.Kept, func(k Kept) bool { return k.Same(&f) }); {
	case i >= 0 && !m.Kept[i].Restraint.Has(f.Restraint):
		m.Kept[i].Restraint |= f.Restraint
		m.changed = true
	case i < 0 && (len(m.Kept) < MaxKept || f.Topic == "" && f.Member == ""):
		m.Kept = append(m.Kept, Kept{f, until})
		m.changed = true
	}
}

// Drop removes the findings that match.
func (m *Memory) Drop(match func(*Kept) bool) {
	for i := len(m.Kept) - 1; i >= 0; i-- {
		if match(&m.Kept[i]) {
			m.Kept = slices.Delete(m.Kept, i, i+1)
			m.changed = true
		}
	}
}

func (m *Memory) dropFallBack() { m.Drop((*Kept).isFallBack) }

func (m *Memory) hasFallBack() bool {
	return slices.ContainsFunc(m.Kept, func(k Kept) bool { return k.isFallBack() })
}

// Merged adds a merge, unless there are MaxMerges.
func (m *Memory) Merged(merge Merge) {
	if len(m.Merges) < MaxMerges {
		m.Merges = append(m.Merges, merge)
		m.changed = true
	}
}

// Tell notes the offset of a challenge, in place of the partition's former one.
func (m *Memory) Tell(told Merge) {
	if slices.Contains(m.Told, told) {
		return
	}
	m.Told = slices.DeleteFunc(m.Told, func(t Merge) bool { return t.ID == told.ID && t.Topic == told.Topic && t.Partition == told.Partition })
	if len(m.Told) < MaxMerges {
		m.Told, m.changed = append(m.Told, told), true
	}
}

// DropMerges removes the merges that match.
func (m *Memory) DropMerges(match func(Merge) bool) {
	before := len(m.Merges)
	m.Merges = slices.DeleteFunc(m.Merges, match)
	m.changed = m.changed || len(m.Merges) < before
}

// Emptied forgets the parts that end with the group's last member. Merges and undos are among them: an operator may now reset the offsets.
func (m *Memory) Emptied() {
	m.Drop(func(k *Kept) bool { return k.Until == WhileMembers || k.Member != "" })
	m.DropMerges(func(Merge) bool { return true })
	m.DropUndos(func(Undo) bool { return true })
	m.Told, m.changed = nil, m.changed || len(m.Told) > 0
}

// TakeChanged reports whether a method has changed the memory since the last call.
func (m *Memory) TakeChanged() bool {
	changed := m.changed
	m.changed = false
	return changed
}

// IsZero reports whether there is nothing to store.
func (m *Memory) IsZero() bool {
	return m.State == Whole && m.FallBacks == 0 && len(m.Kept)+len(m.Merges)+len(m.Told) == 0 && !m.HasStarts()
}

// HasStarts reports whether the memory has any fact about where members begin, for which the first stored format has no room.
func (m *Memory) HasStarts() bool { return m.Resumed || m.ResumesAfter || len(m.Undos) > 0 }

// Valid reports whether decoded values are within their bounds.
func (m *Memory) Valid() bool {
	return m.State <= BackedOff && m.FallBacks <= maxFallBacks && m.Pace.Interval >= 0 && m.Pace.Interval <= maxPatience &&
		max(len(m.Merges), len(m.Told)) <= MaxMerges
}

// Clone returns a copy that shares no slice.
func (m *Memory) Clone() Memory {
	return Memory{
		State: m.State, FallBacks: m.FallBacks, Pace: m.Pace, Kept: slices.Clone(m.Kept), Merges: slices.Clone(m.Merges),
		Undos: slices.Clone(m.Undos), Told: slices.Clone(m.Told), Resumed: m.Resumed, ResumesAfter: m.ResumesAfter,
	}
}
