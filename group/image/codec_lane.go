package image

import (
	"encoding/binary"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	minLaneBytes   = 3 // partition, depth, index
	minClientBytes = 2 // id, host
	minHoldBytes   = 5 // group, partition, offset, until, clients
)

func appendLaneTable(dst []byte, t *lane.Table) []byte {
	dst = append(codec.AppendString(dst, t.Topic), t.ID[:]...)
	dst = binary.AppendUvarint(dst, t.Sequence)
	dst = codec.AppendVarint(codec.AppendVarint(dst, int64(t.Partitions)), int64(t.First))
	dst = binary.AppendUvarint(appendFlag(dst, t.Retired), uint64(len(t.Lanes)))
	for _, l := range t.Lanes {
		depth, _ := lane.Depth(l.Range)
		dst = append(codec.AppendVarint(dst, int64(l.Partition)), byte(depth))
		dst = binary.AppendUvarint(dst, uint64(l.Range.Lo>>(32-depth)))
	}
	dst = binary.AppendUvarint(dst, uint64(len(t.Viewers)))
	for _, v := range t.Viewers {
		dst = codec.AppendVarint(appendLaneClient(dst, v.Client), int64(v.Count))
	}
	dst = binary.AppendUvarint(dst, uint64(len(t.Holds)))
	for _, h := range t.Holds {
		dst = codec.AppendVarint(codec.AppendString(dst, h.Group), int64(h.Partition))
		dst = codec.AppendVarint(codec.AppendVarint(dst, h.Offset), h.Until)
		dst = binary.AppendUvarint(dst, uint64(len(h.Clients)))
		for _, c := range h.Clients {
			dst = appendLaneClient(dst, c)
		}
	}
	return dst
}

func appendLaneClient(dst []byte, c lane.Client) []byte {
	return codec.AppendString(codec.AppendString(dst, c.ID), c.Host)
}

func (r *reader) laneClient() lane.Client { return lane.Client{ID: r.Name(), Host: r.Name()} }

func readLaneTable(r *reader) *LaneTable {
	t := &lane.Table{Topic: r.Name(), ID: r.ID(), Sequence: r.Uvarint(), Partitions: r.Int32(), First: r.Int32(), Retired: r.flag()}
	for range r.Count(minLaneBytes) {
		partition, depth, index := r.Int32(), int(r.Byte()), r.Uvarint()
		if partition < 0 || depth < 1 || depth > lane.MaxDepth || index>>depth != 0 {
			r.Fail(codec.ErrRange)
			break
		}
		lo := uint32(index) << (32 - depth)
		t.Lanes = append(t.Lanes, lane.Lane{Partition: partition, Range: keyrange.Range{Lo: lo, Hi: lo | keyrange.Whole().Hi>>depth}})
	}
	for i := range r.Count(minClientBytes + 1) {
		v := lane.Viewer{Client: r.laneClient(), Count: r.Int32()}
		if v.Count < 1 || v.Count > lane.MaxNumbers || i > 0 && lane.Compare(t.Viewers[i-1].Client, v.Client) >= 0 {
			r.Fail(codec.ErrRange)
			break
		}
		t.Viewers = append(t.Viewers, v)
	}
	for range r.Count(minHoldBytes) {
		h := lane.Hold{Group: r.Name(), Partition: r.Int32(), Offset: r.Varint(), Until: r.Varint()}
		for range r.Count(minClientBytes) {
			h.Clients = append(h.Clients, r.laneClient())
		}
		t.Holds = append(t.Holds, h)
	}
	if t.Partitions < 1 || t.First < t.Partitions || len(t.Lanes) > max(0, lane.MaxNumbers-int(t.First)) {
		r.Fail(codec.ErrRange)
	}
	return &LaneTable{t}
}

func readLaneSwitch(r *reader) *LaneSwitch {
	s := &LaneSwitch{Group: r.Name(), Mode: lane.Mode(r.Byte())}
	if s.Mode > lane.Off {
		r.Fail(codec.ErrRange)
	}
	return s
}

// isSplit reports whether any partition of a group, whose key ranges may be nil, is split into lanes.
func (s *RangeImage) isSplit() bool {
	return s != nil && slices.ContainsFunc(s.Partitions, func(p *PartitionImage) bool { return p.Lanes != nil })
}

// appendSplitImage appends a group that has a split partition: the layout of a group with staged offsets, its consumers, and the cuts.
func appendSplitImage(dst []byte, g *GroupImage) []byte {
	if dst = appendFlag(appendStagedImage(dst, g), g.Consumers != nil); g.Consumers != nil {
		dst = appendConsumers(dst, g.Consumers)
	}
	return appendCuts(dst, g.Shared)
}

// appendCuts appends the depths of each partition's lanes, which are none if it is whole.
func appendCuts(dst []byte, s *RangeImage) []byte {
	var places positions
	for _, p := range s.Partitions {
		if p.Lanes == nil {
			dst = append(dst, 0)
			continue
		}
		dst = binary.AppendUvarint(dst, uint64(len(p.Lanes.Starts)))
		for r := range p.Cut() {
			depth, _ := lane.Depth(r)
			dst = append(dst, byte(depth))
		}
		dst = places.append(dst, p.Lanes.Verified)
	}
	return dst
}

func readSplitImage(r *reader) *GroupImage {
	g := readStagedImage(r)
	if r.flag() {
		g.Consumers = readConsumers(r)
	}
	var places positions
	for i := 0; g.Shared != nil && i < len(g.Shared.Partitions) && r.Err == nil; i++ {
		n := r.Count(1)
		if n == 0 {
			continue
		}
		l, next := &LaneImage{Starts: make([]uint32, n)}, uint64(0)
		for k := range l.Starts {
			l.Starts[k] = uint32(next)
			next += 1 << 32 >> r.Byte()
		}
		if l.Verified = places.read(r); next != 1<<32 || !l.valid() {
			r.Fail(codec.ErrRange)
		}
		g.Shared.Partitions[i].Lanes = l
	}
	if !g.Shared.isSplit() {
		r.Fail(codec.ErrRange)
	}
	return g
}
