package consumer

import (
	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
)

// Commits are checked against the image, not the working copy: clients know committed state only. They renew no session.

// Commit takes an OffsetCommit (key 8).
func (g *Group) Commit(c *event.Commit) {
	if len(g.Image.Members) == 0 {
		g.CommitWithoutMembers(g.Image, c)
		return
	}
	c.Expand()
	guard := image.Guard{Generation: c.Generation, MemberID: c.MemberID}
	code := g.Image.GuardConsumer(&guard, c.Topics)
	if code != image.UnknownMemberID && c.Version < 9 && !g.Image.Consumer(c.MemberID).Classic() {
		code = image.UnsupportedVersion
	}
	if code != image.None {
		g.Reply(c.Req, kind.CommitResult(code))
		return
	}
	g.CommitOffsets(g.Name, c, guard)
}

// TxnCommit takes a TxnOffsetCommit (key 28).
func (g *Group) TxnCommit(c *event.TxnCommit) {
	if len(g.Image.Members) == 0 || c.Anonymous() {
		g.StageWithoutMembers(g.Image, c)
		return
	}
	guard := image.Guard{Generation: c.Generation, MemberID: c.MemberID}
	if code := g.Image.GuardConsumer(&guard, c.Topics); code != image.None {
		g.Reply(c.Req, kind.CommitResult(code))
		return
	}
	g.StageOffsets(c, guard)
}

// Fetched adds nothing: the image has all there is to say of the offsets.
func (*Group) Fetched([]event.FetchedTopic, bool) {}
