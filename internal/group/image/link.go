package image

import (
	"maps"
	"slices"
	"strings"
)

// Link ties a group to Kafka's own group of the same name. It outlives the group: a group that was deleted must not
// adopt Kafka's offsets again. As a record it replaces the link whose sequence is one less, or a missing one.
type Link struct {
	Group    string
	Sequence uint64 // one more than the sequence of the link that it replaces
	// Mirrored says that Kafka's group is a copy of this one. Otherwise Kafka's group may be in use.
	Mirrored bool
	// Deleted says that a client has deleted the group, or offsets of it, and that the deletion is not mirrored yet. Expiry does not set
	// it.
	Deleted bool
	// Looked says that any offset on Kafka other than those in Topics was committed after the daemon last started, reset or deleted the
	// group.
	Looked bool
	// Drop makes the record remove the link.
	Drop bool
	// LastCommit is the time of the group's newest commit when Kafka's group was last found in use; 0 if it never was.
	LastCommit int64
	Topics     []LinkedTopic // by name
	Terms      LinkTerms     `json:",omitzero"`
}

// LinkedTopic is one real topic of a [Link].
type LinkedTopic struct {
	Name       string
	Partitions []LinkedPartition // ascending
}

// LinkedPartition has the offsets that Kafka can have for a partition unless another client commits there.
type LinkedPartition struct {
	Partition int32
	Seen      int64 // the offset last read from Kafka; -1: none
	Sent      int64 // the offset that the mirror has written, or is about to; -1 or [SentIgnored]: the offset is not the mirror's
}

// OffsetAdopt creates a group with the offsets that Kafka has for it, and its [Link]. It is stale if either exists.
type OffsetAdopt struct {
	Group      string
	CommitTime int64         // Unix milliseconds
	Topics     []OffsetTopic // by name and partition
}

func (*Link) record()        {}
func (*OffsetAdopt) record() {}

// Commit returns the record that stores the same offsets in any empty group, and leaves its link alone.
func (r *OffsetAdopt) Commit() *OffsetCommit {
	return &OffsetCommit{Group: r.Group, Precondition: Precondition{Generation: -1, Simple: true}, CommitTime: r.CommitTime, ExpireTime: -1, Topics: r.Topics}
}

// Link returns the link of a group, or nil. A link is never changed, only replaced, so other goroutines may read it.
func (st *State) Link(group string) *Link { return st.links[group] }

// Changed lists the groups that have changed since the call that returned since, and those whose link is marked Deleted. With
// since 0 it lists all groups and all links. The names are in no order and may repeat.
func (st *State) Changed(since uint64) (names []string, next uint64) {
	for _, im := range st.order {
		if im.changed >= since {
			names = append(names, im.Name)
		}
	}
	for name, l := range st.links { // the order is not seen: the result is a set
		if since == 0 || l.Deleted {
			names = append(names, name)
		}
	}
	return names, st.changes + 1
}

func (st *State) applyLink(r *Link) Outcome {
	if old := st.links[r.Group]; old != nil && r.Sequence != old.Sequence+1 {
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	}
	l := *r
	l.Group, l.Topics = strings.Clone(r.Group), slices.Clone(r.Topics)
	for i, t := range l.Topics {
		l.Topics[i] = LinkedTopic{Name: strings.Clone(t.Name), Partitions: slices.Clone(t.Partitions)}
	}
	st.putLink(&l)
	return Outcome{}
}

func (st *State) putLink(l *Link) {
	st.dirtyLinks = append(st.dirtyLinks, l.Group)
	if l.Drop {
		delete(st.links, l.Group)
		return
	}
	if st.links == nil {
		st.links = make(map[string]*Link)
	}
	st.links[l.Group] = l
}

func (st *State) applyAdopt(r *OffsetAdopt) Outcome {
	if st.groups[r.Group] != nil || st.links[r.Group] != nil || st.App(r.Group) != nil {
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	}
	l := Link{Group: r.Group, Sequence: 1, Mirrored: true}
	for _, t := range r.Topics {
		linked := LinkedTopic{Name: t.Name}
		for _, p := range t.Partitions {
			linked.Partitions = append(linked.Partitions, LinkedPartition{Partition: p.Partition, Seen: p.Offset, Sent: p.Offset})
		}
		l.Topics = append(l.Topics, linked)
	}
	st.applyLink(&l)
	return st.applyCommit(r.Commit())
}

// markDeleted notes a client's deletion in the group's link. The new sequence refuses a link that was decided before the deletion.
func (st *State) markDeleted(group string) {
	if old := st.links[group]; old != nil {
		l := *old
		l.Sequence, l.Deleted = l.Sequence+1, true
		st.putLink(&l)
	}
}

func (st *State) linkNames() []string { return slices.Sorted(maps.Keys(st.links)) }

func (st *State) takeDirtyLinks(f func(key Key, r Record)) {
	slices.Sort(st.dirtyLinks)
	for _, name := range slices.Compact(st.dirtyLinks) {
		if key, l := (Key{Kind: KindLink, Name: name}), st.links[name]; l != nil {
			f(key, l)
		} else {
			f(key, nil)
		}
	}
	st.dirtyLinks = nil
}
