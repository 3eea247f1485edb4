package image

import (
	"maps"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// LaneTable replaces the lane table of a topic whose sequence is one less, or a missing one. It is stale unless the image knows the topic
// under that id. The state keeps the table, which must not be changed afterwards.
type LaneTable struct{ *lane.Table }

func (*LaneTable) record() {}

// laneState is the part of [State] that lanes add beside the groups.
type laneState struct {
	tables   map[string]*lane.Table // by topic
	switches map[string]lane.Switch // by group
	dirty    []Key
	changes  uint64
}

// LaneTable returns the lane table of a topic, or nil. It has the id that [State.Topic] has.
func (st *State) LaneTable(topic string) *lane.Table { return st.lanes.tables[topic] }

// LaneTables returns a new list of all lane tables, by topic.
func (st *State) LaneTables() []*lane.Table {
	return slices.SortedFunc(maps.Values(st.lanes.tables), func(a, b *lane.Table) int { return strings.Compare(a.Topic, b.Topic) })
}

// LaneChanges grows whenever a lane table is stored or removed.
func (st *State) LaneChanges() uint64 { return st.lanes.changes }

func (st *State) applyLaneTable(r *LaneTable) Outcome {
	topic, old := st.topics[r.Topic], st.lanes.tables[r.Topic]
	if topic == nil || !topic.Known || topic.ID != r.ID ||
		old != nil && (r.Sequence != old.Sequence+1 || (r.First != old.First || r.Retired) && st.LanesHeld(r.Topic)) {
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	}
	if st.lanes.tables == nil {
		st.lanes.tables = make(map[string]*lane.Table)
	}
	st.lanes.tables[topic.Name] = r.Table
	st.laneTableChanged(topic.Name)
	return Outcome{}
}

func (st *State) laneTableChanged(topic string) {
	st.lanes.dirty = append(st.lanes.dirty, Key{KindLaneTable, topic})
	st.lanes.changes++
}

// dropOutdatedLaneTable removes the table of a topic that was deleted or recreated.
func (st *State) dropOutdatedLaneTable(name string) {
	if table, t := st.lanes.tables[name], st.topics[name]; table != nil && (t == nil || !t.Known || t.ID != table.ID) {
		delete(st.lanes.tables, name)
		st.laneTableChanged(table.Topic)
	}
}

// LanesHeld reports whether a member of any group holds a lane of a topic. Its cost grows with the number of groups.
func (st *State) LanesHeld(topic string) bool {
	return !plant.NumberReused && slices.ContainsFunc(st.order, func(im *Group) bool {
		return im.IsRange() && slices.ContainsFunc(im.Ranges.Partitions, func(p *PartitionImage) bool {
			return p.Lanes != nil && p.Topic == topic && im.Ranges.PlainHolds(p)
		})
	})
}

// laneKeys lists the keys of all lane tables and modes, in their order.
func (st *State) laneKeys() (keys []Key) {
	for _, t := range st.LaneTables() {
		keys = append(keys, Key{KindLaneTable, t.Topic})
	}
	for _, name := range st.SwitchedGroups() {
		keys = append(keys, Key{KindLaneSwitch, name})
	}
	return keys
}

// laneRecord returns the record that rebuilds a lane table or mode; nil if it is gone.
func (st *State) laneRecord(key Key) Record {
	if t := st.lanes.tables[key.Name]; key.Kind == KindLaneTable && t != nil {
		return &LaneTable{t}
	}
	if s, ok := st.lanes.switches[key.Name]; key.Kind == KindLaneSwitch && ok {
		return NewLaneSwitch(key.Name, s)
	}
	return nil
}

func (st *State) takeDirtyLanes(f func(key Key, r Record)) {
	slices.SortFunc(st.lanes.dirty, func(a, b Key) int {
		if a.Kind != b.Kind {
			return int(a.Kind) - int(b.Kind)
		}
		return strings.Compare(a.Name, b.Name)
	})
	for _, key := range slices.Compact(st.lanes.dirty) {
		f(key, st.laneRecord(key))
	}
	st.lanes.dirty = nil
}
