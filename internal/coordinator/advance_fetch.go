package coordinator

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/protocol"
)

// verifyTimeout is how long an OffsetFetch request, and the heartbeats after it on its connection, wait for Kafka. It then gets the
// clients' own commits, as it would from Kafka.
const verifyTimeout = 3 * time.Second

// VerifiedOffsets has the advanced offsets that an OffsetFetch request asks for, compared with the logs after its arrival. A consumer may
// resume after a truncation, and before the round that takes the advance back.
type VerifiedOffsets struct {
	advancer *Advancer
	groups   []event.FetchGroup
	indexes  map[groupPartition]int // into offsets and results
	offsets  []groupOffset
	results  []cursor.Result
	unstable map[groupPartition]bool // see undecided
}

// Verify checks the advanced offsets of an OffsetFetch request, and fills the gaps that it asks for. It blocks for up to three
// seconds, and only if there are any. It is safe for concurrent use.
func (a *Advancer) Verify(ctx context.Context, groups []event.FetchGroup, sender image.Client) *VerifiedOffsets {
	out := &VerifiedOffsets{advancer: a, groups: groups, indexes: make(map[groupPartition]int), unstable: make(map[groupPartition]bool)}
	views := a.views()
	var logs []fetch.Log
	list := func(o groupOffset) {
		if _, listed := out.indexes[o.groupPartition]; !listed {
			out.indexes[o.groupPartition] = len(logs)
			out.offsets = append(out.offsets, o)
			logs = append(logs, o.of.Bucket(o.partition).Log)
		}
	}
	add := func(group string, v *view.View, offsets *image.Offsets, partition int32) {
		if o := offsetIn(offsets, partition); o.advance != nil && v.Has(partition) {
			list(groupOffset{groupPartition{group, v.ID, partition}, o, v})
		}
	}
	a.Read(func(st *image.State) {
		listed := make(map[string]bool) // a small request can name a large group many times
		type groupTopic struct {
			group *image.Group
			topic string
		}
		asked := make(map[groupTopic][]int32)
		for _, g := range groups {
			im := st.Group(g.Group)
			if im == nil || listed[g.Group] {
				continue
			}
			listed[g.Group] = g.All
			for i := 0; g.All && i < len(im.Topics); i++ {
				if v := views.find(im.Name, im.Topics[i].Topic.Name); v != nil && v.ID == im.Topics[i].ID {
					im.Topics[i].Each(func(partition int32, _ image.Offset) { add(im.Name, v, im.Topics[i], partition) })
					for _, o := range a.gapsFor(st, im, views, image.PartitionSet{Topic: v.Name, Partitions: partitionsOf(v)}, nil) {
						list(o)
					}
				}
			}
			for _, t := range g.Topics {
				v, offsets := offsetsOfView(views, im, t.Topic)
				for i := 0; offsets != nil && i < len(t.Partitions); i++ {
					add(im.Name, v, offsets, t.Partitions[i])
				}
				asked[groupTopic{im, t.Topic}] = append(asked[groupTopic{im, t.Topic}], t.Partitions...)
			}
		}
		for t, partitions := range asked {
			for _, o := range a.gapsFor(st, t.group, views, image.PartitionSet{Topic: t.topic, Partitions: partitions}, &sender.ID) {
				list(o)
			}
			v := views.find(t.group.Name, t.topic)
			for _, partition := range undecided(t.group, v, partitions) {
				out.unstable[groupPartition{t.group.Name, v.ID, partition}] = true
			}
		}
	})
	if len(logs) == 0 {
		return out
	}
	queries, now := make([]cursor.Query, len(logs)), a.Now()
	for i, log := range logs {
		queries[i] = out.offsets[i].query(log, a.LeaderEpoch(log), now)
	}
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	a.findStarts(ctx, withGaps(out.offsets), out.offsets)
	out.results = a.LookUp(ctx, queries)
	a.reportDoubts(out.offsets, out.results, func(*gap) bool { return true })
	a.propose(views, out.offsets, out.results, func(o viewOffset, r *cursor.Result) (image.RestedPartition, bool) {
		if o.gap != nil {
			return o.fill(r)
		}
		return o.takeBack(r) // by the next round, a shrunken log may have regrown
	})
	return out
}

func partitionsOf(v *view.View) []int32 {
	all := make([]int32, v.Size())
	for i := range all {
		all[i] = int32(i)
	}
	return all
}

// offsetsOfView returns the offsets that a group, which may be nil, has of the view with a name; nil if there are none.
func offsetsOfView(views groupViews, im *image.Group, name string) (*view.View, *image.Offsets) {
	if im == nil {
		return nil, nil
	}
	if v := views.find(im.Name, name); v != nil {
		if at, ok := im.TopicIndex(name, v.ID); ok {
			return v, im.Topics[at]
		}
	}
	return nil, nil
}

