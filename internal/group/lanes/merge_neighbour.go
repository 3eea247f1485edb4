package lanes

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// A fetch names no group, so a hold also stops a neighbour: another group that reads the same lanes under the same client id and host.
// Lanes that are not held get level only by chance. So the way back holds both groups, in short attempts with a [lift] after each.

const (
	// An attempt ends after sharedHoldTime, or after sharedRevokeTime once its revocation has begun.
	sharedHoldTime   = 20 * time.Second
	sharedRevokeTime = 30 * time.Second
	// maxFruitless is the number of attempts without progress after which lanes merge at the slowest one.
	maxFruitless = 2

	spareNeighbour = "go on until the next attempt, since a hold also stops another group with the same client id and host"
)

// attempts is the state of a [levelling] beside a neighbour.
type attempts struct {
	shared    bool          // the present or last holds have stopped a neighbour
	since     time.Duration // from then on
	nearest   int64         // the least distance from the holds at which an attempt has ended; 0: none has
	fruitless int           // the attempts since that one
	ended     bool          // there are no more: the lanes are revoked without holds
}

// stopsNeighbour reports whether the stored holds of a merge apply to a member of another group.
func (mg *merger) stopsNeighbour(m *merge) bool {
	return slices.ContainsFunc(m.keys, func(key layout.Key) bool {
		return slices.ContainsFunc(mg.leader.Durable.LaneTable(key.Topic).HoldsOf(mg.group.Name), func(h lane.Hold) bool {
			return h.Partition == key.Partition && mg.leader.Durable.StopsOthers(key.Topic, key.ID, &h)
		})
	})
}

// limitAttempt ends holds that have stopped a neighbour for long enough. Transactions never merge unevenly, since their duplicates
// cannot be taken back.
func (mg *merger) limitAttempt(m *merge, laggards []laggard) {
	v, a := m.level, &m.level.attempts
	if !a.shared && mg.stopsNeighbour(m) {
		a.shared, a.since = true, mg.leader.Now
	}
	limit := sharedHoldTime
	if m.revokes() {
		limit = sharedRevokeTime
	}
	if !a.shared || mg.leader.Now < a.since+limit+m.slack {
		return
	}
	a.fruitless++
	if v.behind > 0 && (a.nearest == 0 || v.behind < a.nearest) {
		a.nearest, a.fruitless = v.behind, 0
	}
	if a.fruitless >= maxFruitless && !mg.mergesTransactions(m) {
		m.revoke()
		v.inexact = true
		a.ended, m.holdUntil = true, 0
		return
	}
	mg.liftHolds(m, laggards)
}

func (mg *merger) mergesTransactions(m *merge) bool {
	return mg.transacts || slices.ContainsFunc(m.keys, func(key layout.Key) bool { return mg.hasLanes(key) && mg.partitionOf(key).Lanes.Transactional })
}
