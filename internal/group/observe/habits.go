package observe

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
)

// habits are the causes that show only when a member is given a partition. They belong to the application, and so outlive its members.
var habits = []lane.Cause{lane.CauseNoOffsetFetch, lane.CauseFirstFetch}

// IsHabit reports whether [Group.Remember] keeps the findings of a cause.
func IsHabit(cause lane.Cause) bool { return slices.Contains(habits, cause) }

// Remember adds the habits of the members to the group's memory, and removes those that they disprove. split says that the group has lanes.
func (g *Group) Remember(m *trust.Memory, split bool) {
	for _, f := range g.Findings() {
		if !IsHabit(f.Cause) || m.KeptFor(f.Cause) != nil || m.KeptFor(lane.CauseSkip) != nil {
			continue
		}
		if split {
			f.Kind = lane.Warning
			f.Text += "; the lanes are neither split further nor merged"
		}
		m.Keep(f, trust.WhileEnabled)
	}
	// A sink may resume at its commits after a restart, and not after a revocation. So the start that clears it is not enough for a split.
	suspect := slices.ContainsFunc(m.Kept, func(k trust.Kept) bool { return IsHabit(k.Cause) })
	m.SetResumed(!suspect && (m.Resumed || g.resumed))
	g.resumed = false
	if g.after != nil {
		m.SetResumesAfter(*g.after)
	}
	m.Drop(func(k *trust.Kept) bool { return g.Clears(&k.Finding) })
}

// Clears reports whether the present members disprove a kept finding. A warning of skipped or repeated records also stands until the group
// has been empty.
func (g *Group) Clears(f *lane.Finding) bool {
	if f.Cause == lane.CauseFirstFetch && f.Kind != lane.Withheld && (g.stray != nil || g.inherited != nil) {
		return false
	}
	return IsHabit(f.Cause) && g.disproves(f.Cause)
}
