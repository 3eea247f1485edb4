package streams

import "github.com/coordinatord/coordinatord/group/event"

// Commit handles an OffsetCommit (key 8).
func (g *Group) Commit(c *event.Commit) { g.CommitByEpoch(c, false) }

// TxnCommit handles a TxnOffsetCommit (key 28).
func (g *Group) TxnCommit(c *event.TxnCommit) { g.StageByEpoch(c) }
