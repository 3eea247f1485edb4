package image

import (
	"iter"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Staging lists the groups that have staged offsets. The list is valid until the next record is applied.
func (st *State) Staging() []*Group { return st.staging }

// StagedChanges grows whenever offsets are staged, decided or removed undecided.
func (st *State) StagedChanges() uint64 { return st.stagedChanges }

// Transactions returns a new list of the transactions that await a verdict, each once.
func (st *State) Transactions() []Txn {
	var out []Txn
	seen := make(map[Txn]bool)
	for _, im := range st.staging {
		for i := range im.Staged {
			if t := im.Staged[i].Txn; !seen[t] {
				seen[t] = true
				out = append(out, t)
			}
		}
	}
	return out
}

// Unstable returns a test for whether a partition has staged offsets now.
func (im *Group) Unstable() func(topic string, partition int32) bool {
	var set partitionSet
	for p := range stagedPartitions(im.Staged) {
		set.add(p.Topic, p.Partition)
	}
	return set.has
}

// Undecided reports whether the position of any slot of r awaits a verdict. Such a slot is not granted, since a grant includes the start
// offset.
func (im *Group) Undecided(topic string, partition int32, r keyrange.Range) bool {
	for p := range im.UndecidedOf(topic, partition) {
		if len(p.Ranges) == 0 || slices.ContainsFunc(p.Ranges, func(s StagedRange) bool { return !s.Range.Overlap(r).Empty() }) {
			return true
		}
	}
	return false
}

// UndecidedOf lists the staged offsets of a partition that would take effect if its transaction committed. Callers must not change it.
func (im *Group) UndecidedOf(topic string, partition int32) iter.Seq[*StagedPartition] {
	return func(yield func(*StagedPartition) bool) {
		for p := range stagedPartitions(im.Staged) {
			if p.Partition == partition && p.Topic == topic && !p.Overtaken && !yield(p) {
				return
			}
		}
	}
}

// Decided returns the parts of r that await no verdict, ascending.
func (im *Group) Decided(topic string, partition int32, r keyrange.Range) []keyrange.Range {
	parts := []keyrange.Range{r}
	for p := range im.UndecidedOf(topic, partition) {
		if len(p.Ranges) == 0 {
			return nil
		}
		for _, s := range p.Ranges {
			var rest []keyrange.Range
			for _, part := range parts {
				rest = appendOutside(rest, part, s.Range)
			}
			parts = rest
		}
	}
	return parts
}

// appendOutside appends the parts of r that lie outside hole.
func appendOutside(dst []keyrange.Range, r, hole keyrange.Range) []keyrange.Range {
	if r.Overlap(hole).Empty() {
		return append(dst, r)
	}
	if r.Lo < hole.Lo {
		dst = append(dst, keyrange.Range{Lo: r.Lo, Hi: hole.Lo - 1})
	}
	if hole.Hi < r.Hi {
		dst = append(dst, keyrange.Range{Lo: hole.Hi + 1, Hi: r.Hi})
	}
	return dst
}

// Clone returns a copy that shares no memory with s.
func (s Staged) Clone() Staged {
	s.Txn.TransactionalID, s.Partitions = strings.Clone(s.Txn.TransactionalID), slices.Clone(s.Partitions)
	for i := range s.Partitions {
		p := &s.Partitions[i]
		p.Topic = strings.Clone(p.Topic)
		p.Metadata = strings.Clone(p.Metadata)
		p.Ranges = slices.Clone(p.Ranges)
	}
	return s
}

func stagedPartitions(list []Staged) iter.Seq[*StagedPartition] {
	return func(yield func(*StagedPartition) bool) {
		for i := range list {
			for j := range list[i].Partitions {
				if !yield(&list[i].Partitions[j]) {
					return
				}
			}
		}
	}
}

// partitionSet holds partitions by the name of their topic. The zero value is empty.
type partitionSet map[namedPartition]bool

type namedPartition struct {
	topic     string
	partition int32
}

func (s *partitionSet) add(topic string, partition int32) {
	if *s == nil {
		*s = make(partitionSet)
	}
	(*s)[namedPartition{topic, partition}] = true
}

func (s *partitionSet) has(topic string, partition int32) bool {
	return (*s)[namedPartition{topic, partition}]
}

func (st *State) addStaged(im *Group, s Staged) {
	if len(s.Partitions) == 0 {
		return
	}
	if im.Staged == nil {
		st.staging = append(st.staging, im)
	}
	im.Staged = append(im.Staged, s)
	st.stagedChanges++
}

// keepStaged reduces the staged offsets of a group that has some.
func (st *State) keepStaged(im *Group, list []Staged) {
	im.Staged = list
	if len(list) == 0 {
		im.Staged = nil
		at := slices.Index(st.staging, im)
		st.staging = slices.Delete(st.staging, at, at+1)
	}
	st.stagedChanges++
	st.markDirty(im)
}

// unstage removes staged partitions without a verdict.
func (st *State) unstage(im *Group, gone func(StagedPartition) bool) {
	if im.Staged == nil {
		return
	}
	for i := range im.Staged {
		im.Staged[i].Partitions = slices.DeleteFunc(im.Staged[i].Partitions, gone)
	}
	st.keepStaged(im, slices.DeleteFunc(im.Staged, func(s Staged) bool { return len(s.Partitions) == 0 }))
}

func (st *State) unstagePartitions(im *Group, topics []PartitionSet) {
	if im.Staged == nil {
		return
	}
	var set partitionSet
	for _, t := range topics {
		for _, partition := range t.Partitions {
			set.add(t.Topic, partition)
		}
	}
	st.unstage(im, func(p StagedPartition) bool { return set.has(p.Topic, p.Partition) })
}

func (st *State) unstageTopic(name string, id TopicID) {
	for _, im := range slices.Clone(st.staging) {
		st.unstage(im, func(p StagedPartition) bool { return p.Topic == name && st.PresentID(name, p.ID) == id })
	}
}

// adoptStaged binds offsets that were staged before the topic's id was known, so that they never count for a later topic of the name.
func (st *State) adoptStaged(t *Topic) {
	for _, im := range st.staging {
		for p := range stagedPartitions(im.Staged) {
			if p.ID == (TopicID{}) && p.Topic == t.Name {
				p.ID = t.ID
				st.markDirty(im)
			}
		}
	}
}

func overtake(list []Staged, committed partitionSet) {
	if len(committed) == 0 || plant.PlainUndone {
		return
	}
	for p := range stagedPartitions(list) {
		p.Overtaken = p.Overtaken || committed.has(p.Topic, p.Partition)
	}
}

// overtakeRewinds lets the commit of a lane override the rewinds that were staged before it.
func overtakeRewinds(list []Staged, topic string, partition int32, lane keyrange.Range) {
	for p := range stagedPartitions(list) {
		if p.Rewinds && p.Partition == partition && p.Topic == topic && len(p.Ranges) == 1 && p.Ranges[0].Range == lane {
			p.Overtaken = true
		}
	}
}

// overtakeOffsets lets a plain commit override the offsets that were staged before it.
func (im *Group) overtakeOffsets(topics ...OffsetTopic) {
	var set partitionSet
	for i := range topics {
		for j := range topics[i].Partitions {
			set.add(topics[i].Name, topics[i].Partitions[j].Partition)
		}
	}
	overtake(im.Staged, set)
}

// maxSplitRanges bounds how many ranges resets may split a staged partition into. Beyond it a staged range is lowered as a whole.
const maxSplitRanges = 4 * MaxPieces

// lowerStaged keeps a later verdict from raising any slot of r above the position.
func (im *Group) lowerStaged(of *PartitionImage, r keyrange.Range, to keyrange.Position) {
	for p := range im.UndecidedOf(of.Topic, of.Partition) {
		concerned := len(p.Ranges) == 0
		for i := range len(p.Ranges) {
			s := p.Ranges[i]
			in := s.Range.Overlap(r)
			if in.Empty() || s.Position.Offset <= to.Offset {
				continue
			}
			p.Ranges[i].Position, concerned = to, true
			if len(p.Ranges) < maxSplitRanges {
				p.Ranges[i].Range = in
				for _, rest := range appendOutside(nil, s.Range, r) {
					p.Ranges = append(p.Ranges, StagedRange{rest, s.Position})
				}
			}
		}
		if concerned && p.Offset > to.Offset {
			p.Offset, p.LeaderEpoch = to.Offset, to.LeaderEpoch
			if len(p.Ranges) > 0 {
				p.Metadata = "" // that of a lane stands for its offset only
			}
		}
	}
}

// freeUndecided takes the undecided ranges from the workers of a static member whose process was replaced. The new process gets
// them after the verdict.
func (s *Ranges) freeUndecided(workers []WorkerImage) {
	if s.im.Staged == nil {
		return
	}
	for _, p := range s.Partitions {
		for _, w := range workers {
			p.free(slices.DeleteFunc(p.held(keyrange.Whole(), w.Number, 0), func(at piece) bool {
				return !s.im.Undecided(p.Topic, p.Partition, at.r)
			}))
		}
	}
}
