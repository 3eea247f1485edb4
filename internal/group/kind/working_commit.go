package kind

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Commits are checked against the image, not the working copy: clients know committed state only. They renew no session.

// CommitByEpoch handles an OffsetCommit (key 8). classic says that the sender is a classic member, which may use any version.
func (g *Group) CommitByEpoch(c *event.Commit, classic bool) {
	if len(g.Image.Members) == 0 {
		CommitWithoutMembers(g.Leader, g.LaneState, g.Image, c)
		return
	}
	c.Expand()
	precondition := image.Precondition{Generation: c.Generation, MemberID: c.MemberID}
	code := g.Image.CheckCommitByEpoch(&precondition, c.Topics)
	if code != image.UnknownMemberID && c.Version < 9 && !classic {
		code = image.UnsupportedVersion
	}
	if code != image.None {
		g.Leader.Reply(c.Req, CommitResult(code))
		return
	}
	g.Image.KeepHeldIDs(&precondition, c.Topics)
	g.Leader.CommitOffsets(g.Name, c, precondition)
}

// StageByEpoch handles a TxnOffsetCommit (key 28).
func (g *Group) StageByEpoch(c *event.TxnCommit) {
	if len(g.Image.Members) == 0 || c.Anonymous() {
		g.Leader.StageWithoutMembers(g.Image, c)
		return
	}
	precondition := image.Precondition{Generation: c.Generation, MemberID: c.MemberID}
	if code := g.Image.CheckTxnByEpoch(&precondition, c.Topics); code != image.None {
		g.Leader.Reply(c.Req, CommitResult(code))
		return
	}
	g.Image.KeepHeldIDs(&precondition, c.Topics)
	g.Leader.StageOffsets(c, precondition)
}
