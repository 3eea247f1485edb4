package image

import (
	"slices"
	"strings"
)

// rebuilt returns a machine made from what TakeDirty says of m, which must have been asked from its beginning.
func rebuilt(copyOf map[Key]Record) *State {
	m := New(nil)
	keys := make([]Key, 0, len(copyOf))
	for k := range copyOf {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b Key) int {
		return strings.Compare(string(rune(a.Kind))+a.Name, string(rune(b.Kind))+b.Name)
	})
	for _, k := range keys {
		m.Apply(copyOf[k])
	}
	return m
}

// materialise takes what changed into a copy, as the store does.
func materialise(m *State, into map[Key]Record) {
	m.TakeDirty(func(key Key, r Record) {
		switch r := r.(type) {
		case nil:
			delete(into, key)
		case *GroupImage:
			c := &GroupImage{Meta: r.Meta}
			c.Meta.Members = slices.Clone(r.Meta.Members)
			for _, t := range r.Topics {
				t.Partitions = slices.Clone(t.Partitions)
				c.Topics = append(c.Topics, t)
			}
			c.Shared = cloneRangeImage(r.Shared)
			for _, s := range r.Staged {
				c.Staged = append(c.Staged, s.Clone())
			}
			into[key] = c
		default:
			into[key] = r
		}
	})
}

// cloneRangeImage copies what a step may change.
func cloneRangeImage(from *RangeImage) *RangeImage {
	if from == nil {
		return nil
	}
	to := *from
	to.Members = slices.Clone(from.Members)
	to.Partitions = make([]*PartitionImage, len(from.Partitions))
	for i, p := range from.Partitions {
		to.Partitions[i] = &PartitionImage{
			Topic: p.Topic, ID: p.ID, Partition: p.Partition, Frontier: p.Frontier.Clone(), Owners: p.Owners.Clone(),
			Drains: slices.Clone(p.Drains), LowSince: p.LowSince, PlainAt: p.PlainAt,
		}
		if p.Lanes != nil {
			to.Partitions[i].Lanes = &LaneImage{Starts: slices.Clone(p.Lanes.Starts), Verified: p.Lanes.Verified}
		}
	}
	return &to
}
