package migrate

import (
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// step holds the mirror's actions for one group, in the order of the fields.
type step struct {
	before      *image.Link // replicated first, so that any later leader recognizes the writes
	commit      Offsets
	remove      []Partition
	removeGroup bool
	after       *image.Link // replicated once the writes have succeeded; nil: there are no writes
	// renewable says that all of the group's offsets on Kafka are the mirror's, so it may write the unchanged ones again.
	renewable bool
}

type linkedPartitions map[Partition]image.LinkedPartition

// plan computes the step for one group. want has the daemon's offsets, by real partition.
func plan(own *coordinator.LinkedGroup, want Offsets, onKafka *Group, as standing) step {
	old := own.Link
	if old == nil {
		old = &image.Link{}
	}
	linked := partitionsOf(old)
	foreign := hasForeignCommit(linked, want, onKafka.Offsets)
	inUse := foreign
	if !old.Mirrored {
		outrun := own.HasMembers && old.Looked && !foreign && old.LastCommit > 0 // the patrol has found that commit beside the running group
		inUse = own.LastCommit <= old.LastCommit || isAhead(onKafka.Offsets, want) && !outrun
	}
	hasMembers := onKafka.HasMembers || onKafka.Guarded
	first := old.LastCommit == 0 && foreign // a client has committed there between the look and the first write
	if as == followed && (old.Mirrored || first) && old.Looked && !old.Deleted && !hasMembers && (foreign || len(linked.deleted(want, onKafka.Offsets)) > 0) {
		return planChanges(own.Name, linked, want, onKafka.Offsets)
	}
	switch as {
	case unguarded, followed:
		inUse = inUse || hasMembers
	case lapsed:
		inUse = old.Looked && foreign || hasMembers
	case overwriting:
		inUse = false
	case guarded:
		inUse = foreign && linked.overtaken(own, want, onKafka.Offsets)
	case handingOver:
		inUse = old.Looked && linked.overtaken(own, want, onKafka.Offsets)
	}
	if inUse {
		return step{before: &image.Link{Group: own.Name, LastCommit: max(own.LastCommit, old.LastCommit), Looked: old.Looked, Topics: old.Topics}}
	}

	s, changed := step{renewable: len(want) > 0}, make(Offsets)
	before, after := make(linkedPartitions), make(linkedPartitions)
	for p, o := range want {
		seen, ok := onKafka.Offsets[p]
		if !ok {
			seen.At = -1
		}
		if seen.At != o.At || seen.Metadata != o.Metadata {
			changed[p] = o
		}
		before[p], after[p] = image.LinkedPartition{Seen: seen.At, Sent: o.At}, image.LinkedPartition{Seen: o.At, Sent: o.At}
	}
	if len(changed) > 0 {
		s.commit = changed
	} else if as < guarded && old.Looked && !linked.sent(want) {
		// The daemon has only copied the commits of a group that has moved back. Deleting that copy must not delete them.
		s.renewable = false
		for p, o := range want {
			before[p] = image.LinkedPartition{Seen: o.At, Sent: -1}
			after[p] = before[p]
		}
	}
	for p, o := range onKafka.Offsets {
		if _, ok := want[p]; ok {
			continue
		}
		if l, ok := linked[p]; ok && l.Sent >= 0 && old.Deleted {
			s.remove = append(s.remove, p)
			before[p] = image.LinkedPartition{Seen: o.At, Sent: o.At}
			continue
		}
		before[p] = image.LinkedPartition{Seen: o.At, Sent: -1}
		after[p] = before[p]
	}
	if old.Deleted && !own.Exists && onKafka.Exists && len(after) == 0 {
		s.remove, s.removeGroup = nil, true
	}
	s.before = before.link(own.Name)
	s.before.Deleted = s.removeGroup || s.remove != nil
	if s.before.Deleted || s.commit != nil {
		s.after = after.link(own.Name)
	}
	return s
}

// planChanges is for a group that clients have changed on Kafka. It writes only after a new commit on the daemon, so a group that has moved
// back stays deleted. And it leaves out the others' partitions: consumers that assign partitions themselves move one at a time.
func planChanges(group string, linked linkedPartitions, want, onKafka Offsets) step {
	commit, theirs := make(Offsets), linked.unexplained(onKafka)
	for p, o := range want {
		_, foreign := theirs[p]
		if l, ok := linked[p]; !foreign && (!ok || l.Seen != o.At || l.Sent >= 0 && l.Sent != o.At) {
			commit[p] = o
		}
	}
	if len(commit) == 0 {
		return step{}
	}
	maps.Copy(commit, linked.deleted(want, onKafka))
	before, after := maps.Clone(linked), maps.Clone(linked)
	for p, o := range commit {
		seen, ok := onKafka[p]
		if !ok {
			seen.At = -1
		}
		before[p] = image.LinkedPartition{Seen: seen.At, Sent: o.At}
		after[p] = image.LinkedPartition{Seen: o.At, Sent: o.At}
	}
	return step{before: before.link(group), commit: commit, after: after.link(group)}
}

// hasForeignCommit reports an offset on Kafka that neither the mirror nor an export has written.
func hasForeignCommit(linked linkedPartitions, want, onKafka Offsets) bool {
	for p, o := range linked.unexplained(onKafka) {
		if w, ok := want[p]; !ok || w.At != o.At {
			return true
		}
	}
	return false
}

// overtaken reports another client's commit that is ahead of the daemon. One that a takeover has copied is not, even if the old offsets
// of a view keep want below it.
func (all linkedPartitions) overtaken(own *coordinator.LinkedGroup, want, onKafka Offsets) bool {
	reached := make(Offsets)
	maps.Copy(reached, want)
	maps.Copy(reached, ownOffsets(own))
	return isAhead(all.unexplained(onKafka), reached)
}

// sent reports whether the mirror has written, or claimed, each of some offsets.
func (all linkedPartitions) sent(offsets Offsets) bool {
	for p, o := range offsets {
		if l, ok := all[p]; !ok || l.Sent != o.At {
			return false
		}
	}
	return true
}

// isAhead reports a partition in which a is further than b.
func isAhead(a, b Offsets) bool {
	for p, o := range a {
		if other, ok := b[p]; ok && o.At > other.At {
			return true
		}
	}
	return false
}

func (all linkedPartitions) link(group string) *image.Link {
	l := &image.Link{Group: group, Mirrored: true, Looked: true}
	for _, p := range slices.SortedFunc(maps.Keys(all), comparePartitions) {
		if len(l.Topics) == 0 || l.Topics[len(l.Topics)-1].Name != p.Topic {
			l.Topics = append(l.Topics, image.LinkedTopic{Name: p.Topic})
		}
		t := &l.Topics[len(l.Topics)-1]
		t.Partitions = append(t.Partitions, image.LinkedPartition{Partition: p.Number, Seen: all[p].Seen, Sent: all[p].Sent})
	}
	return l
}

// sameLink compares all but the sequence; old may be nil.
func sameLink(old, l *image.Link) bool {
	return old != nil && !l.Drop && old.Mirrored == l.Mirrored && old.Deleted == l.Deleted && old.Looked == l.Looked && old.LastCommit == l.LastCommit && old.Terms == l.Terms &&
		slices.EqualFunc(old.Topics, l.Topics, func(a, b image.LinkedTopic) bool { return a.Name == b.Name && slices.Equal(a.Partitions, b.Partitions) })
}
