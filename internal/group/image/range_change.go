package image

import (
	"github.com/coordinatord/coordinatord/keyrange"
)

// applyChange applies one change of a range group, and reports whether it used the lease. A change that no longer matches the state has no
// effect.
func (st *State) applyChange(im *Group, c *RangeChange, lease keyrange.Lease, now int64) bool {
	id := st.PresentID(c.Topic, c.ID)
	p := im.Ranges.Partition(c.Topic, id, c.Partition)
	switch {
	case p == nil && c.Kind == ChangeOpen:
		st.openFrontier(im, c.Topic, id, c.Partition, c.Position, now)
		return false
	case p == nil && c.Kind == ChangeOpenUncommitted:
		st.openUncommitted(im, c.Topic, id, c.Partition, now)
		return false
	case p == nil:
		return false
	}
	switch c.Kind {
	case ChangeGrant:
		if im.Ranges.IsPlain(c.Worker) && st.mayCut(im, p, c.Range) && p.FreeIn(c.Range) {
			if c.Range != keyrange.Whole() && im.Uncommitted(p) && p.Lanes == nil {
				return false
			}
			p.cutFor(c.Range, c.Position)
		}
		return im.Ranges.grant(p, c.Range, keyrange.Owner{Worker: c.Worker, Lease: lease})
	case ChangeDrain:
		p.startDrain(c.Range, c.Worker, c.Lease, now, max(c.Until, -1))
	case ChangeReturn:
		for _, at := range p.held(c.Range, c.Worker, c.Lease) {
			p.editDrains(at.r, func(d *DrainImage) bool { d.Returning = true; return true })
		}
	case ChangeRelet:
		return p.relet(p.held(c.Range, c.Worker, c.Lease), lease)
	case ChangeFree:
		p.free(p.held(c.Range, c.Worker, c.Lease))
	case ChangeCarve:
		return p.carve(c, lease)
	case ChangeLower:
		p.dropCommits(func(lc LaneCommit) bool { return lc.Frontier > c.Position.Offset && !lc.Range.Overlap(c.Range).Empty() })
		im.lowerStaged(p, keyrange.Whole(), c.Position)
		if p.Frontier.Lower(c.Range, c.Position) && (!im.Uncommitted(p) || p.Frontier.Len() > 1) {
			st.storeLowWatermark(im, p, now, "")
		}
	case ChangeRaise:
		if !im.Uncommitted(p) && p.Frontier.Raise(c.Range, c.Position) {
			st.storeLowWatermark(im, p, now, "")
		}
	case ChangeClose:
		st.closePartition(im, p)
	case ChangeOpen:
		if im.Uncommitted(p) {
			p.Frontier = keyrange.NewFrontier(c.Position)
			st.storeLowWatermark(im, p, now, "")
		}
	case ChangeAdvance, ChangeMerge, ChangeMergeRange, ChangeVerify, ChangeCommitStart, ChangeTransactional:
		st.applyLaneChange(im, p, c, now)
	case ChangeReplay:
		p.addRewound(Rewound{c.Range, c.Until, c.Position.Offset})
	case ChangeSplitEmpty:
		im.splitEmpty(p, c)
	case ChangeOpenUncommitted:
	}
	return false
}

// openFrontier gives a partition a frontier, unless it has one: at the committed offset, or else at the position.
func (st *State) openFrontier(im *Group, topic string, id TopicID, partition int32, at keyrange.Position, now int64) {
	s := im.Ranges
	if partition < 0 || s.Partition(topic, id, partition) != nil {
		return
	}
	if id != (TopicID{}) && st.withoutID > 0 {
		st.adoptPartition(im, topic, partition, id)
		if s.Partition(topic, id, partition) != nil {
			return
		}
	}
	p := &PartitionImage{ID: id, Partition: partition, LowSince: now, PlainAt: -1}
	if place, ok := im.TopicIndex(topic, id); ok {
		if o, ok := im.Topics[place].Get(partition); ok && o.Offset >= 0 {
			p.Frontier, p.LowSince = keyrange.NewFrontier(keyrange.Position{Offset: o.Offset, LeaderEpoch: o.Epoch}), o.CommitTime
			p.Topic = im.Topics[place].Topic.Name
			s.insert(p)
			return
		}
	}
	p.Frontier = keyrange.NewFrontier(at)
	p.Topic = st.offsetsOf(im, topic, id).Topic.Name
	s.insert(p)
	st.storeLowWatermark(im, p, now, "")
}

// adoptPartition moves the offset of a partition, and its frontier if it has one, from the topic without an id to the one
// with it, where there is none yet.
func (st *State) adoptPartition(im *Group, topic string, partition int32, id TopicID) {
	place, ok := im.TopicIndex(topic, TopicID{})
	if !ok {
		return
	}
	from := im.Topics[place]
	old, ok := from.Get(partition)
	if !ok {
		return
	}
	to := st.offsetsOf(im, from.Topic.Name, id)
	if _, taken := to.Get(partition); taken {
		st.offsets--
	} else {
		metadata, expire := from.Extra(old)
		to.grow(int(partition)+1, 1)
		to.put(&OffsetPartition{Partition: partition, LeaderEpoch: old.Epoch, Offset: old.Offset, Metadata: metadata}, old.CommitTime, expire)
		im.moveFrontier(from.Topic.Name, partition, id)
	}
	im.dropFrontier(topic, TopicID{}, partition)
	from.remove(partition)
	st.dropIfNone(im, from)
}

// grant gives the free parts of r to a worker, if the worker exists.
func (s *Ranges) grant(p *PartitionImage, r keyrange.Range, to keyrange.Owner) bool {
	if _, ok := s.Holders[to.Worker]; !ok {
		return false
	}
	var free []keyrange.Range
	for in, owner := range p.Owners.In(r) {
		if owner.Free() {
			free = append(free, in)
		}
	}
	granted := false
	for _, in := range free {
		granted = p.Owners.Grant(in, to) == nil || granted
	}
	if granted {
		p.PlainAt = -1
	}
	return granted
}

// relet puts the pieces under a new lease and ends their drains.
func (p *PartitionImage) relet(held []piece, lease keyrange.Lease) bool {
	relet := false
	for _, at := range held {
		if at.owner.Lease != lease && p.Owners.Merge(at.r, lease) != nil {
			continue
		}
		relet = relet || at.owner.Lease != lease
		p.endDrains(at.r)
	}
	return relet
}

// free takes the pieces from their owner, at the committed frontier.
func (p *PartitionImage) free(held []piece) {
	for _, at := range held {
		if p.Owners.Release(at.r, at.owner) == nil {
			p.endDrains(at.r)
		}
	}
}

// carve gives a range a lease of its own. A draining range keeps draining.
func (p *PartitionImage) carve(c *RangeChange, lease keyrange.Lease) bool {
	_, owner := p.Owners.At(c.Range.Lo)
	if owner.Free() || owner.Worker != c.Worker || c.Lease != 0 && c.Lease != owner.Lease {
		return false
	}
	if p.Owners.Carve(c.Range, lease) != nil {
		return false
	}
	p.editDrains(c.Range, func(d *DrainImage) bool { d.Lease = lease; return true })
	return true
}
