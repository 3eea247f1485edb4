package kind

import "github.com/coordinatord/coordinatord/internal/lane"

// MaxRate returns the records a second to which a group is limited; 0 if it is not. The limit lasts while lanes are switched on, and so
// through a return to Kafka.
func (s *LaneState) MaxRate(group string) int32 {
	if rate := s.Options(group).MaxRate; rate > 0 && s.ConfiguredMode(group).Enabled() {
		return rate
	}
	return 0
}

// RateUse returns the measurement of a limited group; nil if there is none.
func (g *Group) RateUse() *lane.RateUse {
	if use := g.Leader.Config.Lanes.RateUse; use != nil && g.LaneState.MaxRate(g.Name) > 0 {
		return use(g.Name)
	}
	return nil
}

// AtRate reports whether the group's limit may be what holds it back. A backlog then says nothing of its members or their shares.
func (g *Group) AtRate() bool {
	use := g.RateUse()
	return g.LaneState.MaxRate(g.Name) > 0 && (use == nil || use.Reached)
}
