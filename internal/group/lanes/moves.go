package lanes

import (
	"slices"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Splits reports whether a partition is split, or is to be. Plain members then release and receive it lane by lane. pl may be nil.
func (pl *Planner) Splits(key layout.Key, pi *image.PartitionImage) bool {
	if pl == nil {
		return false
	}
	return pi.Lanes != nil || pl.copartitions[key] != nil && len(pl.host.Target().Of(key)) > 1 || pl.challenges.running[key] != nil
}

// OpensUncommitted reports whether only plain members read a partition, who need no start offset from the coordinator. pl may be nil.
func (pl *Planner) OpensUncommitted(key layout.Key) bool {
	return pl != nil && pl.copartitions[key] != nil && !pl.copartitions[key].topicSet.hasWorkers
}

// Moves receives the steps that lead from the image of a laned partition to its target.
type Moves struct {
	Holds   func(mb *Member)
	Revoke  func(mb *Member, w keyrange.Worker, r keyrange.Range, until int64)
	Grant   func(mb *Member, w keyrange.Worker, r keyrange.Range)
	Awaits  func(mb *Member) // a lane of the member is not free yet
	Refresh func(mb *Member) // the member has to read Metadata first
	// Workers is called last, for the steps of workers. ready says that the successors of a revoked range could be granted.
	Workers func(ready bool)
}

// EachMove visits the steps that are possible now, and reports whether the partition has reached its target.
func (pl *Planner) EachMove(key layout.Key, pi *image.PartitionImage, pieces []assignment.Piece, m *Moves) (settled bool) {
	if pl.eachChallengeMove(key, pi, pieces, m) {
		return false
	}
	t, withdrawn := pl.lanes.Tables.Of(key.Topic), pl.merger.withdrawn(key)
	grantable := !withdrawn && pl.host.LogVerified(key, pi)
	ready := grantable // no lane is revoked before its successors can be granted
	grantable = grantable && !pl.watcher.awaitsClaims(key, pi)
	settled = len(pi.Drains) == 0
	if cp := pl.copartitions[key]; cp.awaitsHolder() {
		ready, settled = false, false
		for _, mb := range cp.topicSet.admitted {
			m.Awaits(mb)
		}
	}
	numbering := t.Numbering(pl.group.Name)
	for _, p := range pieces {
		mb := pl.host.Owner(p.Worker)
		if mb == nil || !mb.Plain {
			continue
		}
		held := pi.LaneAt(p.Range.Lo) == p.Range && pi.SoleOwner(p.Range).Worker == p.Worker
		settled = settled && held
		if number, _ := numbering.Known(lane.Lane{Partition: key.Partition, Range: p.Range}); held && (mb.Profile != nil || number < mb.sees[key.ID]) {
			continue // most lanes, for which the search of the scope would be most of the cost
		}
		switch number, spread := pl.spreadNumber(t, mb, key, p.Range); {
		case !spread || mb.staleUntil(t, number) > 0:
			ready = ready && held
		case mb.Cooperative && !held && pi.SoleOwner(p.Range).Worker == p.Worker: // it reads Metadata when it rejoins for the revocation
			m.Awaits(mb)
		case mb.Profile == nil && number >= mb.sees[key.ID]:
			m.Refresh(mb)
		case held, pl.lacksHold(mb, pi, p.Range), pl.keepsPosition(mb, pi, p.Range), pl.mayReadWhole(mb, key):
		case grantable && pi.FreeIn(p.Range) && !pl.host.AwaitsTransaction(key, p.Range):
			m.Grant(mb, p.Worker, p.Range)
		default:
			m.Awaits(mb)
		}
	}
	for r := range pi.Cut() {
		w := pi.SoleOwner(r).Worker
		mb := pl.host.Owner(w)
		if mb == nil || !mb.Plain {
			continue
		}
		m.Holds(mb)
		moves := ready && !hasPiece(pieces, r, w) && !hasPiece(pl.host.Adopted().Of(key), r, w)
		if d := pi.DrainAt(r.Lo); (d == nil || d.Returning) && (withdrawn && pi.Lanes != nil || moves || pl.lostMark(mb, pi, r)) {
			m.Revoke(mb, w, r, -1)
			if plant.ChildBeforeParent && !slices.ContainsFunc(pieces, func(p assignment.Piece) bool { return p.Range.Covers(r) }) {
				pl.host.RevokeByForce(layout.ChangeOf(image.ChangeFree, key, r, w, 0))
			}
		}
	}
	m.Workers(ready)
	return settled
}

func hasPiece(pieces []assignment.Piece, r keyrange.Range, w keyrange.Worker) bool {
	return slices.Contains(pieces, assignment.Piece{Range: r, Worker: w})
}

// spreadNumber returns the number of a lane, and whether every daemon shows it to the member; that of a new lane also to its producers.
func (pl *Planner) spreadNumber(t *kind.TopicLanes, mb *Member, key layout.Key, r keyrange.Range) (int32, bool) {
	l := lane.Lane{Partition: key.Partition, Range: r}
	n, ok := t.Numbering(pl.group.Name).Known(l)
	spread, known := t.AppliedByAll.Lane(n)
	if !ok || !known || spread != l || t.AppliedByAll.CountOf(lane.Client(mb.Client)) <= n {
		return n, false
	}
	inCut := pl.isInCut(partitionRange{key, r})
	return n, !t.AwaitsSilentDaemon(n, inCut) && (inCut || pl.showsProducers(mb, key.Topic, n))
}

// ReconcilePartition is [Planner.EachMove] within a reconciliation. It also queues the changes that need no member.
func (pl *Planner) ReconcilePartition(key layout.Key, pi *image.PartitionImage, pieces []assignment.Piece, m *Moves) {
	settled := pl.EachMove(key, pi, pieces, m)
	pl.settled = pl.settled && settled
	pl.markTransactional(key, pi)
	if pi.Lanes != nil && pl.copartitions[key] == nil && layout.HasTarget(pieces) && !pl.group.Image.Ranges.PlainHolds(pi) { // only workers are left
		pl.host.QueueChange(layout.ChangeOf(image.ChangeMerge, key, keyrange.Whole(), 0, 0))
	}
}
