package image

import (
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
)

// LaneTrust replaces the memory of the trust in a group's lanes. It lasts until the group is deleted or its lanes are switched off. The
// description of the format and the command inspect call it LaneGuard.
type LaneTrust struct {
	Group  string
	Memory trust.Memory
}

func (*LaneTrust) record() {}

// LaneTrust returns a copy of the memory that is stored for a group, or the zero value.
func (st *State) LaneTrust(group string) trust.Memory {
	if m := st.lanes.trust[group]; m != nil {
		return m.Clone()
	}
	return trust.Memory{}
}

func (st *State) applyLaneTrust(r *LaneTrust) {
	if st.lanes.trust == nil {
		st.lanes.trust = make(map[string]*trust.Memory)
	}
	name, m := strings.Clone(r.Group), r.Memory.Clone()
	st.lanes.trust[name] = &m
	st.lanes.dirty = append(st.lanes.dirty, Key{KindLaneTrust, name})
	st.trimLaneTrust(name)
}

// trimLaneTrust drops the parts of a memory that have ended, after a record that may have changed the group's members or its switch.
func (st *State) trimLaneTrust(group string) {
	m := st.lanes.trust[group]
	if m == nil {
		return
	}
	im := st.groups[group]
	if im != nil && len(im.Members) == 0 {
		m.Emptied()
	}
	undoes := st.LaneSwitch(group).Level && len(m.Undos) > 0
	gone := im == nil || st.LaneMode(group) == lane.Off && !undoes || m.IsZero()
	if gone {
		delete(st.lanes.trust, group)
	}
	if m.TakeChanged() || gone {
		st.lanes.dirty = append(st.lanes.dirty, Key{KindLaneTrust, strings.Clone(group)})
	}
}

const (
	minKeptBytes  = 7  // five strings, restraint, until
	minMergeBytes = 19 // topic, id, partition, offset
)

// appendLaneTrustRecord appends the record with its header, in the oldest kind that can hold it.
func appendLaneTrustRecord(dst []byte, r *LaneTrust) []byte {
	m, kind := &r.Memory, byte(codec.KindLaneTrustStarts)
	if len(m.Told) > 0 {
		kind = codec.KindToldTrust
	} else if !m.HasStarts() {
		return appendLaneTrust(append(dst, codec.Format, codec.KindLaneTrust), r)
	}
	dst = appendLaneTrust(append(dst, codec.Format, kind), r)
	dst = binary.AppendUvarint(appendFlag(appendFlag(dst, m.Resumed), m.ResumesAfter), uint64(len(m.Undos)))
	for _, u := range m.Undos {
		dst = append(codec.AppendString(dst, u.Topic), u.ID[:]...)
		dst = codec.AppendString(codec.AppendVarint(codec.AppendVarint(dst, int64(u.Partition)), u.Offset), u.Owner)
	}
	if len(m.Told) > 0 {
		dst = appendMerges(dst, m.Told)
	}
	return dst
}

func readLaneTrustStarts(r *reader, withTold bool) *LaneTrust {
	g := readLaneTrust(r)
	m := &g.Memory
	m.Resumed, m.ResumesAfter = r.flag(), r.flag()
	for range r.Count(minMergeBytes + 1) {
		m.Undos = append(m.Undos, trust.Undo{Topic: r.Name(), ID: r.ID(), Partition: r.Int32(), Offset: r.Varint(), Owner: r.Name()})
	}
	needsKind := m.HasStarts()
	if withTold {
		m.Told = readMerges(r)
		needsKind = len(m.Told) > 0
	}
	if !needsKind || !m.Valid() || slices.ContainsFunc(m.Undos, func(u trust.Undo) bool { return u.Offset < 0 }) {
		r.Fail(codec.ErrRange)
	}
	return g
}

func appendLaneTrust(dst []byte, r *LaneTrust) []byte {
	m := &r.Memory
	dst = append(codec.AppendString(dst, r.Group), byte(m.State), m.FallBacks)
	dst = codec.AppendVarint(appendFlag(appendFlag(dst, m.Pace.Commits), m.Pace.StoodStill), m.Pace.Interval.Milliseconds())
	dst = binary.AppendUvarint(dst, uint64(len(m.Kept)))
	for _, k := range m.Kept {
		for _, s := range [...]string{string(k.Kind), string(k.Cause), k.Topic, k.Member, k.Text} {
			dst = codec.AppendString(dst, s)
		}
		dst = codec.AppendVarint(append(dst, byte(k.Restraint)), k.Until)
	}
	return appendMerges(dst, m.Merges)
}

func appendMerges(dst []byte, merges []trust.Merge) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(merges)))
	for _, merge := range merges {
		dst = append(codec.AppendString(dst, merge.Topic), merge.ID[:]...)
		dst = codec.AppendVarint(codec.AppendVarint(dst, int64(merge.Partition)), merge.Offset)
	}
	return dst
}

func readLaneTrust(r *reader) *LaneTrust {
	g := &LaneTrust{Group: r.Name(), Memory: trust.Memory{State: trust.State(r.Byte()), FallBacks: r.Byte()}}
	m := &g.Memory
	m.Pace = trust.Pace{Commits: r.flag(), StoodStill: r.flag(), Interval: time.Duration(r.Int32()) * time.Millisecond}
	for range r.Count(minKeptBytes) {
		f := lane.Finding{
			Kind: lane.FindingKind(r.Name()), Cause: lane.Cause(r.Name()), Topic: r.Name(), Member: r.Name(), Text: r.Name(),
			Restraint: lane.Restraint(r.Byte()),
		}
		m.Kept = append(m.Kept, trust.Kept{Finding: f, Until: r.Varint()})
	}
	m.Merges = readMerges(r)
	if !m.Valid() {
		r.Fail(codec.ErrRange)
	}
	return g
}

func readMerges(r *reader) (merges []trust.Merge) {
	for range r.Count(minMergeBytes) {
		merges = append(merges, trust.Merge{Topic: r.Name(), ID: r.ID(), Partition: r.Int32(), Offset: r.Varint()})
	}
	return merges
}
