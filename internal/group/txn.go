package group

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// txnCommit handles a TxnOffsetCommit (key 28).
func (m *Machine) txnCommit(c *event.TxnCommit) {
	switch g := m.enter(c.Group); {
	case c.Group == "":
		m.leader.Reply(c.Req, kind.CommitResult(image.InvalidGroupID))
	case c.Txn.TransactionalID == "":
		m.leader.Reply(c.Req, kind.CommitResult(image.InvalidRequest))
	case g != nil:
		g.MeterCommit(&c.Commit)
		g.Kind.TxnCommit(c)
	default:
		m.leader.StageWithoutMembers(m.image.Group(c.Group), c)
	}
}

// txnsEnded proposes verdicts. Offsets that are dropped for an unknown outcome are reported, since their records may be repeated.
func (m *Machine) txnsEnded(decisions []image.Decision) {
	if len(decisions) == 0 {
		return
	}
	var dropped []event.Notice
	for _, d := range decisions {
		if d.Verdict == image.TxnUnknown {
			dropped = m.appendDropped(dropped, d.Txn)
		}
	}
	m.leader.Propose(&image.TxnEnd{Decisions: decisions}, &kind.Waiter{Committed: func(image.Outcome) {
		for _, n := range dropped {
			m.leader.Notice(n)
		}
	}})
}

func (m *Machine) appendDropped(notices []event.Notice, t image.Txn) []event.Notice {
	for _, im := range m.image.Staging() {
		for i := range im.Staged {
			if s := &im.Staged[i]; s.Txn == t {
				notices = append(notices, event.Notice{
					Kind: event.StagedDropped, Group: im.Name, Count: len(s.Partitions), Value: t.TransactionalID,
					Reason: "cannot determine the outcome of a transaction of " + t.TransactionalID + "; its records may be processed again",
				})
			}
		}
	}
	return notices
}

// hideUnstable answers UNSTABLE_OFFSET_COMMIT for the partitions that have staged offsets (KIP-447).
func hideUnstable(im *image.Group, topics []event.FetchedTopic) {
	unstable := im.Unstable()
	for _, t := range topics {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; unstable(t.Topic, p.Partition) {
				*p = event.FetchedPartition{Partition: p.Partition, Offset: -1, LeaderEpoch: -1, Code: image.UnstableOffsetCommit}
			}
		}
	}
}

// plantStagedLost is a planted fault: a new leader drops all staged offsets.
func (m *Machine) plantStagedLost() {
	var decisions []image.Decision
	for _, t := range m.image.Transactions() {
		decisions = append(decisions, image.Decision{Txn: t})
	}
	m.txnsEnded(decisions)
}
