package image

import (
	"encoding/binary"
	"math"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A range is encoded as the delta from the slot after the previous range (or slot 0) to its first slot, and the delta from its first slot
// to its last. Leases, offsets and times are deltas to the previous value.

// The flag bits of a RangeUpdate record.
const (
	flagBegin = 1 << iota
	flagEnd
)

const (
	minRangeMemberBytes = 16 // 8 of the member; flags, topics, epoch, applied, reset, its age, workers, replaces
	minWorkerBytes      = 3  // number, id, weight
	minChangeBytes      = 3  // kind, flags, partition
	minAssignmentBytes  = 2  // member id, bytes
)

func appendRangeUpdate(dst []byte, u *RangeUpdate) []byte {
	flags := byte(0)
	if u.Begin {
		flags |= flagBegin
	}
	if u.End {
		flags |= flagEnd
	}
	dst = append(dst, flags)
	dst = codec.AppendString(dst, u.Group)
	dst = binary.AppendUvarint(dst, u.Sequence)
	dst = codec.AppendVarint(dst, u.Time)
	dst = codec.AppendVarint(dst, int64(u.Generation))
	dst = codec.AppendString(dst, u.ProtocolType)
	dst = codec.AppendString(dst, u.Protocol)
	dst = codec.AppendString(dst, u.Leader)
	dst = binary.AppendUvarint(dst, uint64(len(u.Assignments)))
	for i := range u.Assignments {
		dst = codec.AppendString(dst, u.Assignments[i].MemberID)
		dst = codec.AppendBytes(dst, u.Assignments[i].Bytes)
	}
	dst = appendStrings(dst, u.Removed)
	dst = appendRangeMembers(dst, u.Members)
	dst = appendStrings(dst, u.Applied)
	return appendChanges(dst, u.Changes)
}

func readRangeUpdate(r *reader) *RangeUpdate {
	flags := r.Byte()
	if flags&^(flagBegin|flagEnd) != 0 {
		r.Fail(codec.ErrRange)
	}
	u := &RangeUpdate{Begin: flags&flagBegin != 0, End: flags&flagEnd != 0}
	u.Group = r.Name()
	u.Sequence = r.Uvarint()
	u.Time = r.Varint()
	u.Generation = r.Int32()
	u.ProtocolType = r.Name()
	u.Protocol = r.Name()
	u.Leader = r.Name()
	if n := r.Count(minAssignmentBytes); n > 0 {
		u.Assignments = make([]Assignment, n)
	}
	for i := range u.Assignments {
		u.Assignments[i].MemberID = r.Name()
		u.Assignments[i].Bytes = r.Bytes()
	}
	u.Removed = r.strings()
	u.Members = readRangeMembers(r)
	u.Applied = r.strings()
	u.Changes = readChanges(r)
	return u
}

func appendStrings(dst []byte, list []string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	for _, s := range list {
		dst = codec.AppendString(dst, s)
	}
	return dst
}

func (r *reader) strings() []string {
	n := r.Count(1)
	if n == 0 {
		return nil
	}
	list := make([]string, n)
	for i := range list {
		list[i] = r.Name()
	}
	return list
}

// The flag bits of a member of a range group.
const (
	flagPlain = 1 << iota
	flagCooperative
)

func appendRangeMembers(dst []byte, members []RangeMember) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(members)))
	for i := range members {
		m := &members[i]
		flags := byte(0)
		if m.Plain {
			flags |= flagPlain
		}
		if m.Cooperative {
			flags |= flagCooperative
		}
		dst = appendMember(dst, &m.Member)
		dst = append(dst, flags)
		dst = appendStrings(dst, m.Topics)
		dst = codec.AppendVarint(dst, int64(m.Generation))
		dst = binary.AppendUvarint(dst, uint64(m.Applied))
		dst = append(dst, byte(m.Reset))
		dst = codec.AppendVarint(dst, m.ResetAge)
		dst = binary.AppendUvarint(dst, uint64(len(m.Workers)))
		for _, w := range m.Workers {
			dst = binary.AppendUvarint(dst, uint64(w.Number))
			dst = codec.AppendString(dst, w.ID)
			dst = binary.AppendUvarint(dst, uint64(w.Weight))
		}
		dst = codec.AppendString(dst, m.Replaces)
	}
	return dst
}

func readRangeMembers(r *reader) []RangeMember {
	n := r.Count(minRangeMemberBytes)
	if n == 0 {
		return nil
	}
	members := make([]RangeMember, n)
	for i := range members {
		m := &members[i]
		readMember(r, &m.Member)
		flags := r.Byte()
		if flags&^(flagPlain|flagCooperative) != 0 {
			r.Fail(codec.ErrRange)
		}
		m.Plain, m.Cooperative = flags&flagPlain != 0, flags&flagCooperative != 0
		m.Topics = r.strings()
		m.Generation = r.Int32()
		m.Applied = keyrange.Lease(r.Uvarint())
		m.Reset = keyrange.Reset(r.Byte())
		if m.Reset > keyrange.ResetDuration {
			r.Fail(codec.ErrRange)
		}
		m.ResetAge = r.Varint()
		if n := r.Count(minWorkerBytes); n > 0 {
			m.Workers = make([]WorkerImage, n)
		}
		for j := range m.Workers {
			m.Workers[j] = WorkerImage{Number: keyrange.Worker(r.uint32()), ID: r.Name(), Weight: r.uint32()}
		}
		m.Replaces = r.Name()
	}
	return members
}

