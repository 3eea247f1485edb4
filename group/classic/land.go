package classic

import (
	"slices"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
)

// flightKind says what a GroupMeta in flight is for.
type flightKind uint8

const (
	flightNone       flightKind = iota
	flightCreate                // the group is stored for the first time
	flightGeneration            // a generation begins
	flightEmptied               // a generation begins without members
	flightAssignment            // the leader's assignment
	flightReplace               // a static member is replaced in Stable
)

// propose asks for a GroupMeta; was belongs to flightReplace. If the group changes its kind meanwhile, Retire has answered all who
// waited for the record.
func (g *Group) propose(what flightKind, r *image.GroupMeta, was *replacement) {
	g.flight = what
	g.ProposeAlone(r, &kind.Waiter{
		Landed: func(o image.Outcome) {
			switch g.flight = flightNone; {
			case g.Kind != g:
			case o.Stale:
				g.stale(what, was)
			default:
				g.landed(what, was)
			}
		},
		Failed: func(code image.Code) {
			if g.flight = flightNone; g.Kind == g {
				g.failed(what, was, code)
			}
		},
	})
}

// landed goes on from a record that took effect.
func (g *Group) landed(what flightKind, was *replacement) {
	switch what {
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

// stale goes on from a record that found the image moved on: an earlier record, reported as failed, was committed after all.
func (g *Group) stale(what flightKind, was *replacement) {
	switch what {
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

// failed goes on from a record that was not committed in time, as Kafka does when it cannot append to its log.
func (g *Group) failed(what flightKind, was *replacement, code image.Code) {
	switch what {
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
		g.sayFarewell(code)
		g.Timers.Arm(&g.joinEnd, g.Now+kind.RetryDelay)
	case flightAssignment:
		g.assignmentFailed(code)
	case flightReplace:
		g.replaceFailed(was, code)
	case flightNone:
	}
}

// created goes on from the image of a new group, whichever record made it.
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
