package ranges

import (
	"slices"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/group/stuck"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A parked slot has no owner in the target, so its offset stands still and its records wait in the log (ADR 39).

// fillParks shows the assignor a partition as if each parked slot were its neighbour's, so that a park moves no other slot.
func (g *Group) fillParks(part *assignment.Partition, pi *image.PartitionImage) {
	if !pi.HasParks() {
		return
	}
	part.Shared = part.Shared || stuck.ReadByWorkers(g.Group, pi.Topic, pi)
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
	stuck.EndParks(g.Group, "the joined topic is no longer read", func(s image.ParkedSlot) bool {
		return s.Cause == image.ParkedWithJoined && g.Image.Ranges.ParkOrigin(s.Partition, s.Slot) == ""
	})
	if g.lanes.Enabled() {
		stuck.ParkJoined(g.Group, g.lanes)
		return
	}
	stuck.EndParks(g.Group, "the group has no lanes", func(s image.ParkedSlot) bool {
		return g.wholeFor(g.target.Of(layout.NewKey(s.Topic, s.ID, s.Partition))) != nil
	})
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

// followParks takes a lookup for the parks of a partition. Among workers they move up to their first records, as quiet lanes do.
func (g *Group) followParks(key layout.Key, pi *image.PartitionImage, b *event.Backlog) {
	l := g.logOf(key)
	if !pi.HasParks() {
		l.waiting = nil
		return
	}
	advances := l.waiting.Follow(g.Group, pi, b, g.resumeGap())
	if pi.Lanes == nil && !g.onlyConsumers() && g.logVerified(key, pi) {
		g.logChanges = append(g.logChanges, advances...)
	}
}
