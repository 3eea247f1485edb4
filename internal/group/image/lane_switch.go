package image

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// LaneSwitch stores the lane mode of a group, and its options. They outlive the group, as group configs do.
type LaneSwitch struct {
	Group   string
	Mode    lane.Mode     // Default without an option removes the switch
	Options *lane.Options `json:",omitempty"` // nil: those of [lane.ModeOnly], in the format of v0.3.0
	Level   bool          `json:",omitempty"` // see [lane.Switch]; it needs Options
	// V2 says that the record has the newest layout, and needs Options. In the others the order is that of [lane.Switch.AsV1].
	V2 bool `json:",omitempty"`
}

func (*LaneSwitch) record() {}

// NewLaneSwitch returns the record of a switch, in the oldest format that can hold it.
func NewLaneSwitch(group string, s lane.Switch) *LaneSwitch {
	r := &LaneSwitch{Group: group, Mode: s.Mode, Level: s.Level}
	v1 := s.AsV1()
	r.V2 = !s.FitV1() || s.NoMerge || s.OrderBy != v1.OrderBy || s.KeylessSpread != v1.KeylessSpread
	if !r.V2 {
		s.OrderBy, s.KeylessSpread = "", false
	}
	if r.V2 || s.Level || !s.IsModeOnly(group) {
		r.Options = &s.Options
	}
	return r
}

// Switch returns the switch that the record stores.
func (r *LaneSwitch) Switch() lane.Switch {
	if r.Options == nil {
		return lane.ModeOnly(r.Group, r.Mode).AsV1()
	}
	s := lane.Switch{Mode: r.Mode, Options: *r.Options, Level: r.Level}
	if !r.V2 {
		return s.AsV1()
	}
	return s
}

// LaneSwitch returns the switch that is stored for a group, or the zero value.
func (st *State) LaneSwitch(group string) lane.Switch { return st.lanes.switches[group] }

// LaneMode returns the mode that is stored for a group.
func (st *State) LaneMode(group string) lane.Mode { return st.lanes.switches[group].Mode }

// SwitchedGroups returns a new list of the groups that have a stored switch, by name.
func (st *State) SwitchedGroups() []string { return slices.Sorted(maps.Keys(st.lanes.switches)) }

func (st *State) applyLaneSwitch(r *LaneSwitch) {
	name, s := strings.Clone(r.Group), r.Switch()
	st.lanes.dirty = append(st.lanes.dirty, Key{KindLaneSwitch, name})
	if s.Mode == lane.Default && s.IsZero() {
		delete(st.lanes.switches, name)
		return
	}
	if st.lanes.switches == nil {
		st.lanes.switches = make(map[string]lane.Switch)
	}
	st.lanes.switches[name] = s
}

func appendLaneSwitch(dst []byte, r *LaneSwitch) []byte {
	kind := byte(codec.KindLaneOptions)
	switch {
	case r.Options == nil:
		kind = codec.KindLaneSwitch
	case r.V2:
		kind = codec.KindSwitchV2
	case r.Level:
		kind = codec.KindLevelSwitch
	case r.Options.ParkAfter != 0:
		kind = codec.KindParkOptions
	}
	dst = append(codec.AppendString(append(dst, codec.Format, kind), r.Group), byte(r.Mode))
	if o := r.Options; o != nil {
		dst = appendFlag(appendFlag(dst, o.Force), o.Merge)
		dst = binary.AppendUvarint(dst, uint64(len(o.DeadLetterTopics)))
		for _, topic := range o.DeadLetterTopics {
			dst = codec.AppendString(dst, topic)
		}
	}
	if kind == codec.KindParkOptions || kind == codec.KindLevelSwitch || kind == codec.KindSwitchV2 {
		dst = codec.AppendVarint(dst, int64(r.Options.ParkAfter))
	}
	if kind == codec.KindSwitchV2 {
		dst = appendNewerOptions(appendFlag(dst, r.Level), r.Options)
	}
	return dst
}

func appendNewerOptions(dst []byte, o *lane.Options) []byte {
	dst = appendFlag(appendFlag(dst, o.NoMerge), o.NoBalance)
	dst = appendFlag(codec.AppendString(dst, o.OrderBy), o.KeylessSpread)
	dst = binary.AppendUvarint(codec.AppendVarint(dst, int64(o.MaxRate)), uint64(len(o.RetryAfter)))
	for _, wait := range o.RetryAfter {
		dst = codec.AppendVarint(dst, int64(wait))
	}
	dst = codec.AppendVarint(codec.AppendString(dst, o.SkipTo), int64(o.MaxSkips))
	dst = binary.AppendUvarint(dst, uint64(len(o.SkipFrom)))
	for _, topic := range o.SkipFrom {
		dst = codec.AppendString(dst, topic)
	}
	return dst
}

func readNewerOptions(r *reader, o *lane.Options) {
	o.NoMerge, o.NoBalance = r.flag(), r.flag()
	o.OrderBy, o.KeylessSpread = r.Name(), r.flag()
	o.MaxRate = r.Int32()
	for range r.Count(1) {
		o.RetryAfter = append(o.RetryAfter, time.Duration(r.Varint()))
	}
	o.SkipTo, o.MaxSkips = r.Name(), r.Int32()
	for range r.Count(1) {
		o.SkipFrom = append(o.SkipFrom, r.Name())
	}
}

func readLaneOptions(r *reader, kind byte) *LaneSwitch {
	s := readLaneSwitch(r)
	s.Options = &lane.Options{Force: r.flag(), Merge: r.flag()}
	for range r.Count(2) {
		s.Options.DeadLetterTopics = append(s.Options.DeadLetterTopics, r.Name())
	}
	s.Level = kind == codec.KindLevelSwitch
	if kind != codec.KindLaneOptions {
		s.Options.ParkAfter = time.Duration(r.Varint())
	}
	if kind == codec.KindSwitchV2 {
		s.V2, s.Level = true, r.flag()
		readNewerOptions(r, s.Options)
	}
	fitsOlderKind := kind == codec.KindParkOptions && s.Options.ParkAfter == 0 || s.V2 && !NewLaneSwitch(s.Group, s.Switch()).V2
	if s.Options.Validate() != nil || fitsOlderKind || (s.Level || s.Options.NoMerge) && s.Mode != lane.Off {
		r.Fail(codec.ErrRange)
	}
	return s
}
