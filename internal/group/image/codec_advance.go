package image

import (
	"encoding/binary"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/keyrange"
)

// minAdvanceBytes is the minimum encoded size of a partition.
const minAdvanceBytes = 4

// The forms of a record of [codec.KindAdvance].
const (
	formMoves = iota // a reversible OffsetRest
	formImage        // a GroupImage
)

func appendOffsetRest(dst []byte, o *OffsetRest) []byte {
	dst = binary.AppendUvarint(codec.AppendString(dst, o.Group), uint64(len(o.Topics)))
	for i := range o.Topics {
		t := &o.Topics[i]
		dst = binary.AppendUvarint(appendTopic(dst, t.Name, t.ID), uint64(len(t.Partitions)))
		next := int64(0)
		for _, p := range t.Partitions {
			dst = codec.AppendVarint(dst, int64(p.Partition)-next)
			dst = codec.AppendVarint(dst, p.From)
			dst = codec.AppendVarint(dst, p.To)
			dst = codec.AppendVarint(dst, int64(p.LeaderEpoch))
			if o.Reversible {
				dst = appendAdvance(dst, &p.Advance)
			}
			next = int64(p.Partition) + 1
		}
	}
	return dst
}

func readOffsetRest(r *reader, kind byte) *OffsetRest {
	o := &OffsetRest{Group: r.Name(), Set: kind != codec.KindOffsetRest, Reversible: kind == codec.KindAdvance}
	if n := r.Count(minTopicBytes); n > 0 {
		o.Topics = make([]RestedTopic, n)
	}
	for i := range o.Topics {
		t := &o.Topics[i]
		t.Name, t.ID = readTopic(r)
		if n := r.Count(minAdvanceBytes); n > 0 {
			t.Partitions = make([]RestedPartition, n)
		}
		next := int64(0)
		for j := range t.Partitions {
			p := &t.Partitions[j]
			p.Partition = r.near(next)
			p.From = r.Varint()
			p.To = r.Varint()
			p.LeaderEpoch = r.Int32()
			if o.Reversible {
				p.Advance = readAdvance(r)
			}
			next = int64(p.Partition) + 1
		}
	}
	return o
}

func appendAdvance(dst []byte, a *Advance) []byte {
	dst = appendFlag(dst, a.First)
	for _, p := range [...]keyrange.Position{a.Origin, a.Evidence} {
		dst = codec.AppendVarint(dst, p.Offset)
		dst = codec.AppendVarint(dst, int64(p.LeaderEpoch))
	}
	return codec.AppendVarint(dst, a.EvidenceAt)
}

func readAdvance(r *reader) Advance {
	return Advance{
		First:      r.flag(),
		Origin:     keyrange.Position{Offset: r.Varint(), LeaderEpoch: r.Int32()},
		Evidence:   keyrange.Position{Offset: r.Varint(), LeaderEpoch: r.Int32()},
		EvidenceAt: r.Varint(),
	}
}

func (g *GroupImage) eachOffset(yield func(*StoredOffset) bool) {
	for _, t := range g.Topics {
		for i := range t.Partitions {
			if !yield(&t.Partitions[i]) {
				return
			}
		}
	}
}

func (g *GroupImage) hasAdvances() bool {
	for o := range g.eachOffset {
		if o.Advance != nil {
			return true
		}
	}
	return false
}

// appendAdvancedImage wraps the record that the group would otherwise have, since groups of any kind can have advances.
func appendAdvancedImage(dst []byte, g *GroupImage) []byte {
	dst = appendImage(dst, g)
	for o := range g.eachOffset {
		dst = appendFlag(dst, o.Advance != nil)
		if o.Advance != nil {
			dst = appendAdvance(dst, o.Advance)
		}
	}
	return dst
}

// readAdvanceRecord reads either form of [codec.KindAdvance].
func readAdvanceRecord(r *reader) Record {
	form := r.Byte()
	if form == formMoves {
		return readOffsetRest(r, codec.KindAdvance)
	}
	var g *GroupImage
	if form == formImage && r.Byte() == codec.Format {
		g = readImage(r, r.Byte())
	}
	if g == nil {
		r.Fail(ErrRecordFormat)
		return nil
	}
	for o := range g.eachOffset {
		if r.flag() {
			o.Advance = new(readAdvance(r))
		}
	}
	return g
}
