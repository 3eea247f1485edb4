package classic

import (
	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
)

// Commit takes an OffsetCommit (key 8).
func (g *Group) Commit(c *event.Commit) {
	if g.Image == nil || g.State == kind.StateEmpty {
		g.CommitWithoutMembers(g.Image, c)
		return
	}
	mb, code := g.Find(c.MemberID, c.InstanceID)
	switch {
	case code != image.None:
	case c.Generation != g.Generation && !mb.stillUses(c.Generation):
		code = image.IllegalGeneration
	case g.State == kind.StateCompleting:
		code = image.RebalanceInProgress
	}
	if code != image.None {
		g.NoticeFenced(code, c.Generation, c.MemberID, "commit")
		g.Reply(c.Req, kind.CommitResult(code))
		return
	}
	g.Renew(&mb.Member)
	guard := image.Guard{Generation: g.Generation}
	if mb.durable {
		guard.MemberID, guard.InstanceID = mb.ID, c.InstanceID
	}
	g.CommitOffsets(g.Name, c, guard)
}
