package ranges

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A delivery gives the lane of a parked slot an owner for a while, under a hold. It moves no offset itself, so if the hold fails, more
// records are delivered and none is dropped.

// maxDelivery bounds a delivery whose operator is gone.
const maxDelivery = time.Hour

// checkDelivery returns the refusal of a delivery that cannot work, or the zero result.
func checkDelivery(g *kind.Group, pi *image.PartitionImage, park image.Park) event.ChangeParkResult {
	hold := lane.Hold{Group: g.Name, Partition: pi.Partition, Ranges: []keyrange.Range{park.Range()}}
	for i := range g.Image.Members {
		hold.Clients = append(hold.Clients, g.LaneClient(g.Image.Members[i].Client))
	}
	switch subscribed := g.Image.Subscribed(); {
	case len(g.Image.Members) == 0 || !subscribed.Unknown && !subscribed.Has(pi.Topic):
		return refusePark("no member reads %s; start the consumers, which do not get a parked key", pi.Topic)
	case readByWorkers(g, pi.Topic, pi):
		return refusePark("workers fetch the whole partition, so the daemon cannot stop them before a record")
	case g.Durable.StopsOthers(pi.Topic, pi.ID, &hold):
		return refusePark("another group with the same client id and host reads the key's lane, and would be stopped too")
	}
	return event.ChangeParkResult{}
}

// planDeliveries gives each slot that is being delivered to a consumer that is to have another lane of its partition.
func (g *Group) planDeliveries(p *layout.Plan) {
	for _, pi := range g.Image.Ranges.Partitions {
		for _, k := range pi.Parks {
			key := layout.KeyOf(pi)
			if k.DeliverUntil <= g.Wall || g.lanes.columns[key] == nil || g.isProbing() {
				continue
			}
			pieces := slices.Clone(p.Pieces[p.Index[key]]) // joined partitions share theirs
			if i := slices.Index(pieces, assignment.Piece{Range: k.Range()}); i >= 0 {
				pieces[i].Worker = g.recipient(pieces, pi.SoleOwner(k.Range()).Worker)
			}
			p.Pieces[p.Index[key]] = pieces
			g.lanes.replanBy(g.Now + time.Duration(k.DeliverUntil-g.Wall)*time.Millisecond)
		}
	}
}

// recipient returns a plain owner of some pieces, if possible the preferred one; 0 if they have none.
func (g *Group) recipient(pieces []assignment.Piece, preferred keyrange.Worker) (found keyrange.Worker) {
	for _, p := range pieces {
		if mb := g.workers[p.Worker]; mb != nil && mb.plain && (found == 0 || p.Worker == preferred) {
			found = p.Worker
		}
	}
	return found
}

// deliveryHolds returns the holds of a partition. One outlasts its delivery until the lane is released, and no grant can be in flight.
func (g *Group) deliveryHolds(key layout.Key, scope []lane.Client) (holds []lane.Hold) {
	pi := g.partitionOf(key)
	for _, k := range pi.ParksIn(keyrange.Whole()) {
		if k.DeliverBelow > 0 && (g.Wall < k.DeliverUntil+holdRenewal.Milliseconds() || !pi.FreeIn(k.Range())) {
			holds = append(holds, lane.Hold{
				Group: g.Name, Partition: key.Partition, Ranges: []keyrange.Range{k.Range()},
				Offset: k.DeliverBelow, Until: renewedUntil(g.Wall), Clients: scope,
			})
		}
	}
	return holds
}

// lacksHold reports whether r is a parked slot, and some daemon might serve a member more of it than is to be delivered.
func (g *Group) lacksHold(mb *member, pi *image.PartitionImage, r keyrange.Range) bool {
	if !pi.IsParked(r) {
		return false
	}
	t := g.Tables.Of(pi.Topic)
	return slices.ContainsFunc([]*lane.Table{t.Table(), t.AppliedByAll}, func(table *lane.Table) bool {
		offset, held := table.HeldAt(lane.Client(mb.Client), lane.Lane{Partition: pi.Partition, Range: r}, g.Wall+holdRenewal.Milliseconds())
		return !held || offset > pi.ParksIn(r)[0].DeliverBelow
	})
}
