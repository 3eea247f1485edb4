package coordinator

import (
	"context"
	"slices"
	"sync"

	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/fetch/starts"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/keyrange"
)

// On Kafka one commit covers all keys of a partition. In a view most clients commit only the virtual partitions that have had records, and
// auto.offset.reset=latest would skip the later records of the others. So once a real partition has a commit, its virtual partitions
// without an offset get the one at which the group began there, or in doubt the log start. It does not matter who has committed.
//
// The next rounds store these offsets, and so does an OffsetFetch that comes sooner, so no client sees a real partition with only some.

// gap is a virtual partition without an offset whose real partition has a commit.
type gap struct {
	real   starts.Key
	commit int64 // the lowest in the real partition
	start  starts.Start
	known  bool // otherwise start is zero
	// inherits says that the real partition has commits under another name. Its keys began there, each at its own position, so the
	// fetches of the others do not tell its start.
	inherits bool
	// positioned says that these commits give it a position, which OffsetFetch returns for a partition without an offset.
	positioned bool
}

func (g *gap) isKnown() bool { return g != nil && g.known }

// isSettled reports whether the gap may be filled without a member that asks for it. The log start must not replace a position.
func (g *gap) isSettled() bool { return g.known || !g.positioned }

// findStarts looks at the wanted real partitions, and gives the gaps among offsets their starts. It returns those that are certain.
// A frozen daemon delays it by a second.
func (a *Advancer) findStarts(ctx context.Context, wanted map[starts.Key]bool, offsets []groupOffset) map[starts.Key]starts.Start {
	if len(wanted) == 0 {
		return nil
	}
	found := a.Starts.Find(ctx, wanted)
	for _, o := range offsets {
		if g := o.gap; g != nil && !g.inherits {
			g.start, g.known = found[g.real]
			if g.start.Stored && g.commit < g.start.Offset { // the members have gone back, and nobody has seen how far
				g.start, g.known = starts.Start{}, false
			}
			g.start.Offset = min(g.start.Offset, g.commit)
		}
	}
	return found
}

// from returns the offset at which the gap's search begins; -1: the log start.
func (g *gap) from() int64 {
	if !g.known || g.start.Earliest {
		return -1
	}
	return g.start.Offset
}

// fill gives a gap its start, advanced if the result has a cursor.
func (o viewOffset) fill(r *cursor.Result) (image.RestedPartition, bool) {
	b := r.Bounds
	a := image.Advance{First: true, Origin: keyrange.Position{Offset: b.Start, LeaderEpoch: keyrange.NoLeaderEpoch}}
	if !o.gap.start.Earliest {
		a.MarkBegun()
	}
	truncated := o.gap.from() > b.High
	if !truncated {
		a.Origin.Offset = max(b.Start, o.gap.from())
	}
	m := image.RestedPartition{From: -1, To: a.Origin.Offset, LeaderEpoch: keyrange.NoLeaderEpoch, Advance: witnessed(a, b)}
	if len(r.Next) > 0 && !truncated && r.Next[0].Offset > m.To {
		m.To, m.LeaderEpoch = r.Next[0].Offset, r.Next[0].BatchEpoch
	}
	return m, true
}

// realPartitions tells the state of the real partitions of a view that a group reads.
type realPartitions struct {
	group   string
	of      *view.View
	views   groupViews
	commits map[int32]int64 // the lowest of each that has a client's commit
	names   func() topicNames
	running bool // otherwise it is not known whether the members keep the names apart
}

// realPartitionsOf takes offsets that may be nil.
func (a *Advancer) realPartitionsOf(st *image.State, views groupViews, im *image.Group, v *view.View, offsets *image.Offsets) realPartitions {
	names := sync.OnceValue(func() topicNames {
		if a.SeparateOffsets {
			return nil
		}
		return namesOf(st, views.named, im.Name, Topic{Name: v.Topic, ID: v.TopicID, Partitions: v.RealPartitions()}, nil, nil)
	})
	all := realPartitions{im.Name, v, views, make(map[int32]int64), names, len(im.Members) > 0}
	for partition := int32(0); offsets != nil && partition < v.Size(); partition++ {
		if at := offsetIn(offsets, partition).commit().Offset; at >= 0 {
			if lowest, ok := all.commits[v.Real(partition)]; !ok || at < lowest {
				all.commits[v.Real(partition)] = at
			}
		}
	}
	return all
}

func (all realPartitions) key(virtual int32) starts.Key {
	return startKey(all.group, all.of, all.of.Real(virtual))
}

func startKey(group string, v *view.View, realPartition int32) starts.Key {
	return starts.Key{Group: group, View: v.Name, ID: v.ID, Partition: realPartition, Size: v.Size()}
}

// gapAt returns the gap of a virtual partition without an offset; nil if it is none. A level has its own rule for such tasks.
func (all realPartitions) gapAt(virtual int32) *gap {
	k := all.key(virtual)
	commit, ok := all.commits[k.Partition]
	if !ok || all.views.levelOf(k.Group, k.View, k.Partition) != nil {
		return nil
	}
	g, names := &gap{real: k, commit: commit}, all.names()
	i := slices.IndexFunc(names, func(n *topicName) bool { return n.Name == k.View })
	if i < 0 || !names.committedBeside(names[i], k.Partition) {
		return g
	}
	at, ok := names.position(names[i], virtual, nil)
	if ok && at.unstable {
		return nil
	}
	g.inherits, g.positioned = true, ok
	if ok && at.known && all.running {
		g.start.Offset, g.known = at.Offset, true
	}
	return g
}

