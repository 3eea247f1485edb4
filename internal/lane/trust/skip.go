package trust

import (
	"math"
	"slices"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// Undo is a split partition that returns to its former owner, because a member has skipped records of a lane.
type Undo struct {
	Topic     string
	ID        [16]byte
	Partition int32
	// Offset is NoLimit, unless a leader of v0.5.0 has stored the entry. It had no fence, so no lane may be committed beyond this offset.
	Offset int64
	Owner  string // the member id of its last owner as a whole; "": not known
}

// NoLimit is an [Undo.Offset].
const NoLimit int64 = math.MaxInt64

// Skipped withholds lanes until they are switched off: only another skip could show whether the application has changed.
func (m *Memory) Skipped(evidence string) {
	m.Keep(lane.Finding{
		Kind: lane.FellBack, Cause: lane.CauseSkip, Restraint: lane.NoSplit | lane.MergeNow,
		Text: evidence + "; the group goes on with whole partitions from before the skipped records, so others may repeat; " +
			"give the application a view, or let it resume from its commits and then disable and enable its lanes",
	}, WhileEnabled)
}

// UndoOf returns the entry of a partition, or nil.
func (m *Memory) UndoOf(id [16]byte, partition int32) *Undo {
	if i := slices.IndexFunc(m.Undos, func(u Undo) bool { return u.ID == id && u.Partition == partition }); i >= 0 {
		return &m.Undos[i]
	}
	return nil
}

// AddUndo adds the entry of a partition, unless there is one.
func (m *Memory) AddUndo(u Undo) {
	if m.UndoOf(u.ID, u.Partition) == nil {
		m.Undos = append(m.Undos, u)
		m.changed = true
	}
}

// DropUndos removes the entries that match.
func (m *Memory) DropUndos(match func(Undo) bool) {
	before := len(m.Undos)
	m.Undos = slices.DeleteFunc(m.Undos, match)
	m.changed = m.changed || len(m.Undos) < before
}

// SetResumed sets [Memory.Resumed].
func (m *Memory) SetResumed(resumed bool) {
	m.changed = m.changed || m.Resumed != resumed
	m.Resumed = resumed
}

// SetResumesAfter sets [Memory.ResumesAfter].
func (m *Memory) SetResumesAfter(after bool) {
	m.changed = m.changed || m.ResumesAfter != after
	m.ResumesAfter = after
}

// KeptFor returns the first finding of a cause, or nil.
func (m *Memory) KeptFor(cause lane.Cause) *Kept {
	if i := slices.IndexFunc(m.Kept, func(k Kept) bool { return k.Cause == cause }); i >= 0 {
		return &m.Kept[i]
	}
	return nil
}
