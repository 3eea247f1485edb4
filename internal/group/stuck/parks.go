package stuck

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// ParkJoined stores the parks that partitions have because of joined ones, so that their records are reported and kept like the others.
func ParkJoined(g *kind.Group, pl *lanes.Planner) {
	var changes []image.ParkChange
	for _, pi := range g.Image.Ranges.Partitions {
		for _, slot := range pl.ParkedSlots(pi) {
			if !pi.IsParked(keyrange.Range{Lo: slot, Hi: slot}) && g.Image.Ranges.ParkOrigin(pi.Partition, slot) != "" {
				c := parkChangeOf(image.OpPark, layout.KeyOf(pi), slot)
				c.Cause = image.ParkedWithJoined
				changes = append(changes, c)
			}
		}
	}
	updateParks(g, changes, func(c *image.ParkChange) { noticePark(g, c, "with the same slot of a joined topic") })
}

// FirstRecords has the offset of the first record of each parked slot of a partition, as of the last lookup that found one.
type FirstRecords map[uint32]int64

// Follow takes a lookup for the released parks of a partition. One that has lost records goes on after them, and stays parked. The result
// would move the others up to their first records. gap is the distance from a committed offset to the one at which the consumers resume.
func (f *FirstRecords) Follow(g *kind.Group, pi *image.PartitionImage, b *event.Backlog, gap int64) (advances []image.RangeChange) {
	key := layout.KeyOf(pi)
	waiting := make(map[uint32]int64, len(pi.Parks))
	var losses, firsts []image.ParkChange
	for _, k := range pi.Parks {
		at := pi.Frontier.At(k.Slot).Offset
		var found event.RangeBacklog
		i := slices.IndexFunc(b.Ranges, func(r event.RangeBacklog) bool { return r.Range == k.Range() })
		if i >= 0 {
			found = b.Ranges[i]
		}
		first, known := (*f)[k.Slot]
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
		case next > at:
			advances = append(advances, layout.AdvanceOf(key, &found, found.Next))
		}
	}
	*f = waiting
	updateParks(g, losses, func(c *image.ParkChange) {
		why := "its records there were deleted before they were processed"
		if c.Lost == 0 {
			why = "they were deleted, and it is not known whether it had records there"
		}
		noticePark(g, c, why+"; it stays parked")
	})
	updateParks(g, firsts, func(*image.ParkChange) {})
	return advances
}

// EndParks retries the parked slots that a function selects, in a group of any kind, with a warning. It does nothing while another
// change of the leader's own is in flight.
func EndParks(g *kind.Group, why string, ends func(image.ParkedSlot) bool) {
	slots := slices.DeleteFunc(g.Image.Parked(), func(s image.ParkedSlot) bool { return !ends(s) })
	updateParks(g, retriesOf(slots), func(c *image.ParkChange) {
		g.Leader.Notice(event.Notice{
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
	g.Leader.Propose(&image.ParkUpdate{Group: g.Name, Time: g.Leader.Wall, Changes: changes}, &kind.Waiter{
		Failed: func(image.Code) { g.UpdatesParks = false },
		Committed: func(o image.Outcome) {
			g.UpdatesParks = false
			if o.Stale {
				return
			}
			for i := range changes {
				notice(&changes[i])
			}
			g.LaneState.Tables.Wake(g.Name)
		},
	})
}

// ParkCursors returns the offsets of the parked slots of a partition without lanes.
func ParkCursors(pi *image.PartitionImage) (cursors []event.RangeBacklog) {
	for _, k := range pi.Parks {
		cursors = append(cursors, event.RangeBacklog{Range: k.Range(), From: pi.Frontier.At(k.Slot).Offset})
	}
	return cursors
}

// joinedParkAt returns the change that stores the first waiting offset of a joined park. Its record may come long after the park.
func joinedParkAt(key layout.Key, slot uint32, first int64) image.ParkChange {
	c := parkChangeOf(image.OpPark, key, slot)
	c.Cause = image.ParkedWithJoined
	c.First, c.FirstKnown = first, true
	return c
}
