package consumer

import "github.com/coordinatord/coordinatord/internal/group/event"

// Commit handles an OffsetCommit (key 8).
func (g *Group) Commit(c *event.Commit) {
	classic := false
	if c.Version < 9 { // newer versions need no lookup
		m := g.Image.Consumer(c.MemberID)
		classic = m != nil && m.Classic()
	}
	g.CommitByEpoch(c, classic)
}

// TxnCommit handles a TxnOffsetCommit (key 28).
func (g *Group) TxnCommit(c *event.TxnCommit) { g.StageByEpoch(c) }
