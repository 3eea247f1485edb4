package ranges

import "github.com/coordinatord/coordinatord/keyrange"

// A group that returns to Kafka cannot wait for the end of a backlog. Its lanes are held at the foremost one, and the others get the usual
// time of a hold to come level with it.

func (g *Group) returns() bool { return g.Releases[g.Name] != nil }

// raiseHolds follows the commits of records that a member had fetched before the hold.
func (g *Group) raiseHolds(m *merge) {
	for _, key := range m.keys {
		if !g.hasLanes(key) {
			continue
		}
		high, _ := g.partitionOf(key).Frontier.High(keyrange.Whole())
		if hold, held := m.holds[key]; !held || high.Offset > hold {
			m.holds[key], m.heldAt = high.Offset, 0
		}
	}
}