// Rewrite replaces the advanced offsets in the request's result, which was made from st, by those that its sender is to get.
func (f *VerifiedOffsets) Rewrite(st *image.State, result event.FetchResult, sender image.Client) {
	views, requesters := f.advancer.views(), make(map[*image.Offsets]requester)
	for i, g := range result.Groups {
		im := st.Group(g.Group)
		for k, t := range g.Topics {
			v, offsets := offsetsOfView(views, im, t.Topic)
			if offsets == nil {
				continue
			}
			by, known := requesters[offsets]
			switch {
			case f.groups[i].All:
				by = exactRequester
			case !known:
				by = f.advancer.requester(im, v, offsets, sender, f.groups[i].MemberID)
				requesters[offsets] = by
			}
			for j := range t.Partitions {
				p := &t.Partitions[j]
				o := offsetIn(offsets, p.Partition)
				if o.advance == nil && o.stored != noOffset || p.Offset != o.stored.Offset || p.Code != image.None {
					continue
				}
				at, ok := f.fetched(groupPartition{g.Group, v.ID, p.Partition}, o, by)
				p.Offset, p.LeaderEpoch = at.Offset, at.LeaderEpoch
				if !ok {
					result.Groups[i].Code, result.Groups[i].Topics = image.CoordinatorLoadInProgress, nil
				}
			}
			if f.groups[i].All {
				g.Topics[k].Partitions = f.listGaps(t.Partitions, g.Group, v, offsets)
			}
		}
	}
}

// listGaps completes a group's stored offsets of a view by the gaps that this request has filled.
func (f *VerifiedOffsets) listGaps(stored []event.FetchedPartition, group string, v *view.View, offsets *image.Offsets) []event.FetchedPartition {
	for partition := range v.Size() {
		k := groupPartition{group, v.ID, partition}
		if o := offsetIn(offsets, partition); o.stored == noOffset {
			if at, _ := f.fetched(k, o, exactRequester); at.Offset >= 0 {
				stored = append(stored, event.FetchedPartition{Partition: partition, Offset: at.Offset, LeaderEpoch: at.LeaderEpoch})
			}
		}
	}
	slices.SortFunc(stored, func(a, b event.FetchedPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	return stored
}

// hideUndecided makes a request for stable offsets wait for the transaction that has the first commit of a real partition (KIP-447). Its
// other virtual partitions would otherwise follow auto.offset.reset, and skip the records since the group's start.
func (f *VerifiedOffsets) hideUndecided(result event.FetchResult) {
	views := f.advancer.views()
	for _, g := range result.Groups {
		for _, t := range g.Topics {
			v := views.find(g.Group, t.Topic)
			for i := 0; v != nil && i < len(t.Partitions); i++ {
				if p := &t.Partitions[i]; p.Offset < 0 && p.Code == image.None && f.unstable[groupPartition{g.Group, v.ID, p.Partition}] {
					p.Code = image.UnstableOffsetCommit
				}
			}
		}
	}
}

// fetched returns no more than was verified: the offset may have been advanced since. False is as for [viewOffset.forGap].
func (f *VerifiedOffsets) fetched(k groupPartition, now viewOffset, by requester) (keyrange.Position, bool) {
	switch i, ok := f.indexes[k]; {
	case !ok || f.offsets[i].commit() != now.commit() || f.offsets[i].stored.Offset > now.stored.Offset:
		return now.unverified(), true
	case f.offsets[i].gap != nil:
		return f.offsets[i].forGap(&f.results[i], by)
	default:
		return f.offsets[i].fetched(&f.results[i], by), true
	}
}

// requester classifies the sender of a request that names partitions of a view. That of a classic member has no member id.
func (a *Advancer) requester(im *image.Group, v *view.View, offsets *image.Offsets, sender image.Client, memberID *string) requester {
	// Without compaction, an offset that the present members have committed can advance only if it was not that of a processed record.
	commitsNext := false
	if len(im.Members) > 0 && !a.MayCompact(v.Bucket(0).Log) {
		offsets.Each(func(partition int32, o image.Offset) {
			advance := offsets.Advance(o)
			added := len(v.Growths) > 0 && partition >= v.Growths[0].First // the daemon commits the log start there
			commitsNext = commitsNext || advance != nil && !advance.First && !added && o.CommitTime > im.StateTime
		})
	}
	isSender := func(m image.MemberImage) bool {
		return m.Client == sender || memberID != nil && m.MemberID == *memberID
	}
	switch {
	case commitsNext:
		return exactRequester
	case slices.ContainsFunc(im.Members, isSender):
		return memberRequester
	}
	return otherRequester
}

// verifyAdvances prepares an OffsetFetch request that may ask for offsets of views.
func (l *Loop) verifyAdvances(r *Request, sender image.Client) {
	a := l.cfg.Advancer
	if a == nil || a.views().empty() {
		return
	}
	views := a.views()
	namesView := func(g event.FetchGroup) bool {
		return g.All || slices.ContainsFunc(g.Topics, func(t image.PartitionSet) bool { return views.find(g.Group, t.Topic) != nil })
	}
	if ev, ok := r.Event(0).(event.Fetch); ok && slices.ContainsFunc(ev.Groups, namesView) {
		r.Request = &verifiedFetch{r.Request, l.core, sender, a.Verify(l.ctx, ev.Groups, sender), ev.RequireStable}
	}
}

// verifiedFetch is an OffsetFetch request with its [VerifiedOffsets].
type verifiedFetch struct {
	protocol.Request
	core     *Core
	sender   image.Client
	verified *VerifiedOffsets
	stable   bool
}

// Answer implements protocol.Request.
func (f *verifiedFetch) Answer(res event.Result) kmsg.Response {
	if result, ok := res.(event.FetchResult); ok {
		f.verified.Rewrite(f.core.m.Image(), result, f.sender)
		f.verified.resumeTasks(f.core.m.Image(), result, f.sender)
		if f.stable {
			f.verified.hideUndecided(result)
		}
	}
	return f.Request.Answer(res)
}
