package ranges

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// TxnCommit takes a TxnOffsetCommit (key 28). One refused range refuses all: the transaction holds the output of that range, too.
func (g *Group) TxnCommit(c *event.TxnCommit) {
	anonymous := c.Anonymous()
	if g.lanes != nil && anonymous {
		if holder := g.holderOf(&c.Commit); holder != nil {
			c.MemberID, c.Generation = holder.ID, holder.generation
		}
	}
	mb, code := g.committer(&c.Commit)
	if code != image.None {
		g.Leader.Reply(c.Req, kind.CommitResult(code))
		return
	}
	pc := g.readPlainCommit(mb, &c.Commit)
	if pc != nil {
		pc.inTxn, pc.unnamed = true, anonymous
		pc.fenced = !anonymous && mb.Profile == nil && c.Generation == mb.generation
	}
	r, codes, _ := g.rangeCommit(mb, &c.Commit, pc)
	for _, code := range codes {
		if code != image.None {
			g.Leader.Reply(c.Req, kind.CommitResult(code.InTransaction()))
			return
		}
	}
	if pc != nil && len(pc.entries) > 0 {
		pc.remember(nil)()
	}
	if pc != nil && g.lanes != nil {
		mb.CommittedAt = g.Leader.Now
		if g.lanes.NoteTransaction() {
			g.version++
			defer g.Proceed() // which stores that with the split partitions
		}
	}
	g.Leader.Stage(c, r, nil)
	if pc != nil && pc.beginsReplay {
		g.Proceed()
	}
}

// awaitsTransaction reports whether a free range has to wait for the end of a transaction, and notes that the group waits.
func (g *Group) awaitsTransaction(key layout.Key, r keyrange.Range) bool {
	if g.Image.Staged == nil || !g.Image.Undecided(key.Topic, key.Partition, r) {
		return false
	}
	g.withheldAt = g.Leader.Durable.StagedChanges()
	return true
}

// maxDecidedParts bounds the pieces into which staged ranges may cut one grant.
const maxDecidedParts = 16

// decidedParts returns the parts of a free range that a worker may get while the range awaits a transaction's outcome. A plain member takes no parts.
func (g *Group) decidedParts(key layout.Key, r keyrange.Range, target keyrange.Worker) []keyrange.Range {
	if mb := g.workers[target]; mb == nil || mb.Plain {
		return nil
	}
	if parts := g.Image.Decided(key.Topic, key.Partition, r); len(parts) <= maxDecidedParts {
		return parts
	}
	return nil
}

// eachStaged calls f for the positions that verdicts may yet bring into the frontier of a partition.
func (g *Group) eachStaged(key layout.Key, f func(keyrange.Range, keyrange.Position)) {
	for p := range g.Image.UndecidedOf(key.Topic, key.Partition) {
		if len(p.Ranges) == 0 {
			f(keyrange.Whole(), keyrange.Position{Offset: p.Offset, LeaderEpoch: p.LeaderEpoch})
		}
		for _, s := range p.Ranges {
			f(s.Range, s.Position)
		}
	}
}

// verdictMayHaveCome reports whether a withheld range is worth another look.
func (g *Group) verdictMayHaveCome() bool {
	return g.withheldAt != 0 && g.withheldAt != g.Leader.Durable.StagedChanges()
}

// holderOf returns the plain member that holds the first partition of a transactional commit without a member id, or nil. Kafka accepts
// such a commit unfenced, and some clients send no other.
func (g *Group) holderOf(c *event.Commit) *member {
	if len(c.Topics) == 0 || len(c.Topics[0].Partitions) == 0 {
		return nil
	}
	r := keyrange.Whole()
	if len(c.Ranges) > 0 && c.Ranges[0].Lane {
		r = c.Ranges[0].Entries[0].Range
	}
	if pi := g.partitionOf(g.commitKey(&c.Topics[0], c.Topics[0].Partitions[0].Partition)); pi != nil {
		if mb := g.workers[pi.SoleOwner(r).Worker]; mb != nil && mb.Plain {
			return mb
		}
	}
	return nil
}
