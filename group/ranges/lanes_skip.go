package ranges

import (
	"slices"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/guard"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Each lane is a new partition to the application, which may begin those at the log end. On Kafka it would have kept the whole partition and
// skipped nothing. So the split is undone: the frontier returns to where the lanes were granted, whatever has been committed since, and the
// partition to its former owner, the one process that is known to go on with it.

// takeSkips begins that for the skips that an inspection has found.
func (g *Group) takeSkips() {
	l := g.lanes
	if s := g.Observed.TakeWholeSkip(); s != nil {
		l.seeksToEnd = l.wasAtEnd(layout.NewKey(s.Topic, g.Durable.PresentID(s.Topic, image.TopicID{}), s.Partition), s.Offset)
	}
	evidence, from := g.Observed.TakeSkips()
	if evidence == "" || l.seeksToEnd || g.LaneOptions(g.Name).Force {
		return
	}
	l.guard.Skipped(evidence)
	for _, pi := range g.Image.Ranges.Partitions {
		if pi.Lanes == nil {
			continue
		}
		u := guard.Undo{Topic: pi.Topic, ID: pi.ID, Partition: pi.Partition, Offset: guard.NoLimit, Owner: g.Observed.LastOwner(pi)}
		for _, s := range from {
			if s.Topic == pi.Topic && s.Partition == pi.Partition {
				u.Offset = min(u.Offset, s.Offset)
			}
		}
		l.guard.AddUndo(u)
	}
}

// wasAtEnd reports whether a first fetch had reached the log end from about the time of its grant. The verdict comes seconds later.
func (l *laneState) wasAtEnd(key layout.Key, offset int64) bool {
	if o := l.openings[key]; o != nil && o.end > 0 {
		return offset >= o.end
	}
	w := l.watches[key]
	return w != nil && len(w.ends) > 0 && offset >= w.ends[0].end
}

// undoSkips takes back the commits that came before the verdict, and forgets the partitions that are whole again and have an owner.
func (g *Group) undoSkips() {
	l := g.lanes
	l.guard.DropUndos(func(u guard.Undo) bool {
		pi := g.partitionOf(layout.NewKey(u.Topic, u.ID, u.Partition))
		return pi == nil || pi.Lanes == nil && pi.Owners.Len() > 0 || g.LaneOptions(g.Name).Force
	})
	if !l.mode.Enabled() { // the guard takes no step that would store it
		g.storeGuard()
	}
	for _, u := range l.guard.Undos {
		key := layout.NewKey(u.Topic, u.ID, u.Partition)
		pi, offset := g.partitionOf(key), max(u.Offset, g.logOf(key).start)
		if high, _ := pi.Frontier.High(keyrange.Whole()); high.Offset > offset {
			lower := layout.ChangeOf(image.ChangeLower, key, keyrange.Whole(), 0, 0)
			lower.Position = keyrange.Position{Offset: offset, LeaderEpoch: keyrange.NoLeaderEpoch}
			g.dueChanges = append(g.dueChanges, lower)
		}
	}
}

// undoOf returns nil unless the split of a partition is being undone. l may be nil.
func (l *laneState) undoOf(key layout.Key) *guard.Undo {
	if l == nil {
		return nil
	}
	return l.guard.UndoOf(key.ID, key.Partition)
}

// undoHolds keeps the records that would come again from the lanes of a partition, until their members have released them.
func (g *Group) undoHolds(key layout.Key, scoped []lane.Client) []lane.Hold {
	u := g.lanes.undoOf(key)
	if u == nil || u.Offset == guard.NoLimit || !g.hasLanes(key) {
		return nil
	}
	return []lane.Hold{{
		Group: g.Name, Partition: key.Partition, Ranges: slices.Collect(g.partitionOf(key).Cut()), Offset: u.Offset, Until: holdEnd(g.Wall), Clients: scoped,
	}}
}

// passesSkipped reports whether the commit of a lane would pass records that a member has skipped.
func (pc *plainCommit) passesSkipped(e *plainEntry) bool {
	u := pc.g.lanes.undoOf(e.Key)
	return u != nil && e.Offset > u.Offset
}

// dropPassing drops such a commit. A transaction is refused, since its output must not stay without the offset.
func (pc *plainCommit) dropPassing(e *plainEntry, p *image.RangePartition) image.Code {
	if pc.inTxn {
		return image.IllegalGeneration
	}
	drop(e, p)
	return image.None
}

// restoreOwner gives a column whose split was undone to its former owner.
func (l *laneState) restoreOwner(col *column) {
	u, c := l.undoOf(col.keys[0]), col.class
	if u == nil || len(col.pieces) > 1 {
		return
	}
	if i := slices.IndexFunc(c.members, func(mb *member) bool { return mb.ID == u.Owner }); i >= 0 {
		col.pieces[0].Owner = c.members[i].workers[0].Number
	}
}
