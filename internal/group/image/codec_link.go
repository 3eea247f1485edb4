package image

import (
	"bytes"
	"encoding/binary"

	"github.com/coordinatord/coordinatord/internal/codec"
)

// The flag bits of a Link record.
const (
	linkMirrored = 1 << iota
	linkDeleted
	linkDrop
)

const (
	minLinkedTopicBytes     = 2 // name, count
	minLinkedPartitionBytes = 3 // partition, seen, sent
)

// lookedMark is a topic without name and partitions, which v0.3.0 ignores. A new flag in each group's link would prevent a downgrade.
const lookedMark = "\x00\x00"

func appendLink(dst []byte, l *Link) []byte {
	var flags byte
	if l.Mirrored {
		flags |= linkMirrored
	}
	if l.Deleted {
		flags |= linkDeleted
	}
	if l.Drop {
		flags |= linkDrop
	}
	dst = binary.AppendUvarint(codec.AppendString(append(dst, flags), l.Group), l.Sequence)
	var marks []byte
	count := len(l.Topics)
	if l.Looked {
		marks = append(marks, lookedMark...)
		count++
	}
	if l.Terms != (LinkTerms{}) {
		marks = appendLinkTerms(marks, l.Terms)
		count++
	}
	dst = append(binary.AppendUvarint(codec.AppendVarint(dst, l.LastCommit), uint64(count)), marks...)
	for _, t := range l.Topics {
		dst = binary.AppendUvarint(codec.AppendString(dst, t.Name), uint64(len(t.Partitions)))
		next := int64(0)
		for _, p := range t.Partitions {
			dst = codec.AppendVarint(dst, int64(p.Partition)-next)
			dst = codec.AppendVarint(dst, p.Seen)
			dst = codec.AppendVarint(dst, p.Sent-p.Seen)
			next = int64(p.Partition) + 1
		}
	}
	return dst
}

func readLink(r *reader) *Link {
	flags := r.Byte()
	if flags&^(linkMirrored|linkDeleted|linkDrop) != 0 {
		r.Fail(codec.ErrRange)
	}
	l := &Link{
		Group: r.Name(), Sequence: r.Uvarint(), LastCommit: r.Varint(),
		Mirrored: flags&linkMirrored != 0, Deleted: flags&linkDeleted != 0, Drop: flags&linkDrop != 0,
	}
	n := r.Count(minLinkedTopicBytes)
	if rest, ok := bytes.CutPrefix(r.Src, []byte(lookedMark)); ok && n > 0 {
		l.Looked, r.Src = true, rest
		n--
	}
	if terms, rest := cutLinkTerms(r.Src); terms != (LinkTerms{}) && n > 0 {
		l.Terms, r.Src = terms, rest
		n--
	}
	if n > 0 {
		l.Topics = make([]LinkedTopic, n)
	}
	for i := range l.Topics {
		t := &l.Topics[i]
		t.Name = r.Name()
		if n := r.Count(minLinkedPartitionBytes); n > 0 {
			t.Partitions = make([]LinkedPartition, n)
		}
		next := int64(0)
		for j := range t.Partitions {
			p := &t.Partitions[j]
			p.Partition, p.Seen = r.near(next), r.Varint()
			p.Sent, next = p.Seen+r.Varint(), int64(p.Partition)+1
		}
	}
	return l
}

// readOffsetAdopt reads the layout of a simple commit.
func readOffsetAdopt(r *reader) *OffsetAdopt {
	c := readOffsetCommit(r)
	a := &OffsetAdopt{Group: c.Group, CommitTime: c.CommitTime, Topics: c.Topics}
	if simple := a.Commit(); c.Precondition != simple.Precondition || c.ExpireTime != simple.ExpireTime {
		r.Fail(codec.ErrRange)
	}
	return a
}
