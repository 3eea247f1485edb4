package streams

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// Commit handles an OffsetCommit (key 8).
func (g *Group) Commit(c *event.Commit) {
	// A member keeps the epoch of a pause until its next heartbeat. Offsets in that epoch are of a task from before the switch.
	if g.Leader.Durable.App(g.Name).Scaled() {
		if m := g.Image.StreamsMember(c.MemberID); m != nil && !m.MayProcess() {
			g.Leader.Reply(c.Req, kind.CommitResult(image.StaleMemberEpoch))
			return
		}
	}
	g.CommitByEpoch(c, false)
}

// TxnCommit handles a TxnOffsetCommit (key 28).
func (g *Group) TxnCommit(c *event.TxnCommit) { g.StageByEpoch(c) }
