package event

import "github.com/coordinatord/coordinatord/keyrange"

// Subject is the part of a topic that a [Notice] is about. The zero value is none.
type Subject struct {
	Topic        string
	Partition    int32
	Slots        keyrange.Range
	HasPartition bool
	HasSlots     bool
	From, To     int64 // offsets, without To; none unless From < To
}

// AboutTopic returns the subject of a whole topic.
func AboutTopic(topic string) Subject { return Subject{Topic: topic} }

// AboutPartition returns the subject of a real partition.
func AboutPartition(topic string, partition int32) Subject {
	return Subject{Topic: topic, Partition: partition, HasPartition: true}
}

// InRange narrows a subject to a range of slots.
func (s Subject) InRange(slots keyrange.Range) Subject {
	s.Slots, s.HasSlots = slots, true
	return s
}

// InSlot narrows a subject to one slot.
func (s Subject) InSlot(slot uint32) Subject { return s.InRange(keyrange.Range{Lo: slot, Hi: slot}) }

// Between narrows a subject to the offsets from from up to, but without, to.
func (s Subject) Between(from, to int64) Subject {
	s.From, s.To = from, to
	return s
}

// At narrows a subject to one offset.
func (s Subject) At(offset int64) Subject { return s.Between(offset, offset+1) }
