package image

import (
	"cmp"
	"slices"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// MaxParks bounds the parked slots of a group, without those of the cause [ParkedWithJoined]. Apply checks it, so another value
// is another format.
const MaxParks = 100

// ParkCause says who has parked a slot. Its values are stored.
type ParkCause uint8

// The causes.
const (
	ParkedByOperator ParkCause = iota
	ParkedByProbe
	ParkedWithJoined // the slot is parked in the same partition of a joined topic, and is retried with that
)

// String returns the word that operators see.
func (c ParkCause) String() string {
	return [...]string{"operator", "probe", "joined"}[min(c, ParkedWithJoined)]
}

// Park is a slot that is to have no owner, so that its records wait in the log (ADR 39). Keys are data, and are not stored.
type Park struct {
	Slot   uint32
	Cause  ParkCause
	Offset int64 // the record that was named or blamed; -1: none
	Since  int64 // Unix milliseconds
	Lost   int64 // at least so many of its records were deleted from the log while it was parked

	// First stands in for a named record: when the slot was parked, its first waiting record was at this offset, or not yet found below it.
	First      int64 `json:",omitempty"`
	FirstKnown bool  `json:",omitempty"` // never together with an Offset

	// Before DeliverUntil, in Unix milliseconds, a consumer is to get the records below the offset DeliverBelow. Both are 0 at first.
	DeliverBelow, DeliverUntil int64

	Attempts lane.Attempts `json:",omitzero"`
}

// Range returns the range of the one slot.
func (k Park) Range() keyrange.Range { return keyrange.Range{Lo: k.Slot, Hi: k.Slot} }

// ParkedSlot describes a [Park].
type ParkedSlot struct {
	Topic     string
	ID        TopicID
	Partition int32
	Park
	Committed int64 // the slot's records from this offset on wait
	Ahead     int64 // the highest offset of any slot: as a whole, the partition would repeat the records from Committed up to it
	Revoking  bool  // a member still has the slot, or an open transaction has an offset of it
}

// Parked returns a new list of the parked slots of a group, which may be nil, by topic, partition and slot. It leaves out topics that
// have been recreated.
func (im *Group) Parked() (slots []ParkedSlot) {
	if im == nil || im.Ranges == nil {
		return nil
	}
	for _, p := range im.Ranges.Partitions {
		for _, k := range p.Parks {
			if t := im.OffsetsNamed(p.Topic)[0].Topic; t.Known && t.ID != p.ID {
				break
			}
			high, _ := p.Frontier.High(keyrange.Whole())
			slots = append(slots, ParkedSlot{
				Topic: p.Topic, ID: p.ID, Partition: p.Partition, Park: k,
				Committed: p.Frontier.At(k.Slot).Offset, Ahead: high.Offset, Revoking: !im.Released(p, k),
			})
		}
	}
	return slots
}

// CountParks returns the number that [MaxParks] bounds.
func (im *Group) CountParks() int {
	return len(slices.DeleteFunc(im.Parked(), func(s ParkedSlot) bool { return s.Cause == ParkedWithJoined }))
}

// HasParks reports whether a group, which may be nil, has a parked slot.
func (im *Group) HasParks() bool {
	return im != nil && im.Ranges != nil && slices.ContainsFunc(im.Ranges.Partitions, (*PartitionImage).HasParks)
}

// SkippedIn returns the slots within r that a skip has moved before they were lanes, of a partition that may be nil. A member would begin
// at the offset of their neighbours, and get the skipped records after all.
func (p *PartitionImage) SkippedIn(r keyrange.Range) (slots []Park) {
	if p == nil {
		return nil
	}
	for step, at := range p.Frontier.In(r) {
		if step.Size() > 1 || at.LeaderEpoch != keyrange.NoLeaderEpoch || !p.FreeIn(step) {
			continue
		}
		if low, _ := p.Frontier.Low(p.LaneAt(step.Lo)); low.Offset < at.Offset {
			slots = append(slots, Park{Slot: step.Lo})
		}
	}
	return slots
}

// Released reports whether a park has taken effect: no member can process or commit the slot's records.
func (im *Group) Released(p *PartitionImage, k Park) bool {
	return !im.ReadsWhole(p.Topic) && p.FreeIn(k.Range()) && !im.Undecided(p.Topic, p.Partition, k.Range())
}

// AssignsWhole reports whether the group has members, and is no range group.
func (im *Group) AssignsWhole() bool { return !im.IsRange() && len(im.Members) > 0 }

// ReadsWhole reports whether the members of a group that is no range group may read a topic, and so its parked records too.
func (im *Group) ReadsWhole(topic string) bool {
	if !im.AssignsWhole() {
		return false
	}
	subscribed := im.Subscribed()
	return subscribed.Unknown || subscribed.Has(topic)
}

// HasParks reports whether a partition, which may be nil, has a parked slot.
func (p *PartitionImage) HasParks() bool { return p != nil && len(p.Parks) > 0 }

// ParksIn returns the parks within a range that is not empty, of a partition that may be nil. They are the image's own.
func (p *PartitionImage) ParksIn(r keyrange.Range) []Park {
	if !p.HasParks() {
		return nil
	}
	from, _ := p.findPark(r.Lo)
	to, found := p.findPark(r.Hi)
	if found {
		to++
	}
	return p.Parks[from:to]
}

// IsParked reports whether r is one parked slot of a partition, which may be nil.
func (p *PartitionImage) IsParked(r keyrange.Range) bool {
	return r.Lo == r.Hi && len(p.ParksIn(r)) > 0
}

func (p *PartitionImage) findPark(slot uint32) (int, bool) {
	return slices.BinarySearchFunc(p.Parks, slot, func(k Park, slot uint32) int { return cmp.Compare(k.Slot, slot) })
}

// Unparked returns the longest parts of r without a parked slot, ascending, of a partition that may be nil.
func (p *PartitionImage) Unparked(r keyrange.Range) (parts []keyrange.Range) {
	for _, k := range p.ParksIn(r) {
		if r.Lo < k.Slot {
			parts = append(parts, keyrange.Range{Lo: r.Lo, Hi: k.Slot - 1})
		}
		if k.Slot == r.Hi {
			return parts
		}
		r.Lo = k.Slot + 1
	}
	return append(parts, r)
}

// UnparkedFrontier returns the frontier with each parked slot at the position of a neighbour: the progress of all other keys. Without
// parks it is the image's own.
func (p *PartitionImage) UnparkedFrontier() *keyrange.Frontier {
	if !p.HasParks() {
		return &p.Frontier
	}
	f := p.Frontier.Clone()
	first := p.Unparked(keyrange.Whole())[0].Lo
	for _, k := range p.Parks {
		f.Reset(k.Range(), f.At(max(k.Slot, first+1)-1))
	}
	return &f
}
