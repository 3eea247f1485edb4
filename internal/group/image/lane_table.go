package image

import (
	"maps"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// LaneTable replaces the lane table of a topic whose sequence is one less, or a missing one. It is stale unless the image knows the topic
// under that id. The state keeps the table, which must not be changed afterwards.
type LaneTable struct{ *lane.Table }

// LaneDiff has the effect of the [LaneTable] that it leads to. It is also stale if that table is not valid.
type LaneDiff struct{ *lane.Diff }

func (*LaneDiff) record() {}

func (*LaneTable) record() {}

// laneState is the part of [State] that lanes add beside the groups.
type laneState struct {
	tables   map[string]*lane.Table   // by topic
	switches map[string]lane.Switch   // by group
	trust    map[string]*trust.Memory // by group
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

func (st *State) applyLaneDiff(d *lane.Diff) Outcome {
	old := st.lanes.tables[d.Topic]
	next := old.With(d)
	if old == nil && d.Sequence != 1 || !next.Valid() {
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	}
	return st.applyLaneTable(next)
}

// mayReplace reports whether a table is the successor of another, and takes no number from a member.
func (st *State) mayReplace(old, next *lane.Table) bool {
	if next.Sequence != old.Sequence+1 || (next.First != old.First || next.Retired) && st.LanesHeld(next.Topic) {
		return false
	}
	return !slices.ContainsFunc(next.Moved, func(group string) bool {
		return !slices.Contains(old.Moved, group) && st.Group(group).HoldsLanes(next.Topic)
	})
}

func (st *State) applyLaneTable(next *lane.Table) Outcome {
	topic, old := st.topics[next.Topic], st.lanes.tables[next.Topic]
	if topic == nil || !topic.Known || topic.ID != next.ID || old != nil && !st.mayReplace(old, next) {
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	}
	if st.lanes.tables == nil {
		st.lanes.tables = make(map[string]*lane.Table)
	}
	st.lanes.tables[topic.Name] = next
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

// LanesHeld reports whether a member of any group holds a lane of a topic. Groups that have moved to the numbers of the grown topic do not
// count. Its cost grows with the number of groups.
func (st *State) LanesHeld(topic string) bool {
	table := st.lanes.tables[topic]
	return slices.ContainsFunc(st.order, func(im *Group) bool {
		return im.HoldsLanes(topic) && (table == nil || !slices.Contains(table.Moved, im.Name))
	})
}

// HoldsLanes reports whether a member of a group, which may be nil, holds a lane of a topic.
func (im *Group) HoldsLanes(topic string) bool {
	return !plant.NumberReused && im != nil && im.IsRange() && slices.ContainsFunc(im.Ranges.Partitions, func(p *PartitionImage) bool {
		return p.Lanes != nil && p.Topic == topic && im.Ranges.PlainHolds(p)
	})
}

// StopsOthers reports whether a hold would stop a lane that a member of another group holds. Its cost grows with the number of groups.
func (st *State) StopsOthers(topic string, id TopicID, h *lane.Hold) bool {
	if h.IsWhole() {
		return slices.ContainsFunc(st.order, func(im *Group) bool { return im.Name != h.Group && st.stopsWholeOf(im, topic, h) })
	}
	for _, im := range st.order {
		if !im.IsRange() || im.Name == h.Group {
			continue
		}
		p := im.Ranges.Partition(topic, id, h.Partition)
		if p == nil || p.Lanes == nil {
			continue
		}
		for r := range p.Cut() {
			w := p.SoleOwner(r).Worker
			if im.Ranges.IsPlain(w) && h.Stops(lane.Client(im.Members[im.Ranges.Holders[w].Member].Client), lane.Lane{Partition: h.Partition, Range: r}) {
				return true
			}
		}
	}
	return false
}

// stopsWholeOf reports whether a hold for a whole partition applies to its owner in a group of any kind.
func (st *State) stopsWholeOf(im *Group, topic string, h *lane.Hold) (stops bool) {
	applies := func(m MemberImage) bool {
		return h.Stops(lane.Client(m.Client), lane.Lane{Partition: h.Partition, Range: h.Ranges[0]})
	}
	if slices.ContainsFunc(im.Members, applies) {
		st.EachHeld(im, func(member int, name string, _, number int32) {
			stops = stops || name == topic && number == h.Partition && applies(im.Members[member])
		})
	}
	return stops
}

// laneKeys lists the keys of all lane tables, modes and memories of trust, in their order.
func (st *State) laneKeys() (keys []Key) {
	for _, t := range st.LaneTables() {
		keys = append(keys, Key{KindLaneTable, t.Topic})
	}
	for _, name := range st.SwitchedGroups() {
		keys = append(keys, Key{KindLaneSwitch, name})
	}
	for _, name := range slices.Sorted(maps.Keys(st.lanes.trust)) {
		keys = append(keys, Key{KindLaneTrust, name})
	}
	return keys
}

// laneRecord returns the record that rebuilds a lane table, mode or memory of trust; nil if it is gone.
func (st *State) laneRecord(key Key) Record {
	if t := st.lanes.tables[key.Name]; key.Kind == KindLaneTable && t != nil {
		return &LaneTable{t}
	}
	if m := st.lanes.trust[key.Name]; key.Kind == KindLaneTrust && m != nil {
		return &LaneTrust{Group: key.Name, Memory: m.Clone()}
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
