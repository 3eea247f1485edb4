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
	dst = appendScope(appendSerialLanes(appendFlag(dst, t.Retired), t.Lanes), t.Scope)
	dst = binary.AppendUvarint(dst, uint64(len(t.Holds)))
	for i := range t.Holds {
		dst = appendHold(dst, &t.Holds[i])
	}
	return dst
}

func appendLane(dst []byte, l lane.Lane) []byte {
	return appendInterval(codec.AppendVarint(dst, int64(l.Partition)), l.Range)
}

func appendSerialLanes(dst []byte, lanes []lane.Lane) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(lanes)))
	for _, l := range lanes {
		dst = appendLane(dst, l)
	}
	return dst
}

func (r *reader) serialLanes() (lanes []lane.Lane) {
	for range r.Count(minLaneBytes) {
		l := lane.Lane{Partition: r.Int32(), Range: r.half(r.Byte())}
		if l.Partition < 0 {
			r.Fail(codec.ErrRange)
		}
		lanes = append(lanes, l)
	}
	return lanes
}

func appendScope(dst []byte, scope []lane.ScopedClient) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(scope)))
	for _, v := range scope {
		dst = codec.AppendVarint(appendLaneClient(dst, v.Client), int64(v.Count))
	}
	return dst
}

func (r *reader) scope() (scope []lane.ScopedClient) {
	for i := range r.Count(minClientBytes + 1) {
		v := lane.ScopedClient{Client: r.laneClient(), Count: r.Int32()}
		if i > 0 && lane.Compare(scope[i-1].Client, v.Client) >= 0 {
			r.Fail(codec.ErrRange)
			break
		}
		scope = append(scope, v)
	}
	return scope
}

// appendHold appends a hold without its ranges.
func appendHold(dst []byte, h *lane.Hold) []byte {
	dst = codec.AppendVarint(codec.AppendString(dst, h.Group), int64(h.Partition))
	return appendLaneClients(codec.AppendVarint(codec.AppendVarint(dst, h.Offset), h.Until), h.Clients)
}

func (r *reader) hold() lane.Hold {
	return lane.Hold{Group: r.Name(), Partition: r.Int32(), Offset: r.Varint(), Until: r.Varint(), Clients: r.laneClients()}
}

func appendLaneClients(dst []byte, clients []lane.Client) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(clients)))
	for _, c := range clients {
		dst = appendLaneClient(dst, c)
	}
	return dst
}

func (r *reader) laneClients() (clients []lane.Client) {
	for range r.Count(minClientBytes) {
		clients = append(clients, r.laneClient())
	}
	return clients
}

func appendLaneClient(dst []byte, c lane.Client) []byte {
	return codec.AppendString(codec.AppendString(dst, c.ID), c.Host)
}

func (r *reader) laneClient() lane.Client { return lane.Client{ID: r.Name(), Host: r.Name()} }

func readLaneTable(r *reader) *LaneTable {
	t := &lane.Table{Topic: r.Name(), ID: r.ID(), Sequence: r.Uvarint(), Partitions: r.Int32(), First: r.Int32(), Retired: r.flag()}
	t.Lanes = r.serialLanes()
	t.Scope = r.scope()
	for range r.Count(minHoldBytes) {
		t.Holds = append(t.Holds, r.hold())
	}
	if !t.Valid() || t.Extended() {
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

// appendCuts appends the depths of each partition's lanes, which are none if it is whole. A lane that is no half has depth 0 and a size.
func appendCuts(dst []byte, s *RangeImage) []byte {
	var places positions
	for _, p := range s.Partitions {
		if p.Lanes == nil {
			dst = append(dst, 0)
			continue
		}
		dst = binary.AppendUvarint(dst, uint64(len(p.Lanes.Starts)))
		for r := range p.Cut() {
			if depth, isHalf := lane.Depth(r); isHalf {
				dst = append(dst, byte(depth))
			} else {
				dst = binary.AppendUvarint(append(dst, 0), r.Size())
			}
		}
		dst = places.append(dst, p.Lanes.Verified)
	}
	return dst
}

// laneSize reads the size of the lane of a cut that begins at a slot.
func (r *reader) laneSize(lo uint32) uint64 {
	depth := r.Byte()
	size := uint64(1) << 32 >> depth
	if depth == 0 {
		size = uint64(r.uint32())
	}
	if _, isHalf := lane.Depth(keyrange.Range{Lo: lo, Hi: lo + uint32(size) - 1}); size == 0 || isHalf != (depth > 0) {
		r.Fail(codec.ErrRange)
	}
	return size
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
			next += r.laneSize(l.Starts[k])
		}
		l.Verified = places.read(r)
		if next != 1<<32 || !l.valid() {
			r.Fail(codec.ErrRange)
		}
		g.Shared.Partitions[i].Lanes = l
	}
	if !g.Shared.isSplit() {
		r.Fail(codec.ErrRange)
	}
	return g
}
