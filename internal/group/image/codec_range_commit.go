package image

import (
	"encoding/binary"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The flag bits of a partition of a RangeCommit, above the two of its form.
const (
	formMask     = 3
	flagEndKnown = 4 // the log end offset follows, as a delta to the last offset
	flagMetadata = 8
	flagApplied  = 16 // in the plain form: the member's applied lease follows
	flagVerbatim = 32 // in the fine form the position follows the entries
)

// The flag bits of a range of the fine form.
const (
	flagRelease = 1 << iota
	flagReset
	flagLease // a lease follows; otherwise it is that of the range before
	flagEpoch // a leader epoch follows; likewise
)

const (
	minRangePartitionBytes = 3 // partition, form, entries
	minEntryBytes          = 4 // flags, lo, hi, offset
)

func appendRangeCommit(dst []byte, c *RangeCommit) []byte {
	flags := byte(0)
	if c.Precondition.Simple {
		flags |= flagSimple
	}
	dst = append(dst, flags)
	dst = codec.AppendString(dst, c.Group)
	dst = codec.AppendVarint(dst, int64(c.Precondition.Generation))
	dst = codec.AppendString(dst, c.Precondition.MemberID)
	dst = codec.AppendStringPtr(dst, c.Precondition.InstanceID)
	dst = codec.AppendVarint(dst, c.CommitTime)
	dst = codec.AppendVarint(dst, int64(c.MaxSteps))
	dst = binary.AppendUvarint(dst, uint64(len(c.Topics)))
	var slots rangeCoder
	for i := range c.Topics {
		t := &c.Topics[i]
		dst = appendTopic(dst, t.Name, t.ID)
		if t.Compact != nil {
			dst = appendCompact(dst, t, &slots)
		} else {
			dst = appendRangePartitions(dst, t.Partitions, &slots)
		}
	}
	return dst
}

func appendRangePartitions(dst []byte, partitions []RangePartition, slots *rangeCoder) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(partitions)))
	next := int64(0)
	for i := range partitions {
		p := &partitions[i]
		dst = codec.AppendVarint(dst, int64(p.Partition)-next)
		next, slots.next = int64(p.Partition)+1, 0
		dst = appendRangePartition(dst, p, slots)
	}
	return dst
}

func appendRangePartition(dst []byte, p *RangePartition, slots *rangeCoder) []byte {
	flags := byte(p.Form) & formMask
	if p.End != EndUnknown {
		flags |= flagEndKnown
	}
	if p.Metadata != "" {
		flags |= flagMetadata
	}
	if p.Form == CommitPlain && p.Applied != 0 {
		flags |= flagApplied
	}
	if p.Verbatim {
		flags |= flagVerbatim
	}
	dst = append(dst, flags)
	var places positions
	switch p.Form {
	case CommitFine:
		dst = binary.AppendUvarint(dst, uint64(len(p.Entries)))
		for i := range p.Entries {
			dst = appendEntry(dst, &p.Entries[i], slots, &places)
		}
		if p.Verbatim {
			dst = places.append(dst, p.Position)
		}
	case CommitCoarse:
		dst = codec.AppendString(dst, p.Worker)
		dst = slots.appendLease(dst, p.Applied)
		dst = places.append(dst, p.Position)
	case CommitPlain:
		if flags&flagApplied != 0 {
			dst = slots.appendLease(dst, p.Applied)
		}
		dst = places.append(dst, p.Position)
	}
	if flags&flagEndKnown != 0 {
		dst = codec.AppendVarint(dst, p.End-places.last.Offset) // may overflow, which decoding undoes
	}
	if flags&flagMetadata != 0 {
		dst = codec.AppendString(dst, p.Metadata)
	}
	return dst
}

