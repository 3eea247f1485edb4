package image

import (
	"encoding/binary"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

const minIntervalBytes = 2 // depth, index

// appendInterval appends a half as its depth and index, and any other range as depth 0 and its bounds.
func appendInterval(dst []byte, r keyrange.Range) []byte {
	if depth, isHalf := lane.Depth(r); isHalf && depth > 0 {
		return binary.AppendUvarint(append(dst, byte(depth)), uint64(r.Lo>>(32-depth)))
	}
	return binary.AppendUvarint(binary.AppendUvarint(append(dst, 0), uint64(r.Lo)), uint64(r.Hi))
}

func (r *reader) interval() keyrange.Range {
	slots := r.intervalOrWhole()
	if slots == keyrange.Whole() {
		r.Fail(codec.ErrRange)
	}
	return slots
}

func (r *reader) intervalOrWhole() keyrange.Range {
	if depth := r.Byte(); depth > 0 {
		return r.half(depth)
	}
	slots := keyrange.Range{Lo: r.uint32(), Hi: r.uint32()}
	if depth, isHalf := lane.Depth(slots); isHalf && depth > 0 || slots.Empty() {
		r.Fail(codec.ErrRange)
	}
	return slots
}

func (r *reader) half(depth byte) keyrange.Range {
	index := r.uint32()
	if depth < 1 || depth > lane.MaxDepth || index>>depth != 0 {
		r.Fail(codec.ErrRange)
		return keyrange.Range{}
	}
	lo := index << (32 - depth)
	return keyrange.Range{Lo: lo, Hi: lo | keyrange.Whole().Hi>>depth}
}

func appendLaneDiff(dst []byte, d *lane.Diff) []byte {
	dst = append(codec.AppendString(dst, d.Topic), d.ID[:]...)
	dst = binary.AppendUvarint(dst, d.Sequence)
	for _, n := range [...]int32{d.Partitions, d.First, d.NextFirst} {
		dst = codec.AppendVarint(dst, int64(n))
	}
	dst = appendStrings(appendFlag(dst, d.Retired), d.Moved)
	dst = binary.AppendUvarint(dst, uint64(len(d.Numbered)))
	for _, e := range d.Numbered {
		dst = appendLane(codec.AppendVarint(dst, int64(e.Number)), e.Lane)
	}
	dst = appendScope(dst, d.Shown)
	for _, v := range d.Shown {
		dst = append(dst, byte(v.Reach))
	}
	dst = appendLaneClients(dst, d.Hidden)
	dst = binary.AppendUvarint(appendStrings(dst, d.Released), uint64(len(d.Holds)))
	for i := range d.Holds {
		h := &d.Holds[i]
		dst = binary.AppendUvarint(appendHold(dst, h), uint64(len(h.Ranges)))
		for _, slots := range h.Ranges {
			dst = appendInterval(dst, slots)
		}
	}
	return dst
}

func readLaneDiff(r *reader) *lane.Diff {
	d := &lane.Diff{
		Topic: r.Name(), ID: r.ID(), Sequence: r.Uvarint(), Partitions: r.Int32(), First: r.Int32(), NextFirst: r.Int32(),
		Retired: r.flag(), Moved: r.strings(),
	}
	for i := range r.Count(1 + minLaneBytes) {
		e := lane.Numbered{Number: r.Int32(), Partition: r.Int32(), Range: r.interval()}
		if i > 0 && e.Number <= d.Numbered[i-1].Number {
			r.Fail(codec.ErrRange)
		}
		d.Numbered = append(d.Numbered, e)
	}
	d.Shown = r.scope()
	for i := range d.Shown {
		d.Shown[i].Reach = lane.Reach(r.Byte())
	}
	d.Hidden = r.laneClients()
	d.Released = r.strings()
	for range r.Count(minHoldBytes + 1) {
		h := r.hold()
		for range r.Count(minIntervalBytes) {
			h.Ranges = append(h.Ranges, r.intervalOrWhole())
		}
		d.Holds = append(d.Holds, h)
	}
	return d
}

// appendExtendedTable appends a table as its difference from none, and its serial numbers.
func appendExtendedTable(dst []byte, t *lane.Table) []byte {
	return appendSerialLanes(appendLaneDiff(dst, new(lane.Table).DiffTo(t)), t.Lanes)
}

// hasOrders reports whether numbers need the kinds that store their rules.
func hasOrders(numbered []lane.Numbered) bool {
	return slices.ContainsFunc(numbered, func(e lane.Numbered) bool { return e.Order != order.Rule{} })
}

func appendOrders(dst []byte, numbered []lane.Numbered) []byte {
	for _, e := range numbered {
		dst = appendOrder(dst, e.Order)
	}
	return dst
}

func (r *reader) orders(numbered []lane.Numbered) {
	for i := range numbered {
		numbered[i].Order = r.order()
	}
	if !hasOrders(numbered) {
		r.Fail(codec.ErrRange)
	}
}

func readExtendedTable(r *reader) *LaneTable {
	d := readLaneDiff(r)
	t := new(lane.Table).With(d)
	t.Lanes = r.serialLanes()
	if len(d.Hidden)+len(d.Released) > 0 || !t.Valid() || !t.Extended() {
		r.Fail(codec.ErrRange)
	}
	return &LaneTable{t}
}
