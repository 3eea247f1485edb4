package ranges

import (
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

// A group that returns to Kafka cannot wait for the end of a backlog. Its lanes are held at the foremost one, and the others get some time to
// come level with it.

const (
	returnPatience = 15 * time.Second
	// txnReturnPatience is longer, since a repeated record would be in the output of two committed transactions.
	txnReturnPatience = 2 * time.Minute
)

// levelPatience returns for how long a merge holds lanes that are not level.
func (g *Group) levelPatience() time.Duration {
	switch {
	case !g.returns():
		return 2 * holdMost
	case g.lanes.transacts || len(g.Image.Staged) > 0:
		return txnReturnPatience
	}
	return returnPatience
}

func (g *Group) returns() bool { return g.Releases[g.Name] != nil }

// returnsParked reports whether a return leaves a column split. Kafka gets the offset of its parked key anyway, and a merge would give the
// bad record to a member whose revocation the return waits for.
func (g *Group) returnsParked(col *column) bool {
	return g.returns() && len(g.parksOf(col, keyrange.Whole())) > 0
}

// triesEarly reports whether a return revokes the lanes although their commits do not show them level. A client without further records
// may commit only then.
func (g *Group) triesEarly(m *merge) bool {
	return m.patience == returnPatience && !m.retried && g.Now >= m.since+2*holdMost+m.slack
}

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
