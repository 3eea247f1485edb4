package classic

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// Commit handles an OffsetCommit (key 8).
func (g *Group) Commit(c *event.Commit) {
	if g.Image == nil || g.State == kind.StateEmpty {
		kind.CommitWithoutMembers(g.Leader, g.LaneState, g.Image, c)
		return
	}
	switch mb := g.committer(c); {
	case mb == nil:
	case g.State == kind.StateCompleting:
		g.Leader.Reply(c.Req, kind.CommitResult(image.RebalanceInProgress))
	default:
		g.Leader.Renew(&mb.Member)
		g.Leader.CommitOffsets(g.Name, c, g.precondition(mb, c))
	}
}

// TxnCommit handles a TxnOffsetCommit (key 28). As in Kafka, it is accepted during a rebalance and without a member, and renews no
// session.
func (g *Group) TxnCommit(c *event.TxnCommit) {
	if g.Image == nil || g.State == kind.StateEmpty || c.Anonymous() {
		g.Leader.StageWithoutMembers(g.Image, c)
	} else if mb := g.committer(&c.Commit); mb != nil {
		g.Leader.StageOffsets(c, g.precondition(mb, &c.Commit))
	}
}

// committer returns the member that sends a commit, or refuses the commit and returns nil.
func (g *Group) committer(c *event.Commit) *member {
	mb, code := g.Find(c.MemberID, c.InstanceID)
	if code == image.None && (c.Generation != g.Generation && !mb.stillUses(c.Generation) || g.drained(mb)) {
		code = image.IllegalGeneration
	}
	if code != image.None {
		g.NoticeFenced(code, c.Generation, c.MemberID, "commit")
		g.Leader.Reply(c.Req, kind.CommitResult(code))
		return nil
	}
	return mb
}

func (g *Group) precondition(mb *member, c *event.Commit) image.Precondition {
	if !mb.durable {
		return image.Precondition{Generation: g.Generation}
	}
	return image.Precondition{Generation: g.Generation, MemberID: mb.ID, InstanceID: c.InstanceID}
}
