package classic

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// proposalKind is the purpose of the GroupMeta in flight.
type proposalKind uint8

const (
	proposalNone       proposalKind = iota
	proposalCreate                  // the group is stored for the first time
	proposalGeneration              // a generation begins
	proposalEmptied                 // a generation begins without members
	proposalAssignment              // the leader's assignment
	proposalReplace                 // a member is replaced in Stable
)

// propose proposes a GroupMeta to Raft; was belongs to proposalReplace. If the group changes its kind meanwhile, Deactivate has answered all
// requests that waited for the record.
func (g *Group) propose(purpose proposalKind, r *image.GroupMeta, was *replacement) {
	g.proposed = purpose
	g.ProposeAlone(r, &kind.Waiter{
		Committed: func(o image.Outcome) {
			g.proposed = proposalNone
			switch {
			case g.Kind != g:
			case o.Stale:
				g.stale(purpose, was)
			default:
				g.committed(purpose, was)
				g.followHoldings()
			}
		},
		Failed: func(code image.Code) {
			g.proposed = proposalNone
			if g.Kind == g {
				g.failed(purpose, was, code)
			}
		},
	})
}

// committed continues after a record is committed and applied.
func (g *Group) committed(purpose proposalKind, was *replacement) {
	switch purpose {
	case proposalCreate:
		g.Leader.Notice(event.Notice{Kind: event.GroupCreated, Group: g.Name})
		g.created()
	case proposalGeneration:
		g.generationBegun()
	case proposalEmptied:
		g.emptied()
	case proposalAssignment:
		g.assignmentStored()
	case proposalReplace:
		g.replaced(was)
	case proposalNone:
	}
}

// stale continues after a record that found the image changed: an earlier record, reported as failed, was committed after all.
func (g *Group) stale(purpose proposalKind, was *replacement) {
	switch purpose {
	case proposalCreate:
		g.created()
	case proposalGeneration, proposalEmptied:
		g.complete()
	case proposalAssignment:
		g.assignmentFailed(image.RebalanceInProgress)
	case proposalReplace:
		g.replaceFailed(was, image.CoordinatorNotAvailable)
	case proposalNone:
	}
}

// failed continues after a record was not committed in time, as Kafka does when it cannot append to its log.
func (g *Group) failed(purpose proposalKind, was *replacement, code image.Code) {
	switch purpose {
	case proposalCreate:
		if g.Image == nil {
			g.creationFailed(code)
		} else {
			g.created()
		}
	case proposalGeneration:
		g.generationFailed(code)
	case proposalEmptied:
		g.initial = false
		g.answerDelayedLeaves(code)
		g.Leader.Timers.Arm(&g.joinEnd, g.Leader.Now+kind.RetryDelay)
	case proposalAssignment:
		g.assignmentFailed(code)
	case proposalReplace:
		g.replaceFailed(was, code)
	case proposalNone:
	}
}

// created loads a new group from its image, whichever record created it.
func (g *Group) created() {
	g.load()
	g.Activate(nil)
}

// creationFailed answers the joins that waited for a group that could not be stored.
func (g *Group) creationFailed(code image.Code) {
	g.Queue = slices.DeleteFunc(g.Queue, func(q kind.Queued) bool {
		if q.Join {
			q.Refuse(code)
		}
		return q.Join
	})
}
