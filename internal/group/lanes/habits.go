package lanes

import (
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// RememberHabits stores the habits that an inspection has found or disproved in a group that is no range group. It may need lanes only
// later, for a park, when none of these members is left.
func RememberHabits(g *kind.Group) {
	if g.Leader.Durable.LaneMode(g.Name) == lane.Off {
		return
	}
	m := g.Leader.Durable.LaneTrust(g.Name)
	g.Observed.Remember(&m, false)
	if m.TakeChanged() {
		g.Leader.Propose(&image.LaneTrust{Group: g.Name, Memory: m.Clone()}, nil)
	}
}
