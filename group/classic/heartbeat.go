package classic

import (
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// Heartbeat answers key 12. A member that is told to join again renews its session all the same.
func (g *Group) Heartbeat(memberID string, instance *string, generation int32) image.Code {
	mb, code := g.Find(memberID, instance)
	if code != image.None {
		g.NoticeFenced(code, generation, memberID, "heartbeat")
		return code
	}
	if generation != g.Generation && !mb.stillUses(generation) {
		return image.IllegalGeneration
	}
	g.Renew(&mb.Member)
	if g.State == kind.StatePreparing || plant.HeartbeatCompleting && g.State == kind.StateCompleting {
		return image.RebalanceInProgress
	}
	return image.None
}

// Vouch renews the session of a member whose join waits for a conversion.
func (g *Group) Vouch(memberID string, instance *string) image.Code {
	mb, code := g.Find(memberID, instance)
	if code == image.None {
		g.Renew(&mb.Member)
	}
	return code
}
