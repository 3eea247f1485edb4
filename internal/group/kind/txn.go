package kind

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// StageWithoutMembers handles a TxnOffsetCommit to a group that is Empty, or missing (im is nil).
func (r *LeaderState) StageWithoutMembers(im *image.Group, c *event.TxnCommit) {
	switch {
	case c.Generation < 0:
		r.StageOffsets(c, image.Precondition{Generation: c.Generation, Simple: true})
	case im != nil:
		r.Reply(c.Req, CommitResult(image.UnknownMemberID))
	case c.Version >= 6:
		r.Reply(c.Req, CommitResult(image.GroupIDNotFound))
	default:
		r.Reply(c.Req, CommitResult(image.IllegalGeneration))
	}
}

// StageOffsets proposes the plain offsets of a TxnOffsetCommit whose sender may commit. They stay pending (staged) until the
// transaction ends.
func (r *LeaderState) StageOffsets(c *event.TxnCommit, precondition image.Precondition) {
	c.Expand()
	topics, codes := c.Topics, []image.Code(nil)
	if c.Ranges != nil || r.anyTooLarge(topics) {
		if topics, codes = r.withoutRefused(&c.Commit); len(topics) == 0 {
			r.Reply(c.Req, &event.CommitResult{Partitions: codes})
			return
		}
	}
	if precondition.Simple && r.passesPark(r.Durable.Group(c.Group), topics) {
		r.Reply(c.Req, CommitResult(image.UnknownMemberID))
		return
	}
	commit := image.RangeCommit{Group: c.Group, Precondition: precondition, CommitTime: r.Wall, MaxSteps: max(1, r.Config.MaxSteps)}
	for _, t := range topics {
		partitions := make([]image.RangePartition, len(t.Partitions))
		for i, p := range t.Partitions {
			partitions[i] = image.RangePartition{
				Partition: p.Partition, Metadata: p.Metadata, End: max(p.Offset, 0), // a classic commit is not checked against the log end offset
				Position: keyrange.Position{Offset: p.Offset, LeaderEpoch: p.LeaderEpoch},
			}
		}
		commit.Topics = append(commit.Topics, image.RangeTopic{Name: t.Name, ID: t.ID, Partitions: partitions})
	}
	r.Stage(c, &commit, codes)
}

// Stage proposes a commit as part of a transaction, and delays the request. For codes see [LeaderState.AwaitCommit].
func (r *LeaderState) Stage(c *event.TxnCommit, commit *image.RangeCommit, codes []image.Code) {
	r.AwaitCommit(r.Propose(&image.TxnStage{Txn: c.Txn, Commit: *commit}, nil), commit.Group, &c.Commit, codes)
}
