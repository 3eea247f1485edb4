package kind

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/guard"
)

// LaneMode returns the mode that is in effect: [Reign.ConfiguredLaneMode], or Off during a hand-over.
func (r *Reign) LaneMode(group string) lane.Mode {
	if r.Releases[group] != nil {
		return lane.Off
	}
	return r.ConfiguredLaneMode(group)
}

// ConfiguredLaneMode returns the mode of a group with the setting and its default for merges applied: On, NoMerge or Off.
func (r *Reign) ConfiguredLaneMode(group string) lane.Mode {
	if r.NoMergeByDefault(group) {
		return lane.NoMerge
	}
	return r.chosenLaneMode(group)
}

// NoMergeByDefault reports whether a group has the mode NoMerge because of its name, although no operator has asked for it.
func (r *Reign) NoMergeByDefault(group string) bool {
	return !lane.MergesByDefault(group) && r.chosenLaneMode(group) == lane.On && !r.LaneOptions(group).Merge
}

// LaneOptions returns the options that are stored for a group. They remain while its lanes are off.
func (r *Reign) LaneOptions(group string) lane.Options { return r.Durable.LaneSwitch(group).Options }

// Levels reports whether a group is on its way back to whole partitions, and keeps its lanes until they are level.
func (r *Reign) Levels(group string) bool {
	return r.MayLevel(group) && !r.LaneMode(group).Enabled()
}

// MayLevel reports whether a group has lanes that a merge would wait for. It has none after an operator has switched them off by force,
// or while it falls back: those lanes do not advance.
func (r *Reign) MayLevel(group string) bool {
	if r.Durable.LaneSwitch(group).ForcedOff() || r.Durable.Group(group).SplitPartitions() == nil || !r.Config.Lanes.Enabled {
		return false
	}
	return r.LaneOptions(group).Force ||
		!slices.ContainsFunc(r.Durable.LaneGuard(group).Kept, func(k guard.Kept) bool { return k.Restraint.Has(lane.MergeNow) && !k.Ended(r.Wall) })
}

func (r *Reign) chosenLaneMode(group string) lane.Mode {
	c := &r.Config.Lanes
	switch mode := r.Durable.LaneMode(group); {
	case !c.Enabled || r.Config.Assign == nil:
	case mode != lane.Default:
		return mode
	case c.Groups != nil && c.Groups(group):
		return lane.On
	}
	return lane.Off
}
