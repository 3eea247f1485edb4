package ranges

import (
	"slices"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A parked slot has no owner in the target, so its offset stands still and its records wait in the log (ADR 39).

// fillParks shows the assignor a partition as if each parked slot were its neighbour's, so that a park moves no other slot.
func (g *Group) fillParks(part *assignment.Partition, pi *image.PartitionImage) {
	if !pi.HasParks() {
		return
	}
	part.Shared = part.Shared || readByWorkers(g.Group, pi.Topic, pi)
	first := pi.Unparked(keyrange.Whole())[0].Lo
	for _, k := range pi.Parks {
		i := slices.IndexFunc(part.Now, func(p assignment.Piece) bool { return p.Range.Has(max(k.Slot, first+1) - 1) })
		part.Now = withSlot(part.Now, k.Slot, part.Now[i].Worker)
	}
}

// withholdParks takes the parked slots out of the workers' pieces. They need no lanes for that, so it holds where a cut is forbidden.
func (g *Group) withholdParks(p *layout.Plan) {
	for _, pi := range g.Image.Ranges.Partitions {
		i, planned := p.Index[layout.KeyOf(pi)]
		if !planned || !pi.HasParks() {
			continue
		}
		var pieces []assignment.Piece
		for _, piece := range p.Pieces[i] {
			parts := []assignment.Piece{piece}
			if mb := g.workers[piece.Worker]; mb != nil && !mb.Plain {
				for _, k := range pi.ParksIn(piece.Range) {
					parts = withSlot(parts, k.Slot, 0)
				}
			}
			pieces = append(pieces, parts...)
		}
		p.Pieces[i] = pieces
	}
}

// reconcileParks makes the changes of parks that follow from the target.
func (g *Group) reconcileParks() {
	if !g.Image.HasParks() || layout.ReturnsToKafka(g.Group) {
		return
	}
	EndParks(g.Group, "the joined topic is no longer read", func(s image.ParkedSlot) bool {
		return s.Cause == image.ParkedWithJoined && g.Image.Ranges.ParkOrigin(s.Partition, s.Slot) == ""
	})
	if g.lanes.Enabled() {
		g.parkJoined()
		return
	}
	EndParks(g.Group, "the group has no lanes", func(s image.ParkedSlot) bool {
		return g.wholeFor(g.target.Of(layout.NewKey(s.Topic, s.ID, s.Partition))) != nil
	})
}

// EndParks retries the parked slots that a function selects, in a group of any kind, with a warning. It does nothing while another
// change of the leader's own is in flight.
func EndParks(g *kind.Group, why string, ends func(image.ParkedSlot) bool) {
	slots := slices.DeleteFunc(g.Image.Parked(), func(s image.ParkedSlot) bool { return !ends(s) })
	updateParks(g, retriesOf(slots), func(c *image.ParkChange) {
		g.Notice(event.Notice{
			Kind: event.ParkEnded, Group: g.Name, Generation: g.Generation, Subject: slotSubject(c),
			Reason: slotText(c) + ": " + why + "; its records are delivered",
		})
	})
}

// updateParks proposes changes that no request has asked for, one record at a time. The caller finds those that were left out again.
func updateParks(g *kind.Group, changes []image.ParkChange, notice func(*image.ParkChange)) {
	if len(changes) == 0 || g.UpdatesParks {
		return
	}
	g.UpdatesParks = true
	g.Propose(&image.ParkUpdate{Group: g.Name, Time: g.Wall, Changes: changes}, &kind.Waiter{
		Failed: func(image.Code) { g.UpdatesParks = false },
		Landed: func(o image.Outcome) {
			g.UpdatesParks = false
			if o.Stale {
				return
			}
			for i := range changes {
				notice(&changes[i])
			}
			g.Tables.Wake(g.Name)
		},
	})
}

// parkCursors returns the offsets of the parked slots of a partition without lanes.
func parkCursors(pi *image.PartitionImage) (cursors []event.RangeBacklog) {
	for _, k := range pi.Parks {
		cursors = append(cursors, event.RangeBacklog{Range: k.Range(), From: pi.Frontier.At(k.Slot).Offset})
	}
	return cursors
}

// followParks takes a lookup for the released parks of a partition. One that has lost records goes on after them, and stays parked.
// Among workers the others move up to their first records, as quiet lanes do.
func (g *Group) followParks(key layout.Key, pi *image.PartitionImage, b *event.Backlog) {
	l := g.logOf(key)
	if !pi.HasParks() {
		l.waiting = nil
		return
	}
	waiting := make(map[uint32]int64, len(pi.Parks))
	gap := g.resumeGap()
	var losses, firsts []image.ParkChange
	for _, k := range pi.Parks {
		at := pi.Frontier.At(k.Slot).Offset
		var found event.RangeBacklog
		i := slices.IndexFunc(b.Ranges, func(r event.RangeBacklog) bool { return r.Range == k.Range() })
		if i >= 0 {
			found = b.Ranges[i]
		}
		first, known := l.waiting[k.Slot]
		if known && first >= at {
			waiting[k.Slot] = first
		} else if found.Pending {
			waiting[k.Slot] = found.Next.Offset
		}
		loss := parkChangeOf(image.OpLose, key, k.Slot)
		switch next := max(at, found.Next.Offset); {
		case !g.Image.Released(pi, k), i >= 0 && (found.From > at || found.Next.Offset < at): // the slot has moved since the question
		case next+gap < b.Start && !plant.ParkedLossUnseen:
			loss.From, loss.To = at, b.Start-gap
			loss.Lost = int64(layout.OneIf(found.Lost || next <= k.Offset && k.Offset < b.Start))
			losses = append(losses, loss)
		case known && at+gap <= first && first < next: // compaction has removed it
			loss.From, loss.To = at, max(next-1, at+1)
			loss.Lost = 1
			losses = append(losses, loss)
			delete(waiting, k.Slot)
		case k.Cause == image.ParkedWithJoined && !k.FirstKnown && k.Lost == 0 && found.Pending && next >= at+gap:
			firsts = append(firsts, joinedParkAt(key, k.Slot, next))
		case next > at && pi.Lanes == nil && !g.onlyConsumers() && g.logVerified(key, pi):
			g.logChanges = append(g.logChanges, layout.AdvanceOf(key, &found, found.Next))
		}
	}
	l.waiting = waiting
	updateParks(g.Group, losses, func(c *image.ParkChange) {
		why := "its records there were deleted before they were processed"
		if c.Lost == 0 {
			why = "they were deleted, and it is not known whether it had records there"
		}
		noticePark(g.Group, c, why+"; it stays parked")
	})
	updateParks(g.Group, firsts, func(*image.ParkChange) {})
}

// joinedParkAt returns the change that stores the first waiting offset of a joined park. Its record may come long after the park.
func joinedParkAt(key layout.Key, slot uint32, first int64) image.ParkChange {
	c := parkChangeOf(image.OpPark, key, slot)
	c.Cause = image.ParkedWithJoined
	c.First, c.FirstKnown = first, true
	return c
}

// running returns the ranges of a partition without the slots whose parks have taken effect.
func (g *Group) running(pi *image.PartitionImage) []keyrange.Range {
	parts := pi.Unparked(keyrange.Whole())
	for _, k := range pi.Parks {
		if !g.Image.Released(pi, k) || plant.ParkedLossUnseen {
			parts = append(parts, k.Range())
		}
	}
	return parts
}

// parkJoined stores the parks that partitions have because of joined ones, so that their records are reported and kept like the others.
func (g *Group) parkJoined() {
	var changes []image.ParkChange
	for _, pi := range g.Image.Ranges.Partitions {
		for _, slot := range g.lanes.ParkedSlots(pi) {
			if !pi.IsParked(keyrange.Range{Lo: slot, Hi: slot}) && g.Image.Ranges.ParkOrigin(pi.Partition, slot) != "" {
				c := parkChangeOf(image.OpPark, layout.KeyOf(pi), slot)
				c.Cause = image.ParkedWithJoined
				changes = append(changes, c)
			}
		}
	}
	updateParks(g.Group, changes, func(c *image.ParkChange) { noticePark(g.Group, c, "with the same slot of a joined topic") })
}
