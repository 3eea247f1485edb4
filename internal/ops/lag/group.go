package lag

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/internal/lane/progress"
	"github.com/coordinatord/coordinatord/internal/ops/lag/stall"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Group is the progress of a group, as a [Meter] takes it.
type Group struct {
	stall.Turnover
	Name    string
	Members int
	Active  time.Time  // its last commit or change of state
	Topics  []Topic    // by name
	Order   order.Rule // of its steps, cuts and parks
	Paused  bool       // by an operator, so it cannot stall
	Held    bool       // see [image.Group.HoldsCommit]; that is no stall either
	Readers progress.Readers
	MaxRate int32      // in records a second; 0: the group is not limited
	App     *scale.App // nil: the group is not that of an application that is scaled in place
}

// Topic is the progress of a group in a topic or view.
type Topic struct {
	Name string
	// Whole says that the group reads all partitions. Those without a position count from where their owners began to fetch,
	// or else from the log start.
	Whole     bool
	Positions []Position

	cuts     map[int32][]uint32 // by partition; see [Group.Cut]
	included bool               // see [Group.Include]
	parked   []Parked           // see [Group.Park]
}

// Position is the progress of a group in a partition.
type Position struct {
	ID        image.TopicID // zero: any topic of the name. A position under another id than the present one is ignored.
	Partition int32
	Steps     []Step // ascending, the first at slot 0
}

// Step says that the records of the slots from Lo to the next step are processed below Offset; -1: none is.
type Step struct {
	Lo     uint32
	Offset int64
}

// GroupOf copies a group's progress from its replicated state. lanesOn says that the next member of an empty group would resume its lanes.
func GroupOf(im *image.Group, lanesOn bool) Group {
	g := Group{Name: im.Name, Members: len(im.Members), Order: im.Order, Paused: im.IsPaused(), Held: im.HoldsCommit()}
	for i := range im.Members {
		// Static members, and Kafka Streams with the classic protocol, stop without leaving.
		if m := &im.Members[i]; m.InstanceID != nil || im.Protocol == consumerproto.StreamsAssignor {
			g.Linger = max(g.Linger, time.Duration(m.SessionTimeout)*time.Millisecond)
		}
	}
	active := im.StateTime
	for _, offsets := range im.Topics {
		t := g.topic(offsets.Topic.Name)
		offsets.Each(func(partition int32, o image.Offset) {
			active = max(active, o.CommitTime)
			t.Positions = append(t.Positions, Position{offsets.ID, partition, stepsOf(im, offsets, partition, o.Offset, lanesOn)})
		})
	}
	for _, k := range im.Parked() {
		g.Park(k.Topic, k.Partition, k.Slot)
	}
	g.Active = time.UnixMilli(active)
	whole := im.WholeTopics()
	for _, name := range whole.Topics() {
		g.topic(name)
	}
	for i := range g.Topics {
		g.Topics[i].Whole = whole.Has(g.Topics[i].Name)
	}
	return g
}

func stepsOf(im *image.Group, offsets *image.Offsets, partition int32, committed int64, lanesOn bool) (steps []Step) {
	frontier := im.ActiveFrontier(offsets.Topic.Name, offsets.ID, partition)
	if frontier == nil && len(im.Members) == 0 && im.Ranges != nil {
		// The next workers or lanes go on from the frontier that the last ones have left.
		if p := im.Ranges.Partition(offsets.Topic.Name, offsets.ID, partition); p != nil && (p.Lanes == nil || lanesOn) {
			if low, _ := p.Frontier.Low(keyrange.Whole()); low.Offset == committed {
				frontier = &p.Frontier
			}
		}
	}
	if frontier == nil {
		return []Step{{0, committed}}
	}
	for r, at := range frontier.All() {
		steps = append(steps, Step{r.Lo, at.Offset})
	}
	return steps
}

// topic returns a topic of the group, and adds it if it is missing.
func (g *Group) topic(name string) *Topic {
	i, ok := slices.BinarySearchFunc(g.Topics, name, func(t Topic, name string) int { return cmp.Compare(t.Name, name) })
	if !ok {
		g.Topics = slices.Insert(g.Topics, i, Topic{Name: name})
	}
	return &g.Topics[i]
}

// OffsetOf returns the offset below which the records of a slot are processed, if the group has a position in its partition.
func (g *Group) OffsetOf(topic string, id image.TopicID, partition int32, slot uint32) (offset int64, ok bool) {
	t := find(g.Topics, topic, func(t *Topic) string { return t.Name })
	for i := 0; t != nil && i < len(t.Positions); i++ {
		if p := &t.Positions[i]; p.Partition == partition && (p.ID == id || p.ID == image.TopicID{} && !ok) {
			offset, ok = p.Steps[sort.Search(len(p.Steps), func(i int) bool { return p.Steps[i].Lo > slot })-1].Offset, true
		}
	}
	return offset, ok
}

// Include lists all partitions of a topic in the result, also those that the group is not known to read.
func (g *Group) Include(topic string) { g.topic(topic).included = true }

// Cut divides a partition before a slot, so that [PartitionLag.Slots] can tell the slots before it from the others.
func (g *Group) Cut(topic string, partition int32, slot uint32) {
	if t := find(g.Topics, topic, func(t *Topic) string { return t.Name }); t != nil {
		if t.cuts == nil {
			t.cuts = make(map[int32][]uint32)
		}
		t.cuts[partition] = append(t.cuts[partition], slot)
	}
}

// find returns the element with a key in a list that is sorted by it, or nil.
func find[T any, K cmp.Ordered](sorted []T, key K, keyOf func(*T) K) *T {
	i := sort.Search(len(sorted), func(i int) bool { return keyOf(&sorted[i]) >= key })
	if i == len(sorted) || keyOf(&sorted[i]) != key {
		return nil
	}
	return &sorted[i]
}
