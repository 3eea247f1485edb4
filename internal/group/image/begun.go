package image

import (
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
)

// Begun returns the partitions in which a group has a commit or an owner, ascending, by topic. im may be nil.
func (im *Group) Begun() map[string][]int32 {
	begun := make(map[string][]int32)
	if im == nil {
		return begun
	}
	for _, t := range im.Topics {
		t.Each(func(partition int32, o Offset) {
			if o.Offset >= 0 {
				begun[t.Topic.Name] = append(begun[t.Topic.Name], partition)
			}
		})
	}
	for _, set := range im.Owned() {
		begun[set.Topic] = append(begun[set.Topic], set.Partitions...)
	}
	for topic, partitions := range begun { // the order is not seen
		slices.Sort(partitions)
		begun[topic] = slices.Compact(partitions)
	}
	return begun
}

// Owned lists the partitions that members have, or are about to pass to each other. They may repeat, and im may be nil.
func (im *Group) Owned() (sets []PartitionSet) {
	switch {
	case im == nil:
	case im.IsRange():
		for _, pi := range im.Ranges.Partitions {
			sets = append(sets, PartitionSet{Topic: pi.Topic, Partitions: []int32{pi.Partition}})
		}
	case im.IsConsumer():
		for i := range im.Consumers.Members {
			m := &im.Consumers.Members[i]
			sets = append(append(sets, m.Target.Sets()...), m.Held().Sets()...)
		}
	case im.ProtocolType == consumerproto.Type:
		for i := range im.Members {
			assigned, _ := consumerproto.ReadAssignment(im.Members[i].Assignment)
			sets = append(sets, assigned...)
		}
	}
	return sets
}

// Unsettled lists the topics in which Kafka's group of the same name lacks progress of the daemon's, sorted: they have an offset that Kafka
// was not seen to have, or keys at different offsets. Such a topic stays the group's own after its members have dropped it. Those in except
// are not examined, which saves the time for a running group.
func (st *State) Unsettled(group string, except []string) []string {
	im, link := st.groups[group], st.links[group]
	if im == nil {
		return nil
	}
	unsettled := make(map[string]struct{})
	for _, t := range im.Topics {
		if name := t.Topic.Name; !slices.Contains(except, name) && !link.hasSeen(t) {
			unsettled[name] = struct{}{}
		}
	}
	if im.Ranges != nil {
		for _, pi := range im.Ranges.Partitions {
			if (pi.HasParks() || pi.Frontier.Len() > 1) && !slices.Contains(except, pi.Topic) {
				unsettled[pi.Topic] = struct{}{}
			}
		}
	}
	return slices.Sorted(maps.Keys(unsettled))
}

// hasSeen reports whether each offset of a topic is the one that was last read from Kafka. l may be nil.
func (l *Link) hasSeen(offsets *Offsets) bool {
	seen := make(map[int32]int64)
	if l != nil {
		if i := slices.IndexFunc(l.Topics, func(t LinkedTopic) bool { return t.Name == offsets.Topic.Name }); i >= 0 {
			for _, p := range l.Topics[i].Partitions {
				seen[p.Partition] = p.Seen
			}
		}
	}
	all := true
	offsets.Each(func(partition int32, o Offset) {
		at, linked := seen[partition]
		all = all && (o.Offset < 0 || linked && at == o.Offset)
	})
	return all
}
