package image

import (
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Each partition with a frontier also has an ordinary committed offset, its low watermark. So OffsetFetch, expiry, deletion and plain
// clients need not know about frontiers.

// PresentID returns the id of a topic that a record names: its own, or else the image's id for that name.
func (st *State) PresentID(topic string, id TopicID) TopicID {
	if id == (TopicID{}) {
		if known := st.topics[topic]; known != nil && known.Known {
			return known.ID
		}
	}
	return id
}

// storeLowWatermark puts the low watermark of a partition into the group's offsets.
func (st *State) storeLowWatermark(im *Group, p *PartitionImage, now int64, metadata string) {
	st.putLowWatermark(st.offsetsOf(im, p.Topic, p.ID), p, now, metadata)
}

// putLowWatermark is storeLowWatermark for a caller that has the offsets of the partition's topic.
func (st *State) putLowWatermark(o *Offsets, p *PartitionImage, now int64, metadata string) {
	low := p.Frontier.LowWatermark()
	if i := int(p.Partition); metadata == "" && uint(i) < uint(len(o.dense)) && o.dense[i].slot == plain { // the usual case
		place := &o.dense[i]
		if place.Offset != low.Offset {
			p.LowSince = now
		}
		place.Offset = low.Offset
		place.CommitTime = now
		place.Epoch = low.LeaderEpoch
		return
	}
	if before, ok := o.Get(p.Partition); !ok || before.Offset != low.Offset {
		p.LowSince = now
	}
	o.grow(int(p.Partition)+1, 1)
	at := OffsetPartition{Partition: p.Partition, LeaderEpoch: low.LeaderEpoch, Offset: low.Offset, Metadata: metadata}
	if o.put(&at, now, -1) {
		st.offsets++
	}
}

// closePartition forgets a partition and its offset.
func (st *State) closePartition(im *Group, p *PartitionImage) {
	topic := p.Topic
	id := p.ID
	partition := p.Partition
	st.unstagePartitions(im, []PartitionSet{{Topic: topic, Partitions: []int32{partition}}})
	im.dropFrontier(topic, id, partition)
	place, ok := im.TopicIndex(topic, id)
	if !ok {
		return
	}
	o := im.Topics[place]
	if o.remove(partition) {
		st.offsets--
	}
	st.dropIfNone(im, o)
}

// insert adds a partition that is not there yet.
func (s *Ranges) insert(p *PartitionImage) {
	i, _ := s.search(p.Topic, p.ID, p.Partition)
	s.Partitions = slices.Insert(s.Partitions, i, p)
}

// dropFrontier removes the frontier and ownership of a partition. Its offset stays.
func (im *Group) dropFrontier(topic string, id TopicID, partition int32) {
	if im.Ranges == nil {
		return
	}
	if i, ok := im.Ranges.search(topic, id, partition); ok {
		im.Ranges.Partitions = slices.Delete(im.Ranges.Partitions, i, i+1)
	}
}

// dropFrontiers forgets the frontiers of a topic under one id.
func (im *Group) dropFrontiers(topic string, id TopicID) {
	if im.Ranges != nil {
		im.Ranges.Partitions = slices.DeleteFunc(im.Ranges.Partitions, func(p *PartitionImage) bool { return p.Topic == topic && p.ID == id })
	}
}

// moveFrontier moves the frontier of a partition from the topic without an id to the one with it, if there is none.
func (im *Group) moveFrontier(topic string, partition int32, id TopicID) {
	s := im.Ranges
	if s == nil || s.Partition(topic, id, partition) != nil {
		return
	}
	if i, ok := s.search(topic, TopicID{}, partition); ok {
		p := s.Partitions[i]
		s.Partitions = slices.Delete(s.Partitions, i, i+1)
		p.ID = id
		s.insert(p)
	}
}

// raiseLeftFrontier applies a classic commit to a frontier that is left from an earlier range group. Ranges that are ahead stay ahead, and
// a commit below the last one rewinds all of them. It returns no code, since a classic commit is not validated. A frontier with a single
// step is dropped, unless it has parks.
func (s *Ranges) raiseLeftFrontier(topic string, id TopicID, at *OffsetPartition, commitTime int64, rewind bool) {
	i, ok := s.search(topic, id, at.Partition)
	if !ok {
		return
	}
	p := s.Partitions[i]
	low := p.Frontier.LowWatermark()
	if !rewind && at.Offset >= low.Offset {
		p.Frontier.Raise(keyrange.Whole(), keyrange.Position{Offset: at.Offset, LeaderEpoch: at.LeaderEpoch})
		if p.Frontier.Len() > 1 {
			if at.Offset > low.Offset {
				p.LowSince = commitTime
			}
			return
		}
	}
	if p.HasParks() {
		*p = PartitionImage{
			Topic: p.Topic, ID: p.ID, Partition: p.Partition, LowSince: commitTime, PlainAt: -1, Parks: p.Parks,
			Frontier: keyrange.NewFrontier(keyrange.Position{Offset: at.Offset, LeaderEpoch: at.LeaderEpoch}),
		}
		return
	}
	s.Partitions = slices.Delete(s.Partitions, i, i+1)
}

// Committed returns the group's offset of a partition.
func (im *Group) Committed(topic string, id TopicID, partition int32) (keyrange.Position, bool) {
	at, ok := im.TopicIndex(topic, id)
	if !ok {
		return keyrange.Position{}, false
	}
	p, ok := im.Topics[at].Get(partition)
	if !ok || p.Offset < 0 {
		return keyrange.Position{}, false
	}
	return keyrange.Position{Offset: p.Offset, LeaderEpoch: max(p.Epoch, keyrange.NoLeaderEpoch)}, true
}

// CopyOfProgress returns the frontier of a partition in a group of any kind.
func (im *Group) CopyOfProgress(topic string, id TopicID, partition int32) (f keyrange.Frontier) {
	if im.IsRange() {
		if p := im.Ranges.Partition(topic, id, partition); p != nil {
			return p.Frontier.Clone()
		}
	}
	if at, ok := im.Committed(topic, id, partition); ok {
		f.Reset(keyrange.Whole(), at)
	}
	return f
}

// HighestPartition returns the highest partition of a topic that has a frontier or an offset, or -1.
func (im *Group) HighestPartition(topic string, id TopicID) int32 {
	top := im.Ranges.highest(topic, id)
	if at, ok := im.TopicIndex(topic, id); ok {
		im.Topics[at].Each(func(partition int32, _ Offset) { top = max(top, partition) })
	}
	return top
}

// highest returns the highest partition of a topic that has a frontier, or -1.
func (s *Ranges) highest(topic string, id TopicID) int32 {
	if s == nil {
		return -1
	}
	at, _ := s.search(topic, id, 1<<31-1)
	if at == 0 || s.Partitions[at-1].Topic != topic || s.Partitions[at-1].ID != id {
		return -1
	}
	return s.Partitions[at-1].Partition
}
