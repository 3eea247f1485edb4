package lanes

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A delivery gives the lane of a parked slot an owner for a while, under a hold. It moves no offset itself, so if the hold fails, more
// records are delivered and none is dropped.

// planDeliveries gives each slot that is being delivered to a consumer that is to have another lane of its partition.
func (pl *Planner) planDeliveries(p *layout.Plan) {
	for _, pi := range pl.group.Image.Ranges.Partitions {
		for _, k := range pi.Parks {
			key := layout.KeyOf(pi)
			if k.DeliverUntil <= pl.leader.Wall || pl.copartitions[key] == nil || pl.isProbing() {
				continue
			}
			pieces := slices.Clone(p.Pieces[p.Index[key]]) // joined partitions share theirs
			if i := slices.Index(pieces, assignment.Piece{Range: k.Range()}); i >= 0 {
				pieces[i].Worker = pl.recipientOf(k, pieces, pi.SoleOwner(k.Range()).Worker)
			}
			p.Pieces[p.Index[key]] = pieces
			pl.replanBy(pl.leader.Now + time.Duration(k.DeliverUntil-pl.leader.Wall)*time.Millisecond)
		}
	}
}

// isRetrying reports whether lanes have to stay where they are. A rebalance would void the attempt, and cost its consumer another failure.
func (g *common) isRetrying() bool {
	p := g.lanes.Probes[g.group.Name]
	return p != nil && p.Retrier.Delivers()
}

// recipientOf returns who is to have a slot that is being delivered. owner has it now, and may be 0.
func (pl *Planner) recipientOf(k image.Park, pieces []assignment.Piece, owner keyrange.Worker) keyrange.Worker {
	if k.Attempts.Stage == lane.Released && pl.recipient(pieces, owner) != owner { // the record would take down one member after another
		return 0
	}
	if p := pl.lanes.Probes[pl.group.Name]; p != nil && owner == 0 {
		if mb := pl.host.Member(p.Retrier.Witness()); mb != nil && mb.Plain {
			owner = mb.Workers[0].Number
		}
	}
	return pl.recipient(pieces, owner)
}

// recipient returns a plain owner of some pieces, if possible the preferred one; 0 if they have none.
func (pl *Planner) recipient(pieces []assignment.Piece, preferred keyrange.Worker) (found keyrange.Worker) {
	for _, p := range pieces {
		if mb := pl.host.Owner(p.Worker); mb != nil && mb.Plain && (found == 0 || p.Worker == preferred) {
			found = p.Worker
		}
	}
	return found
}

// deliveryHolds returns the holds of a partition. One outlasts its delivery until the lane is released, and no grant can be in flight.
func (pl *Planner) deliveryHolds(key layout.Key, scope []lane.Client) (holds []lane.Hold) {
	pi := pl.partitionOf(key)
	for _, k := range pi.ParksIn(keyrange.Whole()) {
		if k.DeliverUntil > 0 && (pl.leader.Wall < k.DeliverUntil+holdRenewal.Milliseconds() || !pi.FreeIn(k.Range())) {
			holds = append(holds, lane.Hold{
				Group: pl.group.Name, Partition: key.Partition, Ranges: []keyrange.Range{k.Range()},
				Offset: k.DeliverBelow, Until: renewedUntil(pl.leader.Wall), Clients: scope,
			})
		}
	}
	return holds
}

// lacksHold reports whether r is a parked slot, and some daemon might serve a member more of it than is to be delivered.
func (pl *Planner) lacksHold(mb *Member, pi *image.PartitionImage, r keyrange.Range) bool {
	if !pi.IsParked(r) {
		return false
	}
	t := pl.lanes.Tables.Of(pi.Topic)
	return slices.ContainsFunc([]*lane.Table{t.Table(), t.AppliedByAll}, func(table *lane.Table) bool {
		offset, held := table.HeldAt(lane.Client(mb.Client), lane.Lane{Partition: pi.Partition, Range: r}, pl.leader.Wall+holdRenewal.Milliseconds())
		return !held || offset > pi.ParksIn(r)[0].DeliverBelow
	})
}
