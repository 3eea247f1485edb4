package migrate

import (
	"maps"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/view"
)

// A link's partitions are the baseline of the next look: any other offset on Kafka is a client's commit.

// partitionsOf returns the partitions of a link, which may be nil.
func partitionsOf(l *image.Link) linkedPartitions {
	linked := make(linkedPartitions)
	if l == nil {
		return linked
	}
	for _, t := range l.Topics {
		for _, p := range t.Partitions {
			linked[Partition{t.Name, p.Partition}] = p
		}
	}
	return linked
}

// unexplained returns those of Kafka's offsets that the daemon has neither seen nor written.
func (all linkedPartitions) unexplained(onKafka Offsets) Offsets {
	fresh := maps.Clone(onKafka)
	maps.DeleteFunc(fresh, func(p Partition, o Offset) bool {
		l, ok := all[p]
		return ok && (o.At == l.Seen || o.At == l.Sent)
	})
	return fresh
}

// deleted returns those of the daemon's offsets that Kafka has had, and has deleted or let expire.
func (all linkedPartitions) deleted(own, onKafka Offsets) Offsets {
	gone := maps.Clone(own)
	maps.DeleteFunc(gone, func(p Partition, o Offset) bool {
		_, present := onKafka[p]
		l, ok := all[p]
		return present || !ok || l.Seen != o.At
	})
	return gone
}

// unmirrored returns the offsets in which a group is ahead of Kafka's, and that Kafka has never had.
func unmirrored(own *coordinator.LinkedGroup, views []*view.View, onKafka Offsets) Offsets {
	stored, linked := ownOffsets(own), partitionsOf(own.Link)
	for _, v := range views { // their consumers never pass through to Kafka
		stored.dropTopic(v.Name)
	}
	maps.DeleteFunc(stored, func(p Partition, o Offset) bool {
		theirs, present := onKafka[p]
		l, ok := linked[p]
		return ok && l.Seen == o.At || present && theirs.At >= o.At
	})
	return stored
}

// begunByStranger reports whether the first offset that Kafka gets of one of a group's partitions is another client's, which may have
// begun at the log end. old may be nil.
func begunByStranger(old *image.Link, covered Offsets, next *image.Link) bool {
	before := partitionsOf(old)
	for p, l := range partitionsOf(next) {
		was, linked := before[p]
		if own, has := covered[p]; has && l.Seen > own.At && (!linked || was.Seen < 0 && was.Sent != l.Seen) {
			return true
		}
	}
	return false
}

// runningOnKafka returns the first baseline of an empty group with members on Kafka. All offsets there count as theirs, but those behind
// the daemon's, which may be from before the group moved.
func runningOnKafka(own *coordinator.LinkedGroup, onKafka Offsets) *image.Link {
	behind := make(linkedPartitions)
	for p, o := range ownOffsets(own) {
		if theirs, ok := onKafka[p]; ok && theirs.At < o.At {
			behind[p] = image.LinkedPartition{Seen: theirs.At, Sent: -1}
		}
	}
	next := successor(own.Name, own.Link)
	next.Looked, next.Topics = true, behind.link(own.Name).Topics
	return next
}

func hasBaseline(l *image.Link) bool { return l != nil && l.Looked }

// upToDate reports whether a link, which may be nil, accounts for all of Kafka's offsets, and has no others.
func upToDate(l *image.Link, onKafka Offsets) bool {
	linked := partitionsOf(l)
	return hasBaseline(l) && len(linked.unexplained(onKafka)) == 0 && len(linked.missing(onKafka)) == 0
}

// successor returns a copy of a link, which may be nil, with the next sequence.
func successor(group string, old *image.Link) *image.Link {
	l := image.Link{Group: group}
	if old != nil {
		l = *old
	}
	l.Sequence++
	return &l
}

func ownOffsets(own *coordinator.LinkedGroup) Offsets {
	offsets := make(Offsets)
	for _, t := range own.Offsets {
		for _, p := range t.Partitions {
			if p.Offset >= 0 {
				offsets[Partition{t.Topic, p.Partition}] = Offset{p.Offset, p.LeaderEpoch, p.Metadata, t.ID}
			}
		}
	}
	return offsets
}

// toTake returns those of Kafka's offsets that replace the daemon's. views are those of which the group has offsets.
func toTake(own *coordinator.LinkedGroup, views []*view.View, onKafka Offsets) Offsets {
	if (own.Exists || own.Link != nil) && !hasBaseline(own.Link) {
		return nil // Kafka's offsets may be of any age
	}
	stored, take := ownOffsets(own), partitionsOf(own.Link).unexplained(onKafka)

	// An export is no news, and taking it would drop the progress of the lanes or virtual partitions that are ahead.
	byRealPartition := folded(own, views)
	used := make(map[string]bool) // topics
	maps.DeleteFunc(take, func(p Partition, o Offset) bool {
		lowest, ok := byRealPartition[p]
		exported := ok && lowest.At == o.At
		used[p.Topic] = used[p.Topic] || !exported
		return exported
	})
	if len(take) == 0 {
		return nil
	}
	// A client's commit of an idle partition changes nothing on Kafka. Without that offset, auto.offset.reset could skip records.
	// But an unchanged offset must not replace those of a view, which may be further or have been reset.
	for p, o := range onKafka {
		if _, ok := stored[p]; !ok && (used[p.Topic] || !own.Exists) && !stored.differInViews(views, p, o.At) {
			take[p] = o
		}
	}
	return take
}

// differInViews reports whether a virtual partition of a real one has an offset other than at.
func (o Offsets) differInViews(views []*view.View, p Partition, at int64) bool {
	for _, v := range views {
		if v.Topic != p.Topic || p.Number >= v.RealPartitions() {
			continue
		}
		for bucket := range v.RuleOf(p.Number).Factor {
			if own, ok := o[Partition{v.Name, v.Virtual(p.Number, bucket)}]; ok && own.At != at {
				return true
			}
		}
	}
	return false
}

// rebased returns the group's next link, with Kafka's offsets as its baseline. With claim, the group goes on from them, so the mirror
// may overwrite them. Otherwise another client's commit stops the mirror.
func rebased(own *coordinator.LinkedGroup, onKafka Offsets, claim bool) *image.Link {
	linked, next := partitionsOf(own.Link), successor(own.Name, own.Link)
	switch {
	case claim:
		next.Mirrored, next.Deleted = true, false
	case next.Mirrored && hasForeignCommit(linked, ownOffsets(own), onKafka):
		next.Mirrored, next.Deleted = false, false
		next.LastCommit = max(next.LastCommit, own.LastCommit)
	}
	maps.DeleteFunc(linked, func(p Partition, l image.LinkedPartition) bool {
		_, present := onKafka[p]
		return !present && l.Seen >= 0 // otherwise the mirror's first write is under way
	})
	for p, o := range linked.unexplained(onKafka) {
		l := image.LinkedPartition{Seen: o.At, Sent: -1}
		if next.Mirrored {
			l.Sent = o.At
		}
		linked[p] = l
	}
	next.Looked, next.Topics = true, linked.link(own.Name).Topics
	return next
}

// rebasedFor is [rebased] after a look. The deletion of a group that has moved back must not reach Kafka. So before a deletion, an offset
// that equals the daemon's is still a client's commit: an earlier attempt of the look may have copied it.
func rebasedFor(use coordinator.Use, own *coordinator.LinkedGroup, onKafka Offsets, claim bool) *image.Link {
	compared := *own
	if use == coordinator.ToDelete {
		compared.Offsets = nil
	}
	return rebased(&compared, onKafka, claim)
}
