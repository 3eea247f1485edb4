package image

import (
	"encoding/binary"

	"github.com/coordinatord/coordinatord/internal/codec"
)

// minAdvanceBytes is the minimum encoded size of a partition.
const minAdvanceBytes = 4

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
			next = int64(p.Partition) + 1
		}
	}
	return dst
}

func readOffsetRest(r *reader, set bool) *OffsetRest {
	o := &OffsetRest{Group: r.Name(), Set: set}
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
			p.Partition, p.From, p.To, p.LeaderEpoch = r.near(next), r.Varint(), r.Varint(), r.Int32()
			next = int64(p.Partition) + 1
		}
	}
	return o
}