func (r *reader) uint32() uint32 {
	v := r.Uvarint()
	if v > math.MaxUint32 {
		r.Fail(codec.ErrRange)
		return 0
	}
	return uint32(v)
}

// rangeCoder holds the bases of the deltas of ranges and leases; its zero value starts a list.
type rangeCoder struct {
	next  uint32
	lease keyrange.Lease
}

func (p *rangeCoder) append(dst []byte, r keyrange.Range) []byte {
	dst = binary.AppendUvarint(dst, uint64(r.Lo-p.next))
	dst = binary.AppendUvarint(dst, uint64(r.Hi-r.Lo)) // both may overflow, which decoding undoes, so every range can be encoded
	p.next = r.Hi + 1
	return dst
}

func (p *rangeCoder) read(r *reader) keyrange.Range {
	lo := p.next + r.uint32()
	hi := lo + r.uint32()
	p.next = hi + 1
	return keyrange.Range{Lo: lo, Hi: hi}
}

func (p *rangeCoder) appendLease(dst []byte, lease keyrange.Lease) []byte {
	dst = codec.AppendVarint(dst, int64(lease-p.lease)) // may overflow, which decoding undoes
	p.lease = lease
	return dst
}

func (p *rangeCoder) readLease(r *reader) keyrange.Lease {
	p.lease += keyrange.Lease(r.Varint())
	return p.lease
}

// positions holds the base of the deltas of positions; its zero value starts a list.
type positions struct{ last keyrange.Position }

func (p *positions) append(dst []byte, at keyrange.Position) []byte {
	dst = codec.AppendVarint(dst, at.Offset-p.last.Offset) // may overflow, which decoding undoes
	dst = codec.AppendVarint(dst, int64(at.LeaderEpoch)-int64(p.last.LeaderEpoch))
	p.last = at
	return dst
}

func (p *positions) read(r *reader) keyrange.Position {
	p.last.Offset += r.Varint()
	p.last.LeaderEpoch = r.near(int64(p.last.LeaderEpoch))
	return p.last
}

// The flag bits of a change, beside its kind: which of its fields follow.
const (
	changeTopic    = 1 << iota // it is not that of the change before
	changeRange                // it is not [0,0]
	changeWorker               // it is not 0
	changeLease                // it is not 0
	changeUntil                // it is not -1
	changePosition             // it is not 0 and 0
	changeFields   = 1<<iota - 1
)

func changeFlags(c, last *RangeChange) byte {
	flags := byte(0)
	set := func(bit byte, yes bool) {
		if yes {
			flags |= bit
		}
	}
	set(changeTopic, c.Topic != last.Topic || c.ID != last.ID)
	set(changeRange, c.Range != keyrange.Range{})
	set(changeWorker, c.Worker != 0)
	set(changeLease, c.Lease != 0)
	set(changeUntil, c.Until != -1)
	set(changePosition, c.Position != keyrange.Position{})
	return flags
}

func appendChanges(dst []byte, changes []RangeChange) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(changes)))
	var slots rangeCoder
	var places positions
	last := new(RangeChange)
	for i := range changes {
		c := &changes[i]
		flags := changeFlags(c, last)
		dst = append(dst, byte(c.Kind), flags)
		if flags&changeTopic != 0 {
			dst = appendTopic(dst, c.Topic, c.ID)
		}
		dst = codec.AppendVarint(dst, int64(c.Partition)-int64(last.Partition))
		if flags&changeRange != 0 {
			dst = slots.append(dst, c.Range)
		}
		if flags&changeWorker != 0 {
			dst = binary.AppendUvarint(dst, uint64(c.Worker))
		}
		if flags&changeLease != 0 {
			dst = slots.appendLease(dst, c.Lease)
		}
		if flags&changeUntil != 0 {
			dst = codec.AppendVarint(dst, c.Until)
		}
		if flags&changePosition != 0 {
			dst = places.append(dst, c.Position)
		}
		last = c
	}
	return dst
}

func readChanges(r *reader) []RangeChange {
	n := r.Count(minChangeBytes)
	if n == 0 {
		return nil
	}
	changes := make([]RangeChange, n)
	var slots rangeCoder
	var places positions
	last := new(RangeChange)
	for i := range changes {
		c := &changes[i]
		c.Kind = ChangeKind(r.Byte())
		flags := r.Byte()
		if !c.Kind.known() || flags > changeFields {
			r.Fail(codec.ErrRange)
			return nil
		}
		c.Topic, c.ID = last.Topic, last.ID
		if flags&changeTopic != 0 {
			c.Topic, c.ID = readTopic(r)
		}
		c.Partition = r.near(int64(last.Partition))
		if flags&changeRange != 0 {
			c.Range = slots.read(r)
		}
		if flags&changeWorker != 0 {
			c.Worker = keyrange.Worker(r.uint32())
		}
		if flags&changeLease != 0 {
			c.Lease = slots.readLease(r)
		}
		c.Until = -1
		if flags&changeUntil != 0 {
			c.Until = r.Varint()
		}
		if flags&changePosition != 0 {
			c.Position = places.read(r)
		}
		last = c
	}
	return changes
}

// IsRangeUpdate reports whether an encoded record is a [RangeUpdate], without checking it.
func IsRangeUpdate(record []byte) bool { return len(record) > 1 && record[1] == codec.KindRangeUpdate }
