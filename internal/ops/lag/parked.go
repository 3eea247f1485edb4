package lag

import (
	"errors"
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Parked is a parked slot. More consumers would not process its records, so they are no part of any lag.
type Parked struct {
	Partition int32
	Slot      uint32
}

// ParkedLag is the waiting records of a parked slot.
type ParkedLag struct {
	Parked
	Amount
	First       int64 // the offset of the oldest; -1: there is none, or it is not known
	Uncommitted bool  // aborted records count
}

var errUnmeasured = errors.New("the partition was not measured")

// Park has the records of a slot counted apart.
func (g *Group) Park(topic string, partition int32, slot uint32) {
	t := g.topic(topic)
	t.parked = append(t.parked, Parked{partition, slot})
	g.Cut(topic, partition, slot)
	g.Cut(topic, partition, slot+1) // after the last slot that is 0, which cuts nothing
}

// ParkedAt returns the records of a slot, nil if it is not parked. t may be nil.
func (t *TopicLag) ParkedAt(partition int32, slot uint32) *ParkedLag {
	for i := 0; t != nil && i < len(t.Parked); i++ {
		if t.Parked[i].Parked == (Parked{partition, slot}) {
			return &t.Parked[i]
		}
	}
	return nil
}

func (t *Topic) isParked(partition int32, slots keyrange.Range) bool {
	return slots.Lo == slots.Hi && slices.Contains(t.parked, Parked{partition, slots.Lo})
}

// takeParked moves the results of a partition's parked parts out of its lag.
func (t *TopicLag) takeParked(p *PartitionLag) {
	for i := range p.parts {
		part := &p.parts[i]
		if !part.parked {
			continue
		}
		k := t.ParkedAt(p.Partition, part.Slots.Lo)
		k.Amount, k.Uncommitted = part.amount, part.uncommitted
		k.Err = p.log.err
		if k.Records() > 0 && part.next < p.log.stable {
			k.First = part.next
		}
		part.amount = Amount{parked: k.Records()}
	}
}
