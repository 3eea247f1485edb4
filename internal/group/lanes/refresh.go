package lanes

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A member gets a number only once its client can have it in its Metadata. For some libraries that takes seconds after the count has risen.
// The co-partitioned set's pieces raise the count meanwhile, and the target keeps the present cut, so that the records go on.

// replanBy makes the group compute its target again at a time, at the latest.
func (pl *Planner) replanBy(at time.Duration) {
	if pl.replanAt == 0 || at < pl.replanAt {
		pl.replanAt = at
	}
}

// awaitsRefresh reports whether a piece of a co-partitioned set has a number that its owner, or a producer beside it, cannot use yet.
func (pl *Planner) awaitsRefresh(cp *copartitioned) bool {
	var last time.Duration
	for i := 0; len(cp.pieces) > 1 && i < len(cp.keys); i++ {
		t := pl.lanes.Tables.Of(cp.keys[i].Topic)
		for _, p := range cp.pieces {
			mb := pl.host.Owner(p.Owner)
			if mb == nil || !mb.Plain {
				continue
			}
			if number, spread := pl.spreadNumber(t, mb, cp.keys[i], p.Range); spread {
				last = max(last, mb.staleUntil(t, number))
			}
			last = max(last, pl.awaitsProducers(mb, partitionRange{cp.keys[i], p.Range}))
		}
	}
	if last > 0 {
		pl.replanBy(last)
	}
	return last > 0
}

// joinedTogether is the time within which new members get their shares in one division.
const joinedTogether = time.Second

// defers reports whether a new member is left out until its client can know the lanes, because an earlier one still waits for its own.
// Members that come one by one would otherwise postpone the split until the last of them.
func (pl *Planner) defers(ts *topicSet, mb *Member) bool {
	var until time.Duration
	for _, name := range ts.laneTopics {
		count, at := pl.lanes.Tables.Of(name).Usable(lane.Client(mb.Client), mb.AddedAt)
		if count == 0 && at == 0 { // not all daemons show it the lanes yet
			at = pl.leader.Now + layout.LookupInterval
		}
		until = max(until, at)
	}
	if until == 0 || !slices.ContainsFunc(ts.members, func(o *Member) bool { return !o.Holds && o.AddedAt+joinedTogether < mb.AddedAt }) {
		return false
	}
	pl.replanBy(until)
	return true
}

// interimPieces returns the present cut of a partition with an owner for each piece, if possible the present one; nil if a piece has none.
func (pl *Planner) interimPieces(cp *copartitioned, key layout.Key) (pieces []assignment.Piece) {
	pi := pl.partitionOf(key)
	if pi == nil || cp.topicSet.hasWorkers { // ranges of workers are no pieces of the cut
		return nil
	}
	for r := range pi.Cut() {
		if !plant.ParkedInInterim && len(pl.parksOf(cp, r)) > 0 { // it must not be granted again
			if !cp.isParked(r) {
				return nil
			}
			pieces = append(pieces, assignment.Piece{Range: r})
			continue
		}
		candidates := []keyrange.Worker{pi.SoleOwner(r).Worker}
		layout.EachTarget(pl.host.Target().Of(key), r, func(_ keyrange.Range, w keyrange.Worker) { candidates = append(candidates, w) })
		for _, p := range cp.pieces {
			if p.Range.Has(r.Lo) {
				candidates = append(candidates, p.Owner)
			}
		}
		for _, m := range cp.topicSet.pool {
			candidates = append(candidates, m.Worker)
		}
		i := slices.IndexFunc(candidates, func(w keyrange.Worker) bool { return pl.canHold(cp.topicSet, w, key, r) })
		if i < 0 {
			return nil
		}
		pieces = append(pieces, assignment.Piece{Range: r, Worker: candidates[i]})
	}
	return pieces
}

// canHold reports whether a member of a topic set can be given a piece without a wait.
func (pl *Planner) canHold(ts *topicSet, w keyrange.Worker, key layout.Key, r keyrange.Range) bool {
	i := slices.IndexFunc(ts.pool, func(m lane.Member) bool { return m.Worker == w })
	if i < 0 || r == keyrange.Whole() {
		return i >= 0
	}
	t, mb := pl.lanes.Tables.Of(key.Topic), pl.host.Owner(w)
	number, spread := pl.spreadNumber(t, mb, key, r)
	return !ts.pool[i].WholeOnly && spread && mb.staleUntil(t, number) == 0
}

// NoteRefresh records the numbers that a classic member knows once it has obeyed the demand to rejoin that it is being sent. Some clients read
// Metadata only before they join, and wait in silence for a partition that it lacked. pl may be nil.
func (pl *Planner) NoteRefresh(mb *Member) { pl.noteMetadata(mb, func(string) bool { return true }) }

// noteMetadata records that a member is about to read the Metadata of some of its topics.
func (pl *Planner) noteMetadata(mb *Member, reads func(topic string) bool) {
	if pl == nil || !mb.Plain {
		return
	}
	for _, name := range mb.Topics {
		if table := pl.leader.Durable.LaneTable(name); table != nil && reads(name) {
			count, _ := pl.lanes.Tables.Of(name).Usable(lane.Client(mb.Client), mb.AddedAt)
			mb.see(table.ID, count)
		}
	}
}