// awaited reports whether a group may yet commit in a real partition that it has begun. Otherwise Kafka too would forget its start.
func awaited(im *image.Group) bool { return len(im.Members) > 0 || len(im.Staged) > 0 }

// withGaps returns the real partitions of the gaps among offsets.
func withGaps(offsets []groupOffset) map[starts.Key]bool {
	wanted := make(map[starts.Key]bool)
	for _, o := range offsets {
		if o.gap != nil {
			wanted[o.gap.real] = true
		}
	}
	return wanted
}

// wantedStarts returns the real partitions whose starts matter, and whether each has a gap. The book forgets all others.
func (a *Advancer) wantedStarts(st *image.State, offsets []groupOffset) map[starts.Key]bool {
	if a.Starts == nil {
		return nil
	}
	wanted, views := withGaps(offsets), a.views()
	a.Starts.Keep(func(k starts.Key) bool {
		im, v := st.Group(k.Group), views.find(k.Group, k.View)
		switch {
		case wanted[k]:
			return true
		case im == nil || v == nil || v.ID != k.ID || v.Size() != k.Size || !awaited(im) || hasCommit(im, v, k.Partition):
			return false
		}
		wanted[k] = false
		return true
	})
	return wanted
}

func hasCommit(im *image.Group, v *view.View, partition int32) bool {
	offsets := im.PlainOffsets(v.Name, v.ID)
	for bucket := int32(0); offsets != nil && bucket < v.RuleOf(partition).Factor; bucket++ {
		if offsetIn(offsets, v.Virtual(partition, bucket)).commit().Offset >= 0 {
			return true
		}
	}
	return false
}

// gapsFor returns the gaps among the partitions of a view that a client asks for; nil for clientID stands for a listing of all offsets.
// It notes that a member begins the others without an offset.
func (a *Advancer) gapsFor(st *image.State, im *image.Group, views groupViews, asked image.PartitionSet, clientID *string) (gaps []groupOffset) {
	v := views.find(im.Name, asked.Topic)
	if a.Starts == nil || v == nil {
		return nil
	}
	offsets := im.PlainOffsets(v.Name, v.ID)
	missing := slices.DeleteFunc(slices.Clone(asked.Partitions), func(partition int32) bool {
		return !v.Has(partition) || offsets != nil && offsetIn(offsets, partition).stored != noOffset
	})
	if len(missing) == 0 {
		return nil
	}
	member := clientID != nil && im.MayHaveClient(*clientID) && im.WholeTopics().Has(v.Name)
	a.resumeStartsOf(im, views)
	all := a.realPartitionsOf(st, views, im, v, offsets)
	holders := sync.OnceValue(func() map[int32][]starts.Reader { return holdersOf(st, im, v) })
	for _, partition := range missing {
		switch g := all.gapAt(partition); {
		case g != nil && (member || !g.positioned):
			gaps = append(gaps, groupOffset{groupPartition{im.Name, v.ID, partition}, viewOffset{stored: noOffset, gap: g}, v})
		case member:
			k := all.key(partition)
			a.Starts.Told(k, starts.Reader{ClientID: *clientID, Number: partition}, func() []starts.Reader { return holders()[k.Partition] })
		}
	}
	return gaps
}

// holdersOf returns the readers of a view by real partition.
func holdersOf(st *image.State, im *image.Group, v *view.View) map[int32][]starts.Reader {
	holders := make(map[int32][]starts.Reader)
	st.EachHeld(im, func(member int, topic string, partition, _ int32) {
		if topic == v.Name && v.Has(partition) {
			holders[v.Real(partition)] = append(holders[v.Real(partition)], starts.Reader{ClientID: im.Members[member].Client.ID, Number: partition})
		}
	})
	return holders
}

// undecided returns those partitions of a view whose real partition has no commit but that of an open transaction.
func undecided(im *image.Group, v *view.View, partitions []int32) []int32 {
	if v == nil || len(im.Staged) == 0 {
		return nil
	}
	first := make(map[int32]bool)
	for _, staged := range im.Staged {
		for _, p := range staged.Partitions {
			if p.Topic != v.Name || !v.Has(p.Partition) {
				continue
			}
			if _, seen := first[v.Real(p.Partition)]; !seen {
				first[v.Real(p.Partition)] = !hasCommit(im, v, v.Real(p.Partition))
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(partitions), func(partition int32) bool { return !v.Has(partition) || !first[v.Real(partition)] })
}

// reportDoubts reports each view in which a gap gets the log start.
func (a *Advancer) reportDoubts(offsets []groupOffset, results []cursor.Result, filled func(*gap) bool) {
	reported := make(map[groupPartition]bool)
	for i, o := range offsets {
		k := groupPartition{group: o.group, view: o.view}
		if o.gap != nil && !o.gap.known && filled(o.gap) && results[i].Code == 0 && !reported[k] {
			reported[k] = true
			a.StartUnknown(o.group, o.of.Name)
		}
	}
}

// forGap returns the offset that a requester gets for a gap. False: it has to ask again, since without an offset it might skip records.
func (o viewOffset) forGap(r *cursor.Result, by requester) (keyrange.Position, bool) {
	switch code := image.Code(r.Code); {
	case code == image.None:
		m, _ := o.fill(r)
		return viewOffset{stored: keyrange.Position{Offset: m.To, LeaderEpoch: m.LeaderEpoch}, advance: &m.Advance}.fetched(r, by), true
	case o.gap.known:
		return keyrange.Position{Offset: o.gap.from(), LeaderEpoch: keyrange.NoLeaderEpoch}, true
	default: // a log that is denied or gone must not hold up the member's other topics
		return noOffset, code == image.TopicAuthorizationFailed || code == image.UnknownTopicID
	}
}
