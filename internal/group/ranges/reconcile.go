package ranges

import (
	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// reconcile compares the image with the target. It marks the members that must release, receive or get back a range, and collects the
// changes that need no SyncGroup (dueChanges).
func (g *Group) reconcile() {
	im := g.Image
	if g.verdictMayHaveCome() {
		g.withheldAt = 0
		g.version++
	}
	if g.reconciled == g.version {
		return
	}
	g.reconciled = g.version
	g.dueChanges = g.dueChanges[:0]
	g.revokedFrom = g.revokedFrom[:0]
	g.canOpen = false
	g.lowering = nil
	for _, mb := range g.Members {
		mb.MustRevoke = false
		mb.CanAcquire, mb.ExpectsLane = false, false
		mb.HasReturning = false
		mb.Holds = false
		mb.Owes = false
		if mb.Arriving {
			g.lanes.NoteJoinResponse(mb.shared())
		}
	}
	if g.lanes != nil {
		g.lanes.BeginReconcile()
	}
	hasWorkers := g.hasRangeMember()
	for i, key := range g.target.Parts {
		switch pi, pieces := g.partitionOf(key), g.target.Pieces[i]; {
		case pi == nil && layout.HasTarget(pieces):
			g.resolveStart(key)
		case pi == nil:
		case g.lanes.Splits(key, pi):
			g.reconcileLanes(key, pi, pieces, hasWorkers)
		case g.awaitsStart(key, pi):
			g.resolveStart(key)
			if g.wholeFor(pieces) != nil {
				g.reconcilePartition(key, pi, pieces)
			}
		default:
			g.reconcilePartition(key, pi, pieces)
		}
	}
	if g.lanes != nil {
		g.lanes.FinishReconcile(g.promptUntil)
	}
	for _, pi := range im.Ranges.Partitions {
		for i := range pi.Drains {
			d := &pi.Drains[i]
			if mb := g.workers[d.Worker]; mb != nil {
				mb.HasReturning = mb.HasReturning || d.Returning
				mb.Owes = mb.Owes || mb.Plain
			}
		}
		g.reconcileLog(layout.KeyOf(pi), pi)
		if g.deleted(pi) {
			g.freeDeleted(pi)
		}
	}
	g.reconcileParks()
	g.forgetHandovers()
	g.scheduleCarves()
	g.findLateDrains()
}

// revokeByForce makes the next record revoke a range by force; its owner is told afterwards.
func (g *Group) revokeByForce(ch image.RangeChange) {
	g.dueChanges = append(g.dueChanges, ch)
	if mb := g.workers[ch.Worker]; mb != nil {
		g.revokedFrom = append(g.revokedFrom, mb.ID)
	}
}

// reconcilePartition reconciles one partition that has a frontier.
func (g *Group) reconcilePartition(key layout.Key, pi *image.PartitionImage, pieces []assignment.Piece) {
	whole := g.wholeFor(pieces)
	free, gives := true, false
	layout.Overlay(pi, pieces, func(r keyrange.Range, owner keyrange.Owner, target keyrange.Worker) {
		if owner.Free() {
			if g.awaitsTransaction(key, r) {
				free = false
				if len(g.decidedParts(key, r, target)) > 0 {
					g.workers[target].CanAcquire = true
				}
			} else if mb := g.workers[target]; mb != nil && whole == nil {
				mb.CanAcquire = true
			}
			return
		}
		free = false
		mb := g.workers[owner.Worker]
		if mb == nil {
			return
		}
		mb.Holds = true
		if owner.Worker == target {
			if g.mayKeep(mb, owner.Lease) {
				g.cancelDrains(key, pi, r)
			}
			return
		}
		if g.eachToRevoke(key, pi, r, owner.Worker, func(keyrange.Range) {}) {
			mb.MustRevoke, gives = true, true
		}
	})
	g.advanceHandover(key, pi, whole, free, gives)
}

// wholeFor returns the plain member that is to have a whole partition; nil if range members are to have it.
func (g *Group) wholeFor(pieces []assignment.Piece) *member {
	if len(pieces) != 1 {
		return nil
	}
	if mb := g.workers[pieces[0].Worker]; mb != nil && mb.Plain {
		return mb
	}
	return nil
}

// eachToRevoke calls f for the parts of r that their owner must release and has not been told to yet, and reports whether there are any.
// Both the current and the adopted target must give such a part to another worker.
func (g *Group) eachToRevoke(key layout.Key, pi *image.PartitionImage, r keyrange.Range, holder keyrange.Worker, f func(keyrange.Range)) bool {
	found := false
	g.undrained(key, pi, r, func(sub keyrange.Range) {
		if g.adopted == g.target {
			f(sub)
			found = true
			return
		}
		if _, ok := g.adopted.Index[key]; !ok {
			return
		}
		layout.EachTarget(g.adopted.Of(key), sub, func(part keyrange.Range, target keyrange.Worker) {
			if target != holder {
				f(part)
				found = true
			}
		})
	})
	return found
}

// cancelDrains queues the changes that return the draining parts of r to their owner.
func (g *Group) cancelDrains(key layout.Key, pi *image.PartitionImage, r keyrange.Range) {
	for i := firstDrain(pi, r.Lo); i < len(pi.Drains) && pi.Drains[i].Range.Lo <= r.Hi; i++ {
		if d := &pi.Drains[i]; !d.Returning {
			g.dueChanges = append(g.dueChanges, layout.ChangeOf(image.ChangeReturn, key, d.Range.Overlap(r), d.Worker, d.Lease))
		}
	}
}
