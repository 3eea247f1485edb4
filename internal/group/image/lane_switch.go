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
}

func (*LaneSwitch) record() {}

// NewLaneSwitch returns the record of a switch, in the oldest format that can hold it.
func NewLaneSwitch(group string, s lane.Switch) *LaneSwitch {
	r := &LaneSwitch{Group: group, Mode: s.Mode, Level: s.Level}
	if s.Level || !s.IsModeOnly(group) {
		r.Options = &s.Options
	}
	return r
}

// Switch returns the switch that the record stores.
func (r *LaneSwitch) Switch() lane.Switch {
	if r.Options == nil {
		return lane.ModeOnly(r.Group, r.Mode)
	}
	return lane.Switch{Mode: r.Mode, Options: *r.Options, Level: r.Level}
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
	case r.Options.NoMerge || r.Options.NoBalance:
		kind = codec.KindFlagSwitch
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
	if kind == codec.KindParkOptions || kind == codec.KindLevelSwitch || kind == codec.KindFlagSwitch {
		dst = codec.AppendVarint(dst, int64(r.Options.ParkAfter))
	}
	if kind == codec.KindFlagSwitch {
		dst = appendFlag(appendFlag(appendFlag(dst, r.Level), r.Options.NoMerge), r.Options.NoBalance)
	}
	return dst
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
	if kind == codec.KindFlagSwitch {
		s.Level = r.flag()
		s.Options.NoMerge, s.Options.NoBalance = r.flag(), r.flag()
	}
	fitsOlderKind := kind == codec.KindParkOptions && s.Options.ParkAfter == 0 || kind == codec.KindFlagSwitch && !s.Options.NoMerge && !s.Options.NoBalance
	if s.Options.Validate() != nil || fitsOlderKind || (s.Level || s.Options.NoMerge) && s.Mode != lane.Off {
		r.Fail(codec.ErrRange)
	}
	return s
}
