package consumer

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
)

// Commits are checked against the image, not the working copy: clients know committed state only. They renew no session.

// Commit handles an OffsetCommit (key 8).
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
	g.keepHeldIDs(c.MemberID, c.Topics)
	g.CommitOffsets(g.Name, c, guard)
}

// TxnCommit handles a TxnOffsetCommit (key 28).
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
	g.keepHeldIDs(c.MemberID, c.Topics)
	g.StageOffsets(c, guard)
}

// keepHeldIDs sets the topic ids of a commit to the ids in the member's assignment. A member that still holds a deleted topic commits by
// name, and the next owner would otherwise skip that many records of the recreated topic.
func (g *Group) keepHeldIDs(memberID string, topics []image.OffsetTopic) {
	m := g.Image.Consumer(memberID)
	for i := range topics {
		t := &topics[i]
		for _, held := range [...]image.Grants{m.Assigned, m.Revoking} {
			at, ok := slices.BinarySearchFunc(held, t.Name, func(p image.Grant, name string) int { return strings.Compare(p.Topic, name) })
			if ok && held[at].ID != (image.TopicID{}) {
				t.ID = held[at].ID
			}
		}
	}
}

// Fetched adds nothing to the offsets of the image.
func (*Group) Fetched([]event.FetchedTopic, bool) {}
