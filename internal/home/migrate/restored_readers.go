package migrate

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A group may find a restore by itself. Suppose that it was at 1,000, that the log returns to 500, and that 100 new records arrive. A
// consumer's fetch is then out of range. One that resets to the log start reads them and commits 600, so a rewind would repeat them. One
// that resets to the log end skips them, and commits 600 too. Only the fetches tell the two apart.
//
// Lanes and workers need no such evidence: they never go back to a position beyond the unchanged records.

// Rereading asks whether a commit is that of consumers that have gone back far enough.
type Rereading struct {
	Log    fetch.Log // as they name it, so it may be a virtual partition
	From   int64     // they must have fetched at or below this offset
	Commit int64     // and have read on to this one
}

// readership says how a group read its partitions when a restore was found. It outlasts the revocation.
type readership struct {
	ranged    map[Partition]bool // read by lanes or workers
	clientIDs []string           // of the members
}

func (b *Bridge) readershipOf(group string) readership {
	r := readership{ranged: make(map[Partition]bool)}
	b.loop.ReadImage(func(st *image.State) {
		im := st.Group(group)
		if im == nil {
			return
		}
		for _, pi := range im.SplitPartitions() {
			r.ranged[Partition{pi.Topic, pi.Partition}] = true
		}
		onlyWorkers := len(im.Members) > 0
		for i := range im.Members {
			onlyWorkers = onlyWorkers && im.IsWorker(i)
			r.clientIDs = append(r.clientIDs, im.Members[i].Client.ID)
		}
		if onlyWorkers {
			for _, pi := range im.Ranges.Partitions {
				r.ranged[Partition{pi.Topic, pi.Partition}] = true
			}
		}
	})
	return r
}

// dropGoneBack removes the partitions in which lanes or workers have begun to go back. Their group completes that without a revocation.
func (r readership) dropGoneBack(had, covered Offsets) {
	maps.DeleteFunc(had, func(p Partition, o Offset) bool { return r.ranged[p] && covered[p].At < o.At })
}

// willGoBack reports whether only lanes or workers read the logs that have lost records, and are still beyond their ends. They can skip
// nothing then, and find the truncation by themselves. A revocation would keep a worker from committing the new records that it handles.
func (r readership) willGoBack(had Offsets, intact map[Partition]int64, logs *watch.Watch) bool {
	for p := range intact {
		bounds := logs.Last(fetch.Log{Topic: p.Topic, TopicID: had[p].TopicID, Partition: p.Number})
		if !r.ranged[p] || bounds.Code != 0 || bounds.High >= had[p].At {
			return false
		}
	}
	return true
}

// goneBack returns those of some partitions whose commits are of the present log, and skip no record. The group must be empty. names is
// from namesOf, and safe returns the offset of a real partition up to which any position is so. A partition in doubt is left out.
func (b *Bridge) goneBack(
	ctx context.Context, own *coordinator.LinkedGroup, r readership, had Offsets, names map[Partition][]Partition, safe func(Partition) int64,
) map[Partition]bool {
	gone, stored := make(map[Partition]bool), ownOffsets(own)
	var questions []Rereading
	b.loop.ReadImage(func(st *image.State) {
		im := st.Group(own.Name)
		for p, former := range had {
			for _, name := range names[p] {
				o, committed := stored[name]
				if !committed || im == nil {
					continue
				}
				switch highest, commit := commitsOf(im, name, o); {
				case highest > safe(p) && highest >= former.At: // it may be of the lost log
				case r.ranged[name], commit <= safe(p):
					gone[name] = true
				default:
					questions = append(questions, Rereading{fetch.Log{Topic: name.Topic, TopicID: o.TopicID, Partition: name.Number}, safe(p), commit})
				}
			}
		}
	})
	clientIDs := slices.Concat(r.clientIDs, b.loop.Home(own.Name).Spec.ClientIDs) // some may have joined since the finding
	slices.Sort(clientIDs)
	if since := own.Link.Terms.Confirmed; len(questions) > 0 && since != 0 && b.cfg.Reread != nil {
		for i, reread := range b.cfg.Reread(ctx, own.Name, slices.Compact(clientIDs), time.UnixMilli(since), questions) {
			gone[Partition{questions[i].Log.Topic, questions[i].Log.Partition}] = reread
		}
	}
	return gone
}

// lower adds the offsets that take a real partition back to an offset, and spares those of its names that have gone back. An offset of
// the real partition would replace those of all names, so the virtual partitions of a lone view get their own.
func (o Offsets) lower(p Partition, to Offset, names []Partition, stored Offsets, gone map[Partition]bool) {
	left := slices.DeleteFunc(slices.Clone(names), func(name Partition) bool { return gone[name] })
	hasNoOffset := func(name Partition) bool { return stored.in(name.Topic)(name.Number) < 0 }
	isOfOtherTopic := func(name Partition) bool { return name.Topic != names[0].Topic }
	switch {
	case len(left) == len(names):
		o[p] = to
	case len(left) == 0:
	case slices.ContainsFunc(left, hasNoOffset), slices.ContainsFunc(names, isOfOtherTopic):
		o[p] = to
	default:
		for _, name := range left {
			o[name] = Offset{At: min(to.At, stored[name].At), LeaderEpoch: -1, TopicID: stored[name].TopicID}
		}
	}
}

// namesOf returns the partitions under which a group reads each of some real ones: itself, and the virtual partitions of its views.
func (b *Bridge) namesOf(own *coordinator.LinkedGroup, partitions Offsets) map[Partition][]Partition {
	names, stored := make(map[Partition][]Partition), ownOffsets(own)
	for p := range partitions {
		if _, ok := stored[p]; ok {
			names[p] = []Partition{p}
		}
	}
	for _, v := range b.viewsOf(own) {
		for virtual := range v.Size() {
			p := Partition{v.Topic, v.Real(virtual)}
			names[p] = append(names[p], Partition{v.Name, virtual})
		}
	}
	return names
}

// commitsOf returns the highest position of any key of a partition with an offset, and the client's own commit, without an advance.
func commitsOf(im *image.Group, p Partition, o Offset) (highest, commit int64) {
	highest, commit = o.At, o.At
	if im.Ranges != nil {
		if pi := im.Ranges.Partition(p.Topic, o.TopicID, p.Number); pi != nil {
			high, _ := pi.Frontier.High(keyrange.Whole())
			highest = max(highest, high.Offset)
			return highest, highest
		}
	}
	if i, ok := im.TopicIndex(p.Topic, o.TopicID); ok {
		if stored, ok := im.Topics[i].Get(p.Number); ok && stored.Offset == o.At {
			if advance := im.Topics[i].Advance(stored); advance != nil {
				commit = advance.Origin.Offset
			}
		}
	}
	return highest, commit
}
