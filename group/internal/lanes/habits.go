package lanes

import (
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/guard"
)

// RememberHabits stores the habits that an inspection has found or disproved in a group that is no range group. It may need lanes only
// later, for a park, when none of these members is left.
func RememberHabits(g *kind.Group) {
	if g.Durable.LaneMode(g.Name) == lane.Off || !g.Config.Lanes.AllUpgraded() {
		return
	}
	m := g.Durable.LaneGuard(g.Name)
	g.Observed.Remember(&m, false)
	if m.TakeChanged() {
		g.Propose(memoryRecord(g, &m), nil)
	}
}

// memoryRecord returns the part of a memory that all daemons can read. The rest then lasts only as long as this leader.
func memoryRecord(g *kind.Group, m *guard.Memory) *image.LaneGuard {
	r := &image.LaneGuard{Group: g.Name, Memory: m.Clone()}
	if !g.Config.AllKnowPositions() {
		r.Memory.Resumed, r.Memory.ResumesAfter = false, false
		r.Memory.Undos = nil
	}
	return r
}
