package migrate

import (
	"cmp"
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/view"
)

// Partition names a partition of a topic or view.
type Partition struct {
	Topic  string
	Number int32
}

func comparePartitions(a, b Partition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Number, b.Number))
}

// Offset is a committed offset.
type Offset struct {
	At          int64 // at least 0
	LeaderEpoch int32 // -1: none
	Metadata    string
	TopicID     image.TopicID // zero: not known
}

// Offsets are the committed offsets of one group.
type Offsets map[Partition]Offset

// Sorted lists the partitions by topic and number.
func (o Offsets) Sorted() []Partition { return slices.SortedFunc(maps.Keys(o), comparePartitions) }

// Topics lists the topics by name.
func (o Offsets) Topics() []string {
	names := make(map[string]bool)
	for p := range o {
		names[p.Topic] = true
	}
	return slices.Sorted(maps.Keys(names))
}

// ByTopic lists the offsets by topic and partition.
func (o Offsets) ByTopic() (topics []image.OffsetTopic) {
	for _, p := range o.Sorted() {
		at := o[p]
		if len(topics) == 0 || topics[len(topics)-1].Name != p.Topic {
			topics = append(topics, image.OffsetTopic{Name: p.Topic, ID: at.TopicID})
		}
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, image.OffsetPartition{Partition: p.Number, LeaderEpoch: at.LeaderEpoch, Offset: at.At, Metadata: at.Metadata})
	}
	return topics
}

// Fold replaces the offsets of a view by offsets of its topic. A real partition gets the lowest offset of its virtual partitions, or its
// log start if one of them has no offset. An offset that the group has of the topic itself stays if it is lower. starts has the log start
// of each real partition, also of those that the view does not show yet, which have not been read.
func (o Offsets) Fold(v *view.View, starts []int64) {
	begins := view.Begins(v, view.Whole(v.Topic, int32(len(starts))), starts, o.in(v.Name))
	for number, b := range begins {
		if b.Offset < 0 {
			continue
		}
		// Below the log start a consumer would follow auto.offset.reset, which may skip records.
		folded := Offset{At: starts[number], LeaderEpoch: -1}
		if b.From >= 0 && b.Offset >= folded.At {
			folded = o[Partition{v.Name, b.From}]
		}
		folded.TopicID = v.TopicID
		p := Partition{v.Topic, int32(number)}
		if other, ok := o[p]; !ok || folded.At < other.At {
			o[p] = folded
		} else if other.At < starts[number] {
			o[p] = Offset{At: starts[number], LeaderEpoch: -1, TopicID: v.TopicID}
		}
	}
	o.dropTopic(v.Name)
}

// foldRepeats bounds the records that a group has processed in a view, and reads again after [Offsets.Fold].
func (o Offsets) foldRepeats(v *view.View, starts []int64) (sum int64) {
	folded, ahead := maps.Clone(o), make([]int64, len(starts))
	folded.Fold(v, starts)
	for virtual := range v.Size() {
		ahead[v.Real(virtual)] = max(ahead[v.Real(virtual)], o.in(v.Name)(virtual))
	}
	for number, high := range ahead {
		if at, ok := folded[Partition{v.Topic, int32(number)}]; ok {
			sum += max(0, max(high, o.in(v.Topic)(int32(number)))-at.At)
		}
	}
	return sum
}

// in returns the offsets of a topic or view by partition, with -1 for none.
func (o Offsets) in(name string) func(int32) int64 {
	return func(number int32) int64 {
		if at, ok := o[Partition{name, number}]; ok {
			return at.At
		}
		return -1
	}
}

func (o Offsets) dropTopic(name string) {
	maps.DeleteFunc(o, func(p Partition, _ Offset) bool { return p.Topic == name })
}

// keepPresent drops the offsets of topics that were deleted or recreated, and gives the others their topic's id, if known.
func (o Offsets) keepPresent(idOf func(topic string) (image.TopicID, bool)) {
	for p, at := range o {
		id, ok := idOf(p.Topic)
		if id = cmp.Or(id, at.TopicID); !ok || at.TopicID != (image.TopicID{}) && at.TopicID != id {
			delete(o, p)
			continue
		}
		at.TopicID = id
		o[p] = at
	}
}
