package image

import (
	"fmt"

	"github.com/coordinatord/coordinatord/keyrange"
)

// check returns which of the invariants 13 to 15 is broken, if any.
func (s *Ranges) check() error {
	im := s.im
	for i, p := range s.Partitions {
		if p.Partition < 0 || i > 0 && comparePartition(s.Partitions[i-1], p.Topic, p.ID, p.Partition) >= 0 {
			return fmt.Errorf("invariant I13 (low watermark): partition %d of %q is out of order", p.Partition, p.Topic)
		}
		place, ok := im.TopicIndex(p.Topic, p.ID)
		if !ok {
			return fmt.Errorf("invariant I13 (low watermark): partition %d of %q has no offset", p.Partition, p.Topic)
		}
		low := p.Frontier.LowWatermark()
		if o, ok := im.Topics[place].Get(p.Partition); !ok || o.Offset != low.Offset && !p.untouched(o.Offset) || low.Offset < 0 {
			return fmt.Errorf("invariant I13 (low watermark): partition %d of %q has the low watermark %d and the committed offset %d",
				p.Partition, p.Topic, low.Offset, o.Offset)
		}
		if err := s.checkPartition(p); err != nil {
			return fmt.Errorf("partition %d of %q: %w", p.Partition, p.Topic, err)
		}
	}
	if !s.active {
		if len(s.Members)+len(s.Holders) > 0 {
			return fmt.Errorf("invariant I14 (classic group without ranges): an inactive range group has %d members", len(s.Members))
		}
		return nil
	}
	return s.checkMembers()
}

func (s *Ranges) checkMembers() error {
	im, workers := s.im, 0
	if len(s.Members) != len(im.Members) || im.Generation != s.Generation || im.Phase != PhaseStable {
		return fmt.Errorf("invariant I15 (range ownership): the range state has %d members and the group %d; their generations are %d and %d",
			len(s.Members), len(im.Members), s.Generation, im.Generation)
	}
	for i := range s.Members {
		mb := &s.Members[i]
		for j := range mb.Workers {
			workers++
			if h, ok := s.Holders[mb.Workers[j].Number]; !ok || mb.Workers[j].Number == 0 || h != (Holder{int32(i), int32(j)}) {
				return fmt.Errorf("invariant I15 (range ownership): worker %d of member %q is indexed wrongly", mb.Workers[j].Number, im.Members[i].MemberID)
			}
		}
		if mb.Applied > s.clock || mb.Generation > s.Generation || im.Members[i].Assignment != nil {
			return fmt.Errorf("invariant I15 (range ownership): member %q is in generation %d of %d and applied %d of %d",
				im.Members[i].MemberID, mb.Generation, s.Generation, mb.Applied, s.clock)
		}
	}
	if workers != len(s.Holders) {
		return fmt.Errorf("invariant I15 (range ownership): the members have %d workers and the index has %d", workers, len(s.Holders))
	}
	return nil
}

func (s *Ranges) checkPartition(p *PartitionImage) error {
	if p.Lanes != nil && !p.Lanes.valid() {
		return fmt.Errorf("invariant I19 (cut): the slots %x do not start lanes", p.Lanes.Starts)
	}
	if !s.active {
		if p.Owners.Len() > 0 || p.Drains != nil || p.isBare() {
			return fmt.Errorf("invariant I14 (classic group without ranges): a partition of an inactive range group has %d ranges, %d drains and %d steps",
				p.Owners.Len(), len(p.Drains), p.Frontier.Len())
		}
		return nil
	}
	for r, owner := range p.Owners.All() {
		if _, ok := s.Holders[owner.Worker]; !ok && !owner.Free() || owner.Lease > s.clock {
			return fmt.Errorf("invariant I15 (range ownership): range %v has the invalid owner %v; the newest lease is %d", r, owner, s.clock)
		}
	}
	for i, d := range p.Drains {
		if !p.Owners.Holds(d.Range, keyrange.Owner{Worker: d.Worker, Lease: d.Lease}) || i > 0 && p.Drains[i-1].Range.Hi >= d.Range.Lo {
			return fmt.Errorf("invariant I15 (range ownership): the drain of range %v by worker %d under lease %d is out of order, or the worker does not hold the range",
				d.Range, d.Worker, d.Lease)
		}
	}
	if p.Drains != nil && len(p.Drains) == 0 {
		return fmt.Errorf("invariant I15 (range ownership): an empty list of drains is not nil")
	}
	return nil
}
