package consumer

import "github.com/coordinatord/coordinatord/group/event"

// Commit handles an OffsetCommit (key 8).
func (g *Group) Commit(c *event.Commit) {
	g.CommitByEpoch(c, c.Version < 9 && g.Image.Consumer(c.MemberID) != nil && g.Image.Consumer(c.MemberID).Classic())
}

// TxnCommit handles a TxnOffsetCommit (key 28).
func (g *Group) TxnCommit(c *event.TxnCommit) { g.StageByEpoch(c) }
