package ranges

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
)

// This file delays the response to a new member's JoinGroup until its first lane can be granted; lanes/arrival.go says why. The member is
// in the image meanwhile, and counts as joining.

// arrival is such a delayed join.
type arrival struct {
	join  *joining
	since time.Duration
	until time.Duration // as of the last reconciliation
}

// delayArrival reports whether it has taken a committed join. A client that does not know its member id yet is answered at once: if it lost
// the response, it would leave a member behind.
func (g *Group) delayArrival(mb *member, in *joining) bool {
	if in.wasMember || mb.Arriving || in.consumer || !mb.Plain || !in.wasPending && in.InstanceID == nil || !g.LaneState.Mode(g.Name).Enabled() {
		return false
	}
	in.wasMember = true
	mb.Joining++
	mb.Arriving, mb.arrival = true, arrival{join: in, since: g.Leader.Now}
	return true
}

// endArrival returns the delayed join of a member, which the caller answers; nil if there is none.
func (mb *member) endArrival() *joining {
	in := mb.arrival.join
	mb.Arriving, mb.arrival = false, arrival{}
	return in
}

// refuseArrival answers the delayed join of a member, if there is one, with an error.
func (g *Group) refuseArrival(mb *member, code image.Code) {
	if in := mb.endArrival(); in != nil {
		g.answerJoining(in, kind.RefusedJoin(code, mb.ID))
	}
}

// answerArrivals answers the delayed joins that would gain nothing by a longer wait. The group is reconciled.
func (g *Group) answerArrivals() {
	for _, mb := range g.Members {
		if !mb.Arriving {
			continue
		}
		a := &mb.arrival
		a.until = a.since
		switch g.lanes.ProspectOf(mb.shared()) {
		case lanes.PlannedLane:
			a.until += mb.laneWait()
		case lanes.PossibleLane:
			a.until += syncTimeout
		case lanes.NoLane:
		}
		if mb.CanAcquire || mb.Holds || g.Leader.Now >= a.until {
			g.welcome(mb, mb.endArrival())
		}
	}
}
