package classic

import (
	"errors"
	"fmt"
	"maps"

	"github.com/coordinatord/coordinatord/group/internal/kind"
)

// Check returns which of the invariants I6, I7, I8 and I11 of package group is broken, if any.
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
			return fmt.Errorf("I8: sync of %q parked in %s", mb.ID, g.State)
		}
		if !mb.Expiry.Armed() && !mb.parked() {
			return fmt.Errorf("I11: no deadline for %s", mb.ID)
		}
	}
	switch {
	case !maps.Equal(offered, g.offered):
		return errors.New("I6: protocols are counted wrong")
	case len(g.Members) > 0 && g.ByID[g.leader] == nil:
		return fmt.Errorf("I6: leader %q is no member", g.leader)
	case g.State == kind.StateEmpty && len(g.Members) > 0:
		return fmt.Errorf("I7: Empty with %d members", len(g.Members))
	case joins != g.joins || unsynced != g.unsynced:
		return fmt.Errorf("I8: %d joins counted %d, %d unsynced counted %d", joins, g.joins, unsynced, g.unsynced)
	case joins > 0 && g.State != kind.StatePreparing && g.flight != flightReplace:
		return fmt.Errorf("I8: %d joins parked in %s", joins, g.State)
	case g.State == kind.StatePreparing && !g.Busy && !g.joinEnd.Armed():
		return errors.New("I11: the join phase has no end")
	}
	return g.CheckIndex(func(mb *member) *kind.Member { return &mb.Member })
}
