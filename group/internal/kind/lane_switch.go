package kind

import "github.com/coordinatord/coordinatord/internal/lane"

// LaneMode returns the mode of a group with the setting and its default for merges applied: On, NoMerge or Off.
func (r *Reign) LaneMode(group string) lane.Mode {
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

func (r *Reign) chosenLaneMode(group string) lane.Mode {
	c := &r.Config.Lanes
	switch mode := r.Durable.LaneMode(group); {
	case c.Ready == nil || r.Config.Assign == nil || r.Releases[group] != nil:
	case mode != lane.Default:
		return mode
	case c.Groups != nil && c.Groups(group) && (r.Durable.LaneChanges() > 0 || c.Ready()):
		return lane.On // a stored table shows that all daemons know lanes, even while a new one has yet to announce itself
	}
	return lane.Off
}
