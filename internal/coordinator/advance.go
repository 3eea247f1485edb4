package coordinator

import (
	"context"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/fetch/starts"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/keyrange"
)

// AdvanceRounds is the number of the cursor loop's rounds from one [Advancer.Round] to the next.
const AdvanceRounds = 5

// Advancer lets the lag of groups that read views reach 0 (ADR 18). A consumer commits the offset after its last record, and the records
// of other virtual partitions follow it. The leader advances such offsets up to the next record of their own, or to the end of the log.
type Advancer struct {
	Views func() *view.Image
	// Apps returns the applications that are scaled in place, whose inputs are views too. It may be nil.
	Apps func() scale.Apps
	// Read calls a function with the replicated state, and waits for it.
	Read func(func(*image.State))
	// Ready reports whether this node leads. Propose replicates advanced offsets without waiting.
	Ready   func() bool
	Propose func([]*image.OffsetRest)
	// ReadsCommitted is true only if a group is known to skip the aborted records of a view. MayCompact is false only if a topic is known
	// not to be compacted. Neither blocks.
	ReadsCommitted func(group, view string) bool
	MayCompact     func(fetch.Log) bool
	// LeaderEpoch returns the newest leader epoch of a log that is known, -1 if none is. It does not block.
	LeaderEpoch func(fetch.Log) int32
	Now         func() time.Time
	// LookUp is [cursor.Loop.LookUp].
	LookUp func(context.Context, []cursor.Query) []cursor.Result
	// Starts finds where groups have begun; without it, gaps are not filled. StartUnknown reports that a gap gets the log start instead.
	Starts       *starts.Book
	StartUnknown func(group, view string)
	// ProposeStarts replicates where groups have begun, without waiting.
	ProposeStarts func([]*image.ViewStarts)
	// SeparateOffsets keeps a group's offsets under the names of a topic apart, in place of one position in all of them.
	SeparateOffsets bool

	commits map[groupPartition]int64 // the clients' offsets in the round before
}

// groupPartition names a virtual partition of a group. A view gets a new id when it is updated, since its partitions then have other records.
type groupPartition struct {
	group     string
	view      image.TopicID
	partition int32
}

type groupOffset struct {
	groupPartition
	viewOffset
	of *view.View
}

// groupViews has the views of all groups at one time.
type groupViews struct {
	named *view.Image
	apps  scale.Apps
}

func (a *Advancer) views() groupViews {
	if a.Apps == nil {
		return groupViews{named: a.Views()}
	}
	return groupViews{a.Views(), a.Apps()}
}

func (vs groupViews) empty() bool { return len(vs.named.Views) == 0 && len(vs.apps) == 0 }

// find returns the view that a group reads under a name, or nil.
func (vs groupViews) find(group, name string) *view.View {
	if v := vs.apps.Named(group).View(name); v != nil {
		return v
	}
	return vs.named.Named(name)
}

// levelOf returns the level of a real partition that a group reads, or nil.
func (vs groupViews) levelOf(group, topic string, partition int32) *scale.Level {
	if in := vs.apps.Named(group).Input(topic); in != nil {
		return in.LevelOf(partition)
	}
	return nil
}

// offsetIn returns the offset of a partition; noOffset if there is none.
func offsetIn(offsets *image.Offsets, partition int32) viewOffset {
	o, ok := offsets.Get(partition)
	if !ok {
		return viewOffset{stored: noOffset}
	}
	return viewOffset{stored: keyrange.Position{Offset: o.Offset, LeaderEpoch: o.Epoch}, advance: offsets.Advance(o)}
}

// offsetsOfViews lists the offsets of views in all but range groups, and the gaps beside them. A group whose members are, or were, assigned
// the whole view is also listed for the other partitions of which it has no offset.
func (a *Advancer) offsetsOfViews(st *image.State, views groupViews) (all []groupOffset) {
	for _, im := range st.Groups() {
		for _, offsets := range im.Topics {
			v := views.find(im.Name, offsets.Topic.Name)
			if v == nil || im.PlainOffsets(v.Name, v.ID) != offsets {
				continue
			}
			whole := im.WholeTopics().Has(v.Name)
			reals := sync.OnceValue(func() realPartitions { return a.realPartitionsOf(st, views, im, v, offsets) })
			for partition := range v.Size() {
				o := offsetIn(offsets, partition)
				missing := o.stored == noOffset
				if missing && a.Starts != nil {
					o.gap = reals().gapAt(partition)
				}
				if o.stored.Offset >= 0 || missing && whole || o.gap != nil && !o.gap.positioned {
					all = append(all, groupOffset{groupPartition{im.Name, v.ID, partition}, o, v})
				}
			}
		}
	}
	return all
}

