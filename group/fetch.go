package group

import (
	"cmp"
	"slices"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// fetch answers OffsetFetch (key 9) from the image. A group that does not exist has no offsets, which is no error. Like
// [Machine.describe] it does not list everything of the same group without end.
func (m *Machine) fetch(f *event.Fetch) {
	r := event.FetchResult{Groups: make([]event.FetchedGroup, len(f.Groups))}
	again := repeats{room: repeatedItems}
	for i := range f.Groups {
		from := &f.Groups[i]
		to := &r.Groups[i]
		to.Group = from.Group
		im := m.image.Group(from.Group)
		switch to.Code = im.GuardFetch(from.MemberID, from.MemberEpoch); {
		case to.Code != image.None:
		case plant.FetchMissingGroup && im == nil:
			to.Code = image.GroupIDNotFound
		case !from.All:
			to.Topics = m.fetchTopics(im, from.Topics, from.IDs)
			m.completeFetched(im, to.Topics, from.Progress)
		case im != nil:
			twice := again.named(from.Group)
			if twice && again.room < 0 {
				to.Code = image.UnknownServerError
				continue
			}
			to.Topics = m.fetchAll(im)
			m.completeFetched(im, to.Topics, from.Progress)
			for j := range to.Topics {
				if twice {
					again.room -= len(to.Topics[j].Partitions)
				}
			}
		}
		if f.RequireStable && im != nil && im.Staged != nil {
			hideUnstable(im, to.Topics)
		}
	}
	m.reign.Reply(f.Req, r)
}

// fetchTopics lists the partitions that were asked for. Where Kafka's id for a topic is given, an offset of another topic of
// that name does not count, whatever the image still says.
func (m *Machine) fetchTopics(im *image.Group, sets []image.PartitionSet, ids []image.TopicID) []event.FetchedTopic {
	out := make([]event.FetchedTopic, len(sets))
	for i := range sets {
		set, to := &sets[i], &out[i]
		to.Topic = set.Topic
		var held []*image.Offsets
		if im != nil {
			held = im.OffsetsNamed(set.Topic)
		}
		t := m.image.Topic(set.Topic)
		known := t != nil && t.Known
		switch {
		case i < len(ids) && ids[i] != (image.TopicID{}) && (!known || t.ID != ids[i]):
			// The image has yet to hear of this id: of a topic that it does not know, or of one that was created anew.
			to.ID = ids[i]
			held = slices.Concat(withID(held, image.TopicID{}), withID(held, to.ID))
		case known:
			to.ID = t.ID
			held = withID(held, t.ID)
		}
		to.Partitions = make([]event.FetchedPartition, len(set.Partitions))
		for j, partition := range set.Partitions {
			to.Partitions[j] = fetched(held, partition)
		}
	}
	return out
}

// withID keeps what is held under the topic's own id: a topic that was created anew does not inherit.
func withID(held []*image.Offsets, id image.TopicID) []*image.Offsets {
	for i, o := range held {
		if o.ID == id {
			return held[i : i+1]
		}
	}
	return nil
}

// fetched is the offset of a partition. When Kafka has not told which of several ids is the topic's, the last one
// committed counts.
func fetched(held []*image.Offsets, partition int32) event.FetchedPartition {
	r := event.FetchedPartition{Partition: partition, Offset: -1, LeaderEpoch: -1}
	latest := int64(-1 << 63)
	for _, o := range held {
		p, ok := o.Get(partition)
		if !ok || p.CommitTime < latest {
			continue
		}
		latest = p.CommitTime
		r.Offset, r.LeaderEpoch = p.Offset, p.Epoch
		r.Metadata, _ = o.Extra(p)
	}
	return r
}

// fetchAll lists all partitions that have an offset.
func (m *Machine) fetchAll(im *image.Group) []event.FetchedTopic {
	var out []event.FetchedTopic
	for i := 0; i < len(im.Topics); {
		t := im.Topics[i].Topic
		held := im.OffsetsNamed(t.Name)
		i += len(held)
		id := held[len(held)-1].ID
		if t.Known {
			id = t.ID
			held = withID(held, id)
		}
		to := event.FetchedTopic{Topic: t.Name, ID: id}
		for k, o := range held {
			o.Each(func(partition int32, _ image.Offset) {
				for _, before := range held[:k] {
					if _, ok := before.Get(partition); ok {
						return // listed already
					}
				}
				to.Partitions = append(to.Partitions, fetched(held, partition))
			})
		}
		if len(held) > 1 {
			slices.SortFunc(to.Partitions, func(a, b event.FetchedPartition) int { return cmp.Compare(a.Partition, b.Partition) })
		}
		if len(to.Partitions) > 0 {
			out = append(out, to)
		}
	}
	return out
}

// completeFetched adds what the kind of a group, which may be nil, knows beyond the offsets of the image.
func (m *Machine) completeFetched(im *image.Group, topics []event.FetchedTopic, progress bool) {
	if im == nil {
		return
	}
	if k := m.reader(im); k != nil {
		k.Fetched(topics, progress)
	}
}
