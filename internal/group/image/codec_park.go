package image

import (
	"encoding/binary"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec"
)

const (
	minParkChangeBytes = 26 // operation, cause, topic, id, partition, slot, five numbers
	minParkBytes       = 7  // slot, cause, five numbers
)

// packNamed stores a park's first offset in the place of its named one, as a number below -1. A daemon of v0.4.0 keeps that number, and
// takes it for none.
func packNamed(named, first int64, firstKnown bool) int64 {
	if firstKnown {
		return -2 - first
	}
	return named
}

func unpackFirst(packed int64) (first int64, known bool) {
	if packed < -1 {
		return -2 - packed, true
	}
	return 0, false
}

func appendParkUpdate(dst []byte, r *ParkUpdate) []byte {
	dst = codec.AppendVarint(codec.AppendString(dst, r.Group), r.Time)
	dst = binary.AppendUvarint(dst, uint64(len(r.Changes)))
	for _, c := range r.Changes {
		dst = codec.AppendString(append(dst, byte(c.Op), byte(c.Cause)), c.Topic)
		dst = codec.AppendVarint(append(dst, c.ID[:]...), int64(c.Partition))
		dst = binary.AppendUvarint(dst, uint64(c.Slot))
		for _, n := range [...]int64{packNamed(c.Offset, c.First, c.FirstKnown), c.From, c.To, c.Lost, c.Until} {
			dst = codec.AppendVarint(dst, n)
		}
	}
	return dst
}

func readParkUpdate(r *reader, lastOp ParkOp) *ParkUpdate {
	u := &ParkUpdate{Group: r.Name(), Time: r.Varint()}
	for range r.Count(minParkChangeBytes) {
		c := ParkChange{
			Op: ParkOp(r.Byte()), Cause: ParkCause(r.Byte()), Topic: r.Name(), ID: r.ID(), Partition: r.Int32(), Slot: r.uint32(),
			Offset: r.Varint(), From: r.Varint(), To: r.Varint(), Lost: r.Varint(), Until: r.Varint(),
		}
		c.First, c.FirstKnown = unpackFirst(c.Offset)
		c.Offset = max(c.Offset, -1)
		if c.Op < OpPark || c.Op > lastOp || c.Cause > ParkedWithJoined || c.Partition < 0 {
			r.Fail(codec.ErrRange)
		}
		u.Changes = append(u.Changes, c)
	}
	return u
}

func (r *GroupImage) hasParks() bool {
	return r.Shared != nil && slices.ContainsFunc(r.Shared.Partitions, (*PartitionImage).HasParks)
}

// appendParks appends the parks of each partition, which follow the record of the rest of the group.
func appendParks(dst []byte, r *GroupImage) []byte {
	for _, p := range r.Shared.Partitions {
		dst = binary.AppendUvarint(dst, uint64(len(p.Parks)))
		for _, k := range p.Parks {
			dst = append(binary.AppendUvarint(dst, uint64(k.Slot)), byte(k.Cause))
			for _, n := range [...]int64{packNamed(k.Offset, k.First, k.FirstKnown), k.Since, k.Lost, k.DeliverBelow, k.DeliverUntil} {
				dst = codec.AppendVarint(dst, n)
			}
		}
	}
	return dst
}

func readParkImage(r *reader) *GroupImage {
	var g *GroupImage
	if format, kind := r.Byte(), r.Byte(); format == codec.Format && kind != codec.KindParkImage {
		g = readImage(r, kind)
	}
	if g == nil || g.Shared == nil {
		r.Fail(codec.ErrRange)
		return new(GroupImage)
	}
	for _, p := range g.Shared.Partitions {
		for i := range r.Count(minParkBytes) {
			k := Park{Slot: r.uint32(), Cause: ParkCause(r.Byte()), Offset: r.Varint(), Since: r.Varint(), Lost: r.Varint()}
			k.DeliverBelow, k.DeliverUntil = r.Varint(), r.Varint()
			k.First, k.FirstKnown = unpackFirst(k.Offset)
			k.Offset = max(k.Offset, -1)
			if k.Cause > ParkedWithJoined || i > 0 && p.Parks[i-1].Slot >= k.Slot {
				r.Fail(codec.ErrRange)
			}
			p.Parks = append(p.Parks, k)
		}
	}
	if !g.hasParks() {
		r.Fail(codec.ErrRange)
	}
	return g
}
