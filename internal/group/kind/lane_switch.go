package kind

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
)

// Mode returns the mode that is in effect: [LaneState.ConfiguredMode], or Off during a hand-over, and while the lanes of a
// former order are levelled.
func (s *LaneState) Mode(group string) lane.Mode {
	mode := s.ConfiguredMode(group)
	if s.Releases[group] != nil || mode.Enabled() && s.OrderStep(group) == OrderLevels {
		return lane.Off
	}
	return mode
}

// ConfiguredMode returns the mode of a group with the setting and its default for merges applied: On, NoMerge or Off.
func (s *LaneState) ConfiguredMode(group string) lane.Mode {
	if s.NoMergeByDefault(group) {
		return lane.NoMerge
	}
	return s.chosenMode(group)
}

// NoMergeByDefault reports whether a group has the mode NoMerge because of its name, although no operator has asked for it.
func (s *LaneState) NoMergeByDefault(group string) bool {
	return !lane.MergesByDefault(group) && s.chosenMode(group) == lane.On && !s.Options(group).Merge
}

// Options returns the options that are stored for a group. They remain while its lanes are off.
func (s *LaneState) Options(group string) lane.Options {
	return s.leader.Durable.LaneSwitch(group).Options
}

// StoresV2 reports whether a group's lanes may have the records of cluster version 2. Its switch can prove that while the cluster's version
// is lower for a moment, because a new daemon has yet to announce its own.
func (s *LaneState) StoresV2(group string) bool {
	return s.leader.Config.Reached(version.V2) || image.NewLaneSwitch(group, s.leader.Durable.LaneSwitch(group)).V2
}

// Levels reports whether a group is on its way back to whole partitions, and keeps its lanes until they are level.
func (s *LaneState) Levels(group string) bool {
	return s.MayLevel(group) && !s.Mode(group).Enabled()
}

// MayLevel reports whether a group has lanes that a merge would wait for. It has none after an operator has switched them off by force,
// or while it falls back: those lanes do not advance.
func (s *LaneState) MayLevel(group string) bool {
	if s.leader.Durable.LaneSwitch(group).ForcedOff() || s.leader.Durable.Group(group).SplitPartitions() == nil || !s.leader.Config.Lanes.Enabled {
		return false
	}
	return s.Options(group).Force ||
		!slices.ContainsFunc(s.leader.Durable.LaneTrust(group).Kept, func(k trust.Kept) bool { return k.Restraint.Has(lane.MergeNow) && !k.Ended(s.leader.Wall) })
}

func (s *LaneState) chosenMode(group string) lane.Mode {
	c := &s.leader.Config.Lanes
	switch mode := s.leader.Durable.LaneMode(group); {
	case !c.Enabled || s.leader.Config.Assign == nil:
	case mode != lane.Default:
		return mode
	case c.Groups != nil && c.Groups(group):
		return lane.On
	}
	return lane.Off
}