func appendEntry(dst []byte, e *keyrange.CommitRange, slots *rangeCoder, places *positions) []byte {
	flags := byte(0)
	if e.Release {
		flags |= flagRelease
	}
	if e.Reset {
		flags |= flagReset
	}
	if e.Lease != slots.lease {
		flags |= flagLease
	}
	if e.Position.LeaderEpoch != places.last.LeaderEpoch {
		flags |= flagEpoch
	}
	dst = append(dst, flags)
	dst = slots.append(dst, e.Range)
	if flags&flagLease != 0 {
		dst = slots.appendLease(dst, e.Lease)
	}
	if flags&flagEpoch != 0 {
		return places.append(dst, e.Position)
	}
	dst = codec.AppendVarint(dst, e.Position.Offset-places.last.Offset) // may overflow, which decoding undoes
	places.last.Offset = e.Position.Offset
	return dst
}

func readRangeCommit(r *reader) *RangeCommit {
	flags := r.Byte()
	if flags&^flagSimple != 0 {
		r.Fail(codec.ErrRange)
	}
	c := &RangeCommit{Group: r.Name()}
	c.Precondition.Simple = flags&flagSimple != 0
	c.Precondition.Generation = r.Int32()
	c.Precondition.MemberID = r.Name()
	c.Precondition.InstanceID = r.NamePtr()
	c.CommitTime = r.Varint()
	c.MaxSteps = int(r.Varint())
	if n := r.Count(minTopicBytes); n > 0 {
		c.Topics = make([]RangeTopic, n)
	}
	var slots rangeCoder
	for i := range c.Topics {
		t := &c.Topics[i]
		t.Name, t.ID = readTopic(r)
		if n := r.Count(minRangePartitionBytes); n > 0 {
			t.Partitions = make([]RangePartition, n)
		}
		next := int64(0)
		for j := range t.Partitions {
			p := &t.Partitions[j]
			p.Partition = r.near(next)
			next = int64(p.Partition) + 1
			slots.next = 0
			readRangePartition(r, p, &slots)
		}
	}
	return c
}

func readRangePartition(r *reader, p *RangePartition, slots *rangeCoder) {
	flags := r.Byte()
	p.Form = CommitForm(flags & formMask)
	p.Verbatim = flags&flagVerbatim != 0
	if flags&^(formMask|flagEndKnown|flagMetadata|flagApplied|flagVerbatim) != 0 || flags&flagApplied != 0 && p.Form != CommitPlain {
		r.Fail(codec.ErrRange)
	}
	var places positions
	switch p.Form {
	case CommitFine:
		if n := r.Count(minEntryBytes); n > 0 {
			p.Entries = make([]keyrange.CommitRange, n)
		}
		for i := range p.Entries {
			readEntry(r, &p.Entries[i], slots, &places)
		}
		if p.Verbatim {
			p.Position = places.read(r)
		}
	case CommitCoarse:
		p.Worker = r.Name()
		p.Applied = slots.readLease(r)
		p.Position = places.read(r)
	case CommitPlain:
		if flags&flagApplied != 0 {
			p.Applied = slots.readLease(r)
		}
		p.Position = places.read(r)
	default:
		r.Fail(codec.ErrRange)
	}
	p.End = EndUnknown
	if flags&flagEndKnown != 0 {
		p.End = places.last.Offset + r.Varint()
	}
	if flags&flagMetadata != 0 {
		p.Metadata = r.Name()
	}
}

func readEntry(r *reader, e *keyrange.CommitRange, slots *rangeCoder, places *positions) {
	flags := r.Byte()
	if flags&^(flagRelease|flagReset|flagLease|flagEpoch) != 0 {
		r.Fail(codec.ErrRange)
	}
	e.Release, e.Reset = flags&flagRelease != 0, flags&flagReset != 0
	e.Range = slots.read(r)
	e.Lease = slots.lease
	if flags&flagLease != 0 {
		e.Lease = slots.readLease(r)
	}
	if flags&flagEpoch != 0 {
		e.Position = places.read(r)
		return
	}
	places.last.Offset += r.Varint()
	e.Position = places.last
}
