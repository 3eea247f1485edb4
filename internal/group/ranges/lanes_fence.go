package ranges

import (
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
)

// This file connects a group to the fence of package mark: it shows the fence who holds which lane, and asks it about commits.
// lanes/skip.go has the consequences of an offset above a mark.

// followMarks shows the fence the owners in the image. inherits says that a former leader has granted their lanes.
func (g *Group) followMarks(inherits bool) {
	if g.Leader.Config.Lanes.Fenced {
		g.LaneState.Marks.Follow(g.Name, g.eachGrant, inherits, g.Leader.Now)
	}
}

func (g *Group) eachGrant(yield func(mark.Grant) bool) {
	for _, pi := range g.Image.SplitPartitions() {
		for r := range pi.Cut() {
			grant, owner := mark.Grant{Place: g.PlaceOf(pi, r)}, pi.SoleOwner(r)
			if mb := g.workers[owner.Worker]; mb != nil && mb.Plain {
				grant.Member, grant.Client = mb.ID, g.LaneState.Client(mb.Client)
				grant.Lease, grant.Unset = owner.Lease, g.Image.Uncommitted(pi) || pi.LaneCommit(r).Offset < 0
			}
			if !yield(grant) {
				return
			}
		}
	}
}

// voidMarks follows a truncation of a partition's log.
func (g *Group) voidMarks(pi *image.PartitionImage) {
	for r := range pi.Cut() {
		g.LaneState.Marks.Truncated(g.Name, g.PlaceOf(pi, r))
	}
}

// MarkExceeded makes the group act on a breach or a lost mark. It may be called in the middle of a commit, so the timer takes the next step.
func (g *Group) MarkExceeded() {
	if g.active && g.lanes != nil {
		g.lanes.TakeBreach()
		g.version++
		g.Leader.Timers.Arm(&g.timer, g.Leader.Now)
	}
}

// passesMark reports whether the entry of a lane that the member holds would pass records that it was not served.
func (pc *plainCommit) passesMark(e *plainEntry) bool {
	g := pc.g
	if !g.Leader.Config.Lanes.Fenced || e.Offset < 0 { // a negative offset is stored as the lane's own, or as the log start
		return false
	}
	via := mark.ByCommit
	if pc.unnamed {
		via = mark.ByAnonymous
	}
	admitted, changed := g.LaneState.Marks.Commit(g.Name, g.PlaceOf(e.pi, e.slots), e.low, e.Offset, via)
	if changed {
		g.MarkExceeded()
	}
	return !admitted
}

// stopAtMark decides an entry for which passesMark holds. After a lost mark the member may have processed those records, and must not be
// told that they are committed. It gets the error with which Kafka fails a commit in a rebalance. In the consumer protocol that would be
// STALE_MEMBER_EPOCH, but Java repeats such a commit until its rebalance timeout before it gives the lane up.
func (pc *plainCommit) stopAtMark(e *plainEntry, p *image.RangePartition) image.Code {
	switch g := pc.g; {
	case pc.inTxn || !g.LaneState.Marks.Of(g.Name, g.PlaceOf(e.pi, e.slots)).IsLost():
		return pc.dropPassing(e, p)
	case pc.mb.Profile != nil:
		return image.UnknownMemberID
	}
	return image.RebalanceInProgress
}
