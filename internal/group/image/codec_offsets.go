package image

import (
	"encoding/binary"
	"math"

	"github.com/coordinatord/coordinatord/internal/codec"
)

// Offsets make up most of the log, so they are delta-encoded: a partition against the previous one plus one, a leader epoch against the
// previous one. Both usually take a single byte. The deltas have 64 bits, so every int32 can be encoded.

const (
	minTopicBytes     = 3 // name, flags, count
	minPartitionBytes = 4 // partition, epoch, offset, metadata
	minStoredBytes    = 6 // the same, commit time, expire time
)

// packer holds the bases of the deltas; its zero value starts a topic.
type packer struct {
	next  int64 // the partition that is expected
	epoch int64
}

func (p *packer) append(dst []byte, o *OffsetPartition) []byte {
	dst = codec.AppendVarint(dst, int64(o.Partition)-p.next)
	dst = codec.AppendVarint(dst, int64(o.LeaderEpoch)-p.epoch)
	dst = codec.AppendVarint(dst, o.Offset)
	p.next, p.epoch = int64(o.Partition)+1, int64(o.LeaderEpoch)
	return codec.AppendString(dst, o.Metadata)
}

func (p *packer) read(r *reader, o *OffsetPartition) {
	o.Partition = r.near(p.next)
	o.LeaderEpoch = r.near(p.epoch)
	o.Offset = r.Varint()
	p.next, p.epoch = int64(o.Partition)+1, int64(o.LeaderEpoch)
	o.Metadata = ""
	if len(r.Src) > 0 && r.Src[0] == 0 {
		r.Src = r.Src[1:]
		return
	}
	o.Metadata = r.Name()
}

// near reads an int32 that is encoded as a delta to base.
func (r *reader) near(base int64) int32 {
	d := r.Varint()
	if d < math.MinInt32-base || d > math.MaxInt32-base {
		r.Fail(codec.ErrRange)
		return 0
	}
	return int32(base + d)
}

func appendTopic(dst []byte, name string, id TopicID) []byte {
	dst = codec.AppendString(dst, name)
	if id == (TopicID{}) {
		return append(dst, 0)
	}
	dst = append(dst, flagID)
	return append(dst, id[:]...)
}

func readTopic(r *reader) (name string, id TopicID) {
	name = r.Name()
	switch r.Byte() {
	case 0:
	case flagID:
		if id = r.ID(); id == (TopicID{}) {
			r.Fail(codec.ErrRange)
		}
	default:
		r.Fail(codec.ErrRange)
	}
	return name, id
}

func appendOffsetCommit(dst []byte, c *OffsetCommit) []byte {
	flags := byte(0)
	if c.Precondition.Simple {
		flags |= flagSimple
	}
	if c.ExpireTime != -1 {
		flags |= flagExpire
	}
	dst = append(dst, flags)
	dst = codec.AppendString(dst, c.Group)
	dst = codec.AppendVarint(dst, int64(c.Precondition.Generation))
	dst = codec.AppendString(dst, c.Precondition.MemberID)
	dst = codec.AppendStringPtr(dst, c.Precondition.InstanceID)
	dst = codec.AppendVarint(dst, c.CommitTime)
	if flags&flagExpire != 0 {
		dst = codec.AppendVarint(dst, c.ExpireTime)
	}
	dst = binary.AppendUvarint(dst, uint64(len(c.Topics)))
	for i := range c.Topics {
		t := &c.Topics[i]
		dst = appendTopic(dst, t.Name, t.ID)
		dst = binary.AppendUvarint(dst, uint64(len(t.Partitions)))
		var p packer
		for j := range t.Partitions {
			dst = p.append(dst, &t.Partitions[j])
		}
	}
	return dst
}

