package classic

import (
	"errors"
	"fmt"
	"maps"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// Check verifies the invariants I6 (member index), I7 (empty group), I8 (delayed requests) and I11 (timers) of package group.
func (g *Group) Check() error {
	joins, unsynced, offered := 0, 0, make(kind.Offers)
	for _, mb := range g.Members {
		offered.Count(mb.Protocols, 1)
		if mb.join != 0 {
			joins++
		}
		if mb.unsynced {
			unsynced++
		}
		if mb.Sync != 0 && g.State != kind.StateCompleting {
			return fmt.Errorf("invariant I8 (delayed requests): the SyncGroup of member %q is delayed in state %s", mb.ID, g.State)
		}
		if !mb.Expiry.Armed() && !mb.delayed() {
			return fmt.Errorf("invariant I11 (timers): member %s has no session timer", mb.ID)
		}
	}
	switch {
	case !maps.Equal(offered, g.protocolCounts):
		return errors.New("invariant I6 (member index): the protocol counts do not match the members")
	case len(g.Members) > 0 && g.leaderID != image.PausedLeader && g.ByID[g.leaderID] == nil:
		return fmt.Errorf("invariant I6 (member index): the group leader %q is not a member", g.leaderID)
	case g.State == kind.StateEmpty && len(g.Members) > 0:
		return fmt.Errorf("invariant I7 (empty group): the group is Empty with %d members", len(g.Members))
	case joins != g.joins || unsynced != g.unsynced:
		return fmt.Errorf("invariant I8 (delayed requests): %d joins are delayed and the counter is %d; %d members have not synced and the counter is %d",
			joins, g.joins, unsynced, g.unsynced)
	case joins > 0 && g.State != kind.StatePreparing && g.proposed != proposalReplace:
		return fmt.Errorf("invariant I8 (delayed requests): %d joins are delayed in state %s", joins, g.State)
	case g.State == kind.StatePreparing && !g.Busy && !g.joinEnd.Armed():
		return errors.New("invariant I11 (timers): the join phase has no timer")
	}
	return g.CheckIndex(func(mb *member) *kind.Member { return &mb.Member })
}
