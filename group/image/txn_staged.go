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

// Undecided tells whether the position of any slot of r awaits a verdict. Such a slot is granted to nobody, since a new owner is
// told where to begin.
func (im *Group) Undecided(topic string, partition int32, r keyrange.Range) bool {
	for p := range stagedPartitions(im.Staged) {
		if p.Partition == partition && p.Topic == topic && !p.Overtaken &&
			(len(p.Ranges) == 0 || slices.ContainsFunc(p.Ranges, func(s StagedRange) bool { return !s.Range.Overlap(r).Empty() })) {
			return true
		}
	}
	return false
}

// Clone returns a copy that shares no memory with s.
func (s Staged) Clone() Staged {
	s.Txn.TransactionalID, s.Partitions = strings.Clone(s.Txn.TransactionalID), slices.Clone(s.Partitions)
	for i := range s.Partitions {
		p := &s.Partitions[i]
		p.Topic, p.Metadata, p.Ranges = strings.Clone(p.Topic), strings.Clone(p.Metadata), slices.Clone(p.Ranges)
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
	if im.Staged = list; len(list) == 0 {
		im.Staged = nil
		at := slices.Index(st.staging, im)
		st.staging = slices.Delete(st.staging, at, at+1)
	}
	st.stagedChanges++
	st.touch(im)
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

func overtake(list []Staged, committed partitionSet) {
	if len(committed) == 0 || plant.PlainUndone {
		return
	}
	for p := range stagedPartitions(list) {
		p.Overtaken = p.Overtaken || committed.has(p.Topic, p.Partition)
	}
}

// overtakeOffsets lets a plain commit win over what was staged before.
func (im *Group) overtakeOffsets(topics ...OffsetTopic) {
	var set partitionSet
	for i := range topics {
		for j := range topics[i].Partitions {
			set.add(topics[i].Name, topics[i].Partitions[j].Partition)
		}
	}
	overtake(im.Staged, set)
}

// overtakeRanges does so in a range group. Raises need no order among themselves: only a plain member's offset and a reset do.
func (im *Group) overtakeRanges(mb *RangeMember, p *PartitionImage, c *RangePartition) {
	if mb.Plain {
		overtake(im.Staged, partitionSet{{p.Topic, p.Partition}: true})
	}
	for _, e := range c.Entries {
		if _, owner := p.Owners.At(e.Range.Lo); e.Reset && (owner.Lease == e.Lease || e.Release && owner.Free()) {
			im.lowerStaged(p, e.Range, e.Position)
		}
	}
}

// lowerStaged keeps a later verdict from raising any slot of r above the position.
func (im *Group) lowerStaged(of *PartitionImage, r keyrange.Range, to keyrange.Position) {
	for p := range stagedPartitions(im.Staged) {
		if p.Partition != of.Partition || p.Topic != of.Topic {
			continue
		}
		concerned := len(p.Ranges) == 0
		for i := range p.Ranges {
			if s := &p.Ranges[i]; s.Position.Offset > to.Offset && !s.Range.Overlap(r).Empty() {
				s.Position, concerned = to, true
			}
		}
		if concerned && p.Offset > to.Offset {
			p.Offset, p.LeaderEpoch = to.Offset, to.LeaderEpoch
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
