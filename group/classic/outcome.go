package classic

import (
	"slices"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
)

// flightKind is the purpose of the GroupMeta in flight.
type flightKind uint8

const (
	flightNone       flightKind = iota
	flightCreate                // the group is stored for the first time
	flightGeneration            // a generation begins
	flightEmptied               // a generation begins without members
	flightAssignment            // the leader's assignment
	flightReplace               // a static member is replaced in Stable
)

// propose proposes a GroupMeta to Raft; was belongs to flightReplace. If the group changes its kind meanwhile, Retire has answered all
// requests that waited for the record.
func (g *Group) propose(purpose flightKind, r *image.GroupMeta, was *replacement) {
	g.flight = purpose
	g.ProposeAlone(r, &kind.Waiter{
		Landed: func(o image.Outcome) {
			switch g.flight = flightNone; {
			case g.Kind != g:
			case o.Stale:
				g.stale(purpose, was)
			default:
				g.committed(purpose, was)
			}
		},
		Failed: func(code image.Code) {
			if g.flight = flightNone; g.Kind == g {
				g.failed(purpose, was, code)
			}
		},
	})
}

// committed continues after a record is committed and applied.
func (g *Group) committed(purpose flightKind, was *replacement) {
	switch purpose {
	case flightCreate:
		g.Notice(event.Notice{Kind: event.GroupCreated, Group: g.Name})
		g.created()
	case flightGeneration:
		g.generationBegun()
	case flightEmptied:
		g.emptied()
	case flightAssignment:
		g.assignmentStored()
	case flightReplace:
		g.replaced(was)
	case flightNone:
	}
}

// stale continues after a record that found the image changed: an earlier record, reported as failed, was committed after all.
func (g *Group) stale(purpose flightKind, was *replacement) {
	switch purpose {
	case flightCreate:
		g.created()
	case flightGeneration, flightEmptied:
		g.complete()
	case flightAssignment:
		g.assignmentFailed(image.RebalanceInProgress)
	case flightReplace:
		g.replaceFailed(was, image.CoordinatorNotAvailable)
	case flightNone:
	}
}

// failed continues after a record was not committed in time, as Kafka does when it cannot append to its log.
func (g *Group) failed(purpose flightKind, was *replacement, code image.Code) {
	switch purpose {
	case flightCreate:
		if g.Image == nil {
			g.creationFailed(code)
		} else {
			g.created()
		}
	case flightGeneration:
		g.generationFailed(code)
	case flightEmptied:
		g.initial = false
		g.answerParkedLeaves(code)
		g.Timers.Arm(&g.joinEnd, g.Now+kind.RetryDelay)
	case flightAssignment:
		g.assignmentFailed(code)
	case flightReplace:
		g.replaceFailed(was, code)
	case flightNone:
	}
}

// created loads a new group from its image, whichever record created it.
func (g *Group) created() {
	g.load()
	g.Begin(nil)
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