func readOffsetCommit(r *reader) *OffsetCommit {
	flags := r.Byte()
	if flags&^(flagSimple|flagExpire) != 0 {
		r.Fail(codec.ErrRange)
	}
	c := &OffsetCommit{Group: r.Name(), ExpireTime: -1}
	c.Precondition.Simple = flags&flagSimple != 0
	c.Precondition.Generation = r.Int32()
	c.Precondition.MemberID = r.Name()
	c.Precondition.InstanceID = r.NamePtr()
	c.CommitTime = r.Varint()
	if flags&flagExpire != 0 {
		c.ExpireTime = r.Varint()
	}
	if n := r.Count(minTopicBytes); n > 0 {
		c.Topics = make([]OffsetTopic, n)
	}
	for i := range c.Topics {
		t := &c.Topics[i]
		t.Name, t.ID = readTopic(r)
		if n := r.Count(minPartitionBytes); n > 0 {
			t.Partitions = make([]OffsetPartition, n)
		}
		var p packer
		for j := range t.Partitions {
			p.read(r, &t.Partitions[j])
		}
	}
	return c
}

// The flag bits of an OffsetDelete record.
const (
	flagExpired = 1 << iota
	flagDropEmpty
)

func appendOffsetDelete(dst []byte, d *OffsetDelete) []byte {
	flags := byte(0)
	if d.Expired {
		flags |= flagExpired
	}
	if d.DropEmpty {
		flags |= flagDropEmpty
	}
	dst = append(dst, flags)
	dst = codec.AppendString(dst, d.Group)
	dst = codec.AppendVarint(dst, d.Before)
	dst = binary.AppendUvarint(dst, uint64(len(d.Topics)))
	for _, t := range d.Topics {
		dst = codec.AppendString(dst, t.Topic)
		dst = binary.AppendUvarint(dst, uint64(len(t.Partitions)))
		next := int64(0)
		for _, p := range t.Partitions {
			dst = codec.AppendVarint(dst, int64(p)-next)
			next = int64(p) + 1
		}
	}
	return dst
}

func readOffsetDelete(r *reader) *OffsetDelete {
	flags := r.Byte()
	if flags&^(flagExpired|flagDropEmpty) != 0 {
		r.Fail(codec.ErrRange)
	}
	d := &OffsetDelete{Group: r.Name(), Expired: flags&flagExpired != 0, DropEmpty: flags&flagDropEmpty != 0}
	d.Before = r.Varint()
	if n := r.Count(2); n > 0 {
		d.Topics = make([]PartitionSet, n)
	}
	for i := range d.Topics {
		t := &d.Topics[i]
		t.Topic = r.Name()
		if n := r.Count(1); n > 0 {
			t.Partitions = make([]int32, n)
		}
		next := int64(0)
		for j := range t.Partitions {
			t.Partitions[j] = r.near(next)
			next = int64(t.Partitions[j]) + 1
		}
	}
	return d
}

func appendGroupImage(dst []byte, g *GroupImage) []byte {
	dst = appendGroupMeta(dst, &g.Meta)
	dst = binary.AppendUvarint(dst, uint64(len(g.Topics)))
	for i := range g.Topics {
		t := &g.Topics[i]
		dst = appendTopic(dst, t.Name, t.ID)
		dst = binary.AppendUvarint(dst, uint64(len(t.Partitions)))
		var p packer
		last := int64(0)
		for j := range t.Partitions {
			o := &t.Partitions[j]
			dst = p.append(dst, &o.OffsetPartition)
			dst = codec.AppendVarint(dst, o.CommitTime-last) // may overflow, which decoding undoes
			last = o.CommitTime
			dst = codec.AppendVarint(dst, o.ExpireTime+1) // -1, the ordinary case, is a single zero
		}
	}
	return dst
}

func readGroupImage(r *reader) *GroupImage {
	g := new(GroupImage)
	readGroupMeta(r, &g.Meta)
	if n := r.Count(minTopicBytes); n > 0 {
		g.Topics = make([]StoredTopic, n)
	}
	for i := range g.Topics {
		t := &g.Topics[i]
		t.Name, t.ID = readTopic(r)
		if n := r.Count(minStoredBytes); n > 0 {
			t.Partitions = make([]StoredOffset, n)
		}
		var p packer
		last := int64(0)
		for j := range t.Partitions {
			o := &t.Partitions[j]
			p.read(r, &o.OffsetPartition)
			o.CommitTime = last + r.Varint()
			last = o.CommitTime
			o.ExpireTime = r.Varint() - 1
		}
	}
	return g
}
