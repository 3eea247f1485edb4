package lanes

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Each lane is a new partition to the application, which may begin those at the log end. On Kafka it would have kept the whole partition and
// skipped nothing. So the split is undone: the frontier returns to where the lanes were granted, whatever has been committed since, and the
// partition to its former owner, the one process that is known to go on with it.

// takeSkips begins that for the skips that an inspection has found.
func (pl *Planner) takeSkips() {
	if s := pl.group.Observed.TakeWholeSkip(); s != nil {
		pl.seeksToEnd = pl.wasAtEnd(layout.NewKey(s.Topic, pl.leader.Durable.PresentID(s.Topic, image.TopicID{}), s.Partition), s.Offset)
	}
	evidence, from := pl.group.Observed.TakeSkips()
	if evidence == "" || pl.seeksToEnd || pl.lanes.Options(pl.group.Name).Force {
		return
	}
	pl.watchdog.memory.Skipped(evidence)
	for _, pi := range pl.group.Image.Ranges.Partitions {
		if pi.Lanes == nil {
			continue
		}
		u := trust.Undo{Topic: pi.Topic, ID: pi.ID, Partition: pi.Partition, Offset: trust.NoLimit, Owner: pl.group.Observed.LastOwner(pi)}
		for _, s := range from {
			if s.Topic == pi.Topic && s.Partition == pi.Partition {
				u.Offset = min(u.Offset, s.Offset)
			}
		}
		pl.watchdog.memory.AddUndo(u)
	}
}

// wasAtEnd reports whether a first fetch had reached the log end from about the time of its grant. The verdict comes seconds later.
func (pl *Planner) wasAtEnd(key layout.Key, offset int64) bool {
	if o := pl.openings[key]; o != nil && o.end > 0 {
		return offset >= o.end
	}
	w := pl.watcher.watches[key]
	return w != nil && len(w.ends) > 0 && offset >= w.ends[0].end
}

// undoSkips takes back the commits that came before the verdict, and forgets the partitions that are whole again and have an owner.
func (wd *Watchdog) undoSkips() {
	wd.memory.DropUndos(func(u trust.Undo) bool {
		pi := wd.partitionOf(layout.NewKey(u.Topic, u.ID, u.Partition))
		return pi == nil || pi.Lanes == nil && pi.Owners.Len() > 0 || wd.lanes.Options(wd.group.Name).Force
	})
	if !wd.mode.Enabled() { // the watchdog takes no step that would store it
		wd.storeMemory()
	}
	for _, u := range wd.memory.Undos {
		key := layout.NewKey(u.Topic, u.ID, u.Partition)
		pi, offset := wd.partitionOf(key), max(u.Offset, wd.host.Log(key).Start)
		if high, _ := pi.Frontier.High(keyrange.Whole()); high.Offset > offset {
			lower := layout.ChangeOf(image.ChangeLower, key, keyrange.Whole(), 0, 0)
			lower.Position = keyrange.Position{Offset: offset, LeaderEpoch: keyrange.NoLeaderEpoch}
			wd.host.QueueChange(lower)
		}
	}
}

// UndoOf returns nil unless the split of a partition is being undone. wd may be nil.
func (wd *Watchdog) UndoOf(key layout.Key) *trust.Undo {
	if wd == nil {
		return nil
	}
	return wd.memory.UndoOf(key.ID, key.Partition)
}

// undoHolds keeps the records that would come again from the lanes of a partition, until their members have released them.
func (wd *Watchdog) undoHolds(key layout.Key, scoped []lane.Client) []lane.Hold {
	u := wd.UndoOf(key)
	if u == nil || u.Offset == trust.NoLimit || !wd.hasLanes(key) {
		return nil
	}
	return []lane.Hold{{
		Group: wd.group.Name, Partition: key.Partition, Ranges: slices.Collect(wd.partitionOf(key).Cut()), Offset: u.Offset, Until: holdEnd(wd.leader.Wall), Clients: scoped,
	}}
}

// restoreOwner gives a co-partitioned set whose split was undone to its former owner.
func (wd *Watchdog) restoreOwner(cp *copartitioned) {
	u, ts := wd.UndoOf(cp.keys[0]), cp.topicSet
	if u == nil || len(cp.pieces) > 1 {
		return
	}
	if i := slices.IndexFunc(ts.members, func(mb *Member) bool { return mb.ID == u.Owner }); i >= 0 {
		cp.pieces[0].Owner = ts.members[i].Workers[0].Number
	}
}
