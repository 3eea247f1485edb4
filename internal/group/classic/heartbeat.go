package classic

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// Heartbeat handles a Heartbeat request (key 12). It renews the session even of a member that must rejoin.
func (g *Group) Heartbeat(memberID string, instance *string, generation int32) image.Code {
	mb, code := g.Find(memberID, instance)
	if code != image.None {
		g.NoticeFenced(code, generation, memberID, "heartbeat")
		return code
	}
	if generation != g.Generation && !mb.stillUses(generation) {
		return image.IllegalGeneration
	}
	g.Leader.Renew(&mb.Member)
	if g.State == kind.StateStable && !mb.unsynced {
		mb.suspended = false
	}
	g.followPause()
	if g.State == kind.StatePreparing || plant.HeartbeatCompleting && g.State == kind.StateCompleting {
		return image.RebalanceInProgress
	}
	return image.None
}

// Vouch renews the session of a member whose join waits for a conversion.
func (g *Group) Vouch(memberID string, instance *string) image.Code {
	mb, code := g.Find(memberID, instance)
	if code == image.None {
		g.Leader.Renew(&mb.Member)
	}
	return code
}

// ConsumerHeartbeat leaves a join by the consumer protocol to a consumer group, and refuses any other heartbeat of that protocol.
func (g *Group) ConsumerHeartbeat(h *event.ConsumerHeartbeat) bool {
	if h.Epoch == event.EpochJoin {
		return false
	}
	if g.Busy { // perhaps with the conversion for this very member
		g.EnqueueHeartbeat(h)
		return true
	}
	if g.Image != nil && g.Image.Ranges != nil { // a range group has removed the member, and then become classic: the member may join again
		g.Leader.RefuseHeartbeat(h, kind.HeartbeatError(image.UnknownMemberID, "Member %s is not a member of group %s.", h.MemberID, g.Name))
		return true
	}
	g.Leader.RefuseHeartbeat(h, kind.HeartbeatError(image.GroupIDNotFound, "Group %s is not a consumer group.", g.Name))
	return true
}