// Round is a [cursor.Client]. Offsets that a client has changed since the round before are left to that client.
func (a *Advancer) Round() (queries []cursor.Query, take func([]int, []cursor.Result)) {
	views, before := a.views(), a.commits
	var all, idle []groupOffset
	var wanted map[starts.Key]bool
	var stored map[string][]image.ViewStart
	if !views.empty() && a.Ready() {
		a.Read(func(st *image.State) {
			all = a.offsetsOfViews(st, views)
			stored = a.resumeStarts(st, views)
			wanted = a.wantedStarts(st, all)
		})
	} else if a.Starts != nil {
		a.Starts.Keep(func(starts.Key) bool { return false }) // it would miss what another leader tells the members
	}
	a.storeStarts(stored, a.findStarts(context.Background(), wanted, all))
	a.commits = make(map[groupPartition]int64, len(all))
	var v *view.View
	committed, now := false, a.Now()
	for i, o := range all {
		if i == 0 || o.group != all[i-1].group || o.view != v.ID {
			v = o.of
			committed = a.ReadsCommitted(o.group, v.Name)
		}
		a.commits[o.groupPartition] = o.commit().Offset
		if offset, seen := before[o.groupPartition]; o.advance == nil && !o.gap.isKnown() && (!seen || offset != o.stored.Offset) {
			continue
		}
		b := v.Bucket(o.partition)
		q := o.query(b.Log, a.LeaderEpoch(b.Log), now)
		q.Committed = committed
		q.Cursors = []fetch.Cursor{{Selector: b.Selector(), From: o.stored.Offset}}
		if o.gap != nil {
			q.Cursors[0].From = o.gap.from()
		}
		o.level = views.levelOf(o.group, v.Name, b.Partition)
		if o.belowLevel() {
			q.Cursors = append(q.Cursors, fetch.Cursor{Selector: b.Selector(), From: -1})
		}
		idle = append(idle, o)
		queries = append(queries, q)
	}
	return queries, func(indexes []int, results []cursor.Result) {
		offsets := make([]groupOffset, len(indexes))
		for i, index := range indexes {
			offsets[i] = idle[index]
		}
		a.reportDoubts(offsets, results, (*gap).isSettled)
		a.propose(views, offsets, results, viewOffset.move)
	}
}

// decision returns the change of an offset, without its partition; false: there is none.
type decision func(viewOffset, *cursor.Result) (image.RestedPartition, bool)

// propose decides on offsets by their results, and proposes one record for each group and view with a change.
func (a *Advancer) propose(views groupViews, offsets []groupOffset, results []cursor.Result, decide decision) {
	var records []*image.OffsetRest
	topics := make(map[groupPartition]*image.RestedTopic)
	apps := a.views().apps
	for i, o := range offsets {
		if results[i].Code != 0 || apps.Named(o.group) != views.apps.Named(o.group) { // the partition may have other records now
			continue
		}
		m, moved := decide(o.viewOffset, &results[i])
		if !moved {
			continue
		}
		k := groupPartition{group: o.group, view: o.view}
		if topics[k] == nil {
			r := &image.OffsetRest{Group: o.group, Set: true, Reversible: true}
			r.Topics = []image.RestedTopic{{Name: o.of.Name, ID: o.view}}
			topics[k] = &r.Topics[0]
			records = append(records, r)
		}
		m.Partition = o.partition
		topics[k].Partitions = append(topics[k].Partitions, m)
	}
	if len(records) > 0 && a.Ready() {
		a.Propose(records)
	}
}

// Advance is the [Advancer.Propose] of a loop.
func (l *Loop) Advance(records []*image.OffsetRest) { l.rest(event.Rest{Records: records}) }

// StoreStarts is the [Advancer.ProposeStarts] of a loop.
func (l *Loop) StoreStarts(records []*image.ViewStarts) { l.rest(event.Rest{Starts: records}) }

func (l *Loop) rest(ev event.Rest) {
	l.do(func(now time.Time) {
		if l.core.leading {
			l.core.step(now, ev)
		}
	})
}
