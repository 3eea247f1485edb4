package group

import (
	"cmp"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// fetch answers OffsetFetch (key 9) from the image. A missing group has no offsets, which is not an error. Like [Machine.describe], it
// limits the response for groups that are named repeatedly.
func (m *Machine) fetch(f *event.Fetch) {
	r := event.FetchResult{Groups: make([]event.FetchedGroup, len(f.Groups))}
	repeated := repeats{budget: repeatedItems}
	for i := range f.Groups {
		from := &f.Groups[i]
		to := &r.Groups[i]
		to.Group = from.Group
		im := m.image.Group(from.Group)
		to.Code = im.CheckFetch(from.MemberID, from.MemberEpoch)
		switch {
		case to.Code != image.None:
		case plant.FetchMissingGroup && im == nil:
			to.Code = image.GroupIDNotFound
		case !from.All:
			to.Topics = m.fetchTopics(im, from.Topics, from.IDs)
			m.fetchLanes(im, to.Topics, f.RequireStable)
			m.fetchPositions(im, f.ClientID, to.Topics)
			m.completeFetched(im, to.Topics, from.Progress)
		case im != nil:
			twice := repeated.named(from.Group)
			if twice && repeated.budget < 0 {
				to.Code = image.UnknownServerError
				continue
			}
			to.Topics = m.fetchAll(im)
			m.completeFetched(im, to.Topics, from.Progress)
			for j := range to.Topics {
				if twice {
					repeated.budget -= len(to.Topics[j].Partitions)
				}
			}
		}
		if !m.folder.fold(im, to.Topics) && f.ClientID != nil { // the mirror asks again, and must go on with other groups
			to.Code, to.Topics = image.CoordinatorLoadInProgress, nil
		}
		if f.RequireStable && im != nil && im.Staged != nil {
			hideUnstable(im, to.Topics)
		}
		m.noteTold(f, to)
		m.challenge(f, from, to)
	}
	m.leader.Reply(f.Req, r)
}

// fetchTopics lists the requested partitions. If Kafka's current id of a topic is given, offsets under another id are ignored, even if the
// image still has the old id.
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
			// The image does not have this id yet: the topic is new or was recreated.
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

// withID keeps the offsets stored under one topic id: a recreated topic inherits none.
func withID(held []*image.Offsets, id image.TopicID) []*image.Offsets {
	for i, o := range held {
		if o.ID == id {
			return held[i : i+1]
		}
	}
	return nil
}

// fetched returns the offset of a partition. If the topic's current id is unknown, the latest commit under any id counts.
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

// completeFetched lets the kind of a group, which may be nil, add to the offsets of the image.
func (m *Machine) completeFetched(im *image.Group, topics []event.FetchedTopic, progress bool) {
	if im == nil {
		return
	}
	if k := m.reader(im); k != nil {
		k.Fetched(topics, progress)
	}
}
