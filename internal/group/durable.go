package group

import (
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
)

// Image returns the replicated state of the machine.
func (m *Machine) Image() *image.State { return m.image }

// Apply is [image.State.Apply], for records without a log index.
func (m *Machine) Apply(r image.Record) image.Outcome { return m.image.Apply(r) }

// ApplyAt is [image.State.ApplyAt]: it applies a record of the log entry with this index.
func (m *Machine) ApplyAt(index uint64, r image.Record) image.Outcome {
	return m.image.ApplyAt(index, r)
}

// TakeDirty is [image.State.TakeDirty]: it calls f for every group and topic that changed since the last call.
func (m *Machine) TakeDirty(f func(key image.Key, r image.Record)) { m.image.TakeDirty(f) }

// Hash is [image.State.Hash]: equal for machines that hold the same durable state.
func (m *Machine) Hash() uint64 { return m.image.Hash() }

// stateOf returns the state of a group as clients see it.
func (m *Machine) stateOf(im *image.Group) kind.State {
	if g := m.loaded[im.Name]; g != nil && !g.outdated() {
		return g.State
	}
	return kind.StateOf(im.Phase)
}

// protocolTypeOf returns the protocol type of a group as clients see it.
func (m *Machine) protocolTypeOf(im *image.Group) string {
	if g := m.loaded[im.Name]; g != nil && !g.outdated() {
		return g.ProtocolType
	}
	return im.ProtocolType
}

// Stats has counts of the image and the volatile state, for metrics.
type Stats struct {
	Groups, Members, Offsets, Delayed int
	GroupsByState                     map[string]int
	TasksByRole                       [len(tasks.AllRoles)]int // assigned in streams groups
}

// Stats returns the counts; its cost does not grow with the number of offsets.
func (m *Machine) Stats() Stats {
	var states [kind.StateCount]int
	s := Stats{Delayed: m.leader.Delayed, GroupsByState: make(map[string]int, kind.StateCount)}
	for _, im := range m.image.Groups() {
		states[m.stateOf(im)]++
		for i := 0; im.Streams != nil && i < len(im.Streams.Members); i++ {
			for role, set := range im.Streams.Members[i].Assigned {
				s.TasksByRole[role] += len(set)
			}
		}
	}
	s.Groups, s.Members, s.Offsets = m.image.Size()
	for i, n := range states {
		s.GroupsByState[kind.State(i).String()] = n
	}
	return s
}
