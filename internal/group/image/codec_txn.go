package image

import (
	"encoding/binary"

	"github.com/coordinatord/coordinatord/internal/codec"
)

const (
	minTxnBytes             = 7
	minStagedPartitionBytes = 8
	minStagedRangeBytes     = 4
)

func appendFlag(dst []byte, yes bool) []byte {
	if yes {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func (r *reader) flag() bool {
	b := r.Byte()
	if b > 1 {
		r.Fail(codec.ErrRange)
	}
	return b == 1
}

func appendTxn(dst []byte, t *Txn) []byte {
	dst = codec.AppendString(appendFlag(dst, t.EpochGrows), t.TransactionalID)
	for _, n := range [...]int64{t.ProducerID, int64(t.ProducerEpoch), int64(t.Partition), t.Floor, t.Start} {
		dst = codec.AppendVarint(dst, n)
	}
	return dst
}

func readTxn(r *reader) Txn {
	t := Txn{EpochGrows: r.flag(), TransactionalID: r.Name(), ProducerID: r.Varint()}
	epoch := r.Int32()
	t.ProducerEpoch = int16(epoch)
	if int32(t.ProducerEpoch) != epoch {
		r.Fail(codec.ErrRange)
	}
	t.Partition = r.Int32()
	t.Floor = r.Varint()
	t.Start = r.Varint()
	return t
}

func appendTxnEnd(dst []byte, e *TxnEnd) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(e.Decisions)))
	for i := range e.Decisions {
		dst = append(appendTxn(dst, &e.Decisions[i].Txn), byte(e.Decisions[i].Verdict))
	}
	return dst
}

func readTxnEnd(r *reader) *TxnEnd {
	e := &TxnEnd{}
	for range r.Count(minTxnBytes + 1) {
		d := Decision{Txn: readTxn(r), Verdict: Verdict(r.Byte())}
		if d.Verdict > TxnUnknown {
			r.Fail(codec.ErrRange)
		}
		e.Decisions = append(e.Decisions, d)
	}
	return e
}

func appendStagedImage(dst []byte, g *GroupImage) []byte {
	dst = appendFlag(appendGroupImage(dst, g), g.Shared != nil)
	if g.Shared != nil {
		dst = appendRangeImage(dst, g.Shared)
	}
	return appendStaged(dst, g.Staged)
}

func readStagedImage(r *reader) *GroupImage {
	g := readGroupImage(r)
	if r.flag() {
		g.Shared = readRangeImage(r)
	}
	for range r.Count(minTxnBytes + 2) {
		s := Staged{Txn: readTxn(r), Time: r.Varint()}
		for range r.Count(minStagedPartitionBytes) {
			s.Partitions = append(s.Partitions, readStagedPartition(r))
		}
		g.Staged = append(g.Staged, s)
	}
	return g
}

func appendStaged(dst []byte, list []Staged) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	for i := range list {
		s := &list[i]
		dst = codec.AppendVarint(appendTxn(dst, &s.Txn), s.Time)
		dst = binary.AppendUvarint(dst, uint64(len(s.Partitions)))
		for j := range s.Partitions {
			dst = appendStagedPartition(dst, &s.Partitions[j])
		}
	}
	return dst
}

func appendStagedPartition(dst []byte, p *StagedPartition) []byte {
	dst = appendTopic(appendFlag(dst, p.Overtaken), p.Topic, p.ID)
	for _, n := range [...]int64{int64(p.Partition), int64(p.LeaderEpoch), p.Offset} {
		dst = codec.AppendVarint(dst, n)
	}
	dst = binary.AppendUvarint(codec.AppendString(dst, p.Metadata), uint64(len(p.Ranges)))
	var slots rangeCoder
	var places positions
	for _, s := range p.Ranges {
		dst = places.append(slots.append(dst, s.Range), s.Position)
	}
	return dst
}

func readStagedPartition(r *reader) StagedPartition {
	p := StagedPartition{Overtaken: r.flag()}
	p.Topic, p.ID = readTopic(r)
	p.OffsetPartition = OffsetPartition{Partition: r.Int32(), LeaderEpoch: r.Int32(), Offset: r.Varint(), Metadata: r.Name()}
	var slots rangeCoder
	var places positions
	for range r.Count(minStagedRangeBytes) {
		p.Ranges = append(p.Ranges, StagedRange{slots.read(r), places.read(r)})
	}
	return p
}
