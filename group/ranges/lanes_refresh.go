package ranges

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A member gets a number only once its client can have it in its Metadata. For some libraries that takes seconds after the count has risen.
// The column's pieces raise the count meanwhile, and the target keeps the present cut, so that the records go on.

// staleUntil returns the time until which a member's cached Metadata may lack a number that all daemons show it; 0 if that has passed.
func (mb *member) staleUntil(t *kind.TopicLanes, number int32) time.Duration {
	count, until := t.Usable(lane.Client(mb.Client), mb.addedAt)
	if number < max(count, mb.sees[t.AppliedByAll.ID]) {
		return 0
	}
	return until
}

// replanBy makes the group compute its target again at a time, at the latest.
func (l *laneState) replanBy(at time.Duration) {
	if l.replanAt == 0 || at < l.replanAt {
		l.replanAt = at
	}
}

// awaitsRefresh reports whether a piece of a column has a number that its owner cannot use yet.
func (g *Group) awaitsRefresh(col *column) bool {
	var last time.Duration
	for i := 0; len(col.pieces) > 1 && i < len(col.keys); i++ {
		t := g.Tables.Of(col.keys[i].Topic)
		for _, p := range col.pieces {
			mb := g.workers[p.Owner]
			if mb == nil || !mb.plain {
				continue
			}
			if number, spread := g.spreadNumber(t, mb, col.keys[i], p.Range); spread {
				last = max(last, mb.staleUntil(t, number))
			}
		}
	}
	if last > 0 {
		g.lanes.replanBy(last)
	}
	return last > 0
}

// joinedTogether is the time within which new members get their shares in one division.
const joinedTogether = time.Second

// defers reports whether a new member is left out until its client can know the lanes, because an earlier one still waits for its own.
// Members that come one by one would otherwise postpone the split until the last of them.
func (g *Group) defers(c *class, mb *member) bool {
	var until time.Duration
	for _, name := range c.laneTopics {
		count, at := g.Tables.Of(name).Usable(lane.Client(mb.Client), mb.addedAt)
		if count == 0 && at == 0 { // not all daemons show it the lanes yet
			at = g.Now + layout.LookupInterval
		}
		until = max(until, at)
	}
	if until == 0 || !slices.ContainsFunc(c.members, func(o *member) bool { return !o.holds && o.addedAt+joinedTogether < mb.addedAt }) {
		return false
	}
	g.lanes.replanBy(until)
	return true
}

// interimPieces returns the present cut of a partition with an owner for each piece, if possible the present one; nil if a piece has none.
func (g *Group) interimPieces(col *column, key layout.Key) (pieces []assignment.Piece) {
	pi := g.partitionOf(key)
	if pi == nil || col.class.hasWorkers { // ranges of workers are no pieces of the cut
		return nil
	}
	for r := range pi.Cut() {
		if !plant.ParkedInInterim && len(g.parksOf(col, r)) > 0 { // it must not be granted again
			if !col.isParked(r) {
				return nil
			}
			pieces = append(pieces, assignment.Piece{Range: r})
			continue
		}
		candidates := []keyrange.Worker{pi.SoleOwner(r).Worker}
		layout.EachTarget(g.target.Of(key), r, func(_ keyrange.Range, w keyrange.Worker) { candidates = append(candidates, w) })
		for _, p := range col.pieces {
			if p.Range.Has(r.Lo) {
				candidates = append(candidates, p.Owner)
			}
		}
		for _, m := range col.class.pool {
			candidates = append(candidates, m.Worker)
		}
		i := slices.IndexFunc(candidates, func(w keyrange.Worker) bool { return g.canHold(col.class, w, key, r) })
		if i < 0 {
			return nil
		}
		pieces = append(pieces, assignment.Piece{Range: r, Worker: candidates[i]})
	}
	return pieces
}

// canHold reports whether a member of a class can be given a piece without a wait.
func (g *Group) canHold(c *class, w keyrange.Worker, key layout.Key, r keyrange.Range) bool {
	i := slices.IndexFunc(c.pool, func(m lane.Member) bool { return m.Worker == w })
	if i < 0 || r == keyrange.Whole() {
		return i >= 0
	}
	t, mb := g.Tables.Of(key.Topic), g.workers[w]
	number, spread := g.spreadNumber(t, mb, key, r)
	return !c.pool[i].WholeOnly && spread && mb.staleUntil(t, number) == 0
}

// noteRefresh records the numbers that a classic member knows once it has obeyed the demand to rejoin that it is being sent. Some clients read
// Metadata only before they join, and wait in silence for a partition that it lacked.
func (g *Group) noteRefresh(mb *member) {
	if g.lanes == nil || !mb.plain {
		return
	}
	for _, name := range mb.topics {
		if table := g.Durable.LaneTable(name); table != nil {
			count, _ := g.Tables.Of(name).Usable(lane.Client(mb.Client), mb.addedAt)
			mb.see(table.ID, count)
		}
	}
}

func (mb *member) see(id image.TopicID, count int32) {
	if count > mb.sees[id] {
		if mb.sees == nil {
			mb.sees = make(map[image.TopicID]int32)
		}
		mb.sees[id] = count
	}
}

// assumeRefreshed spares a rejoin to a member that already holds lanes when this leader first meets it. Its client's count may have risen
// since its last refresh, so only the numbers that it holds are evidence.
func (g *Group) assumeRefreshed(mb *member, sm *image.RangeMember) {
	if !sm.Plain || len(sm.Workers) == 0 || g.Durable.LaneChanges() == 0 {
		return
	}
	for _, pi := range g.Image.SplitPartitions() {
		for held := range pi.Owners.HeldBy(sm.Workers[0].Number) {
			for r := range pi.Cut() {
				if !held.Covers(r) {
					continue
				}
				if number, ok := g.numberOf(layout.KeyOf(pi), r); ok {
					mb.see(pi.ID, min(number+1, g.Durable.LaneTable(pi.Topic).CountOf(lane.Client(mb.Client))))
				}
			}
		}
	}
}

// freeLanes takes the lanes from a static member that another client replaces, whose Metadata may lack them. It is granted them again once
// it has refreshed that, so [Group.assumeRefreshed] holds for it too.
func (c *composer) freeLanes(sm *image.RangeMember) {
	for _, pi := range c.im.SplitPartitions() {
		for r := range pi.Cut() {
			if w := pi.SoleOwner(r).Worker; sm.Has(w) {
				c.r.Changes = append(c.r.Changes, layout.ChangeOf(image.ChangeFree, layout.KeyOf(pi), r, w, 0))
			}
		}
	}
}
