package image

import (
	"encoding/binary"

	"github.com/coordinatord/coordinatord/internal/codec"
)

const minPositionBytes = 24 // topic, id, partition, member, two flags, three numbers

var positionsSection = section{
	tag:     1,
	present: func(g *GroupImage) bool { return g.Positions != nil },
	append:  func(dst []byte, g *GroupImage) []byte { return appendPositions(dst, g.Positions) },
	read:    func(r *reader, g *GroupImage) { g.Positions = new(readPositions(r)) },
}

func appendPositionUpdate(dst []byte, r *PositionUpdate) []byte {
	return appendPositions(appendFlag(codec.AppendString(dst, r.Group), r.HandOver), &r.Positions)
}

func readPositionUpdate(r *reader) *PositionUpdate {
	return &PositionUpdate{Group: r.Name(), HandOver: r.flag(), Positions: readPositions(r)}
}

func appendPositions(dst []byte, ps *Positions) []byte {
	dst = codec.AppendVarint(codec.AppendVarint(dst, int64(ps.Awaited)), ps.Until)
	dst = binary.AppendUvarint(dst, uint64(len(ps.List)))
	for _, p := range ps.List {
		dst = append(codec.AppendString(dst, p.Topic), p.ID[:]...)
		dst = codec.AppendString(codec.AppendVarint(dst, int64(p.Partition)), p.Member)
		dst = appendFlag(appendFlag(dst, p.Exact), p.FromStart)
		for _, n := range [...]int64{p.Start, p.Since, p.Resume} {
			dst = codec.AppendVarint(dst, n)
		}
	}
	return dst
}

func readPositions(r *reader) Positions {
	ps := Positions{Awaited: r.Int32(), Until: r.Varint()}
	for i := range r.Count(minPositionBytes) {
		p := Position{
			Topic: r.Name(), ID: r.ID(), Partition: r.Int32(), Member: r.Name(), Exact: r.flag(), FromStart: r.flag(),
			Start: r.Varint(), Since: r.Varint(), Resume: r.Varint(),
		}
		if i > 0 && ComparePositions(ps.List[i-1], p) >= 0 {
			r.Fail(codec.ErrRange)
		}
		ps.List = append(ps.List, p)
	}
	return ps
}
