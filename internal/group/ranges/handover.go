package ranges

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// handover is the transfer of a partition from the range members that share it to a plain member, which takes it whole.
type handover struct {
	to         keyrange.Worker
	since      time.Duration
	until      int64              // the offset that all ranges drain up to; -1: they stop at once
	from       keyrange.Ownership // the ownership when it began
	reconciled uint64             // the version of the last reconciliation that found it in progress
}

// outdates reports whether a draining range was given a lower offset to drain up to than the hand-over now needs. After a hand-over
// has ended (h is nil), any such offset is outdated.
func (h *handover) outdates(d *image.DrainImage) bool {
	return d.Until >= 0 && (h == nil || d.Until < h.until)
}

// advanceHandover begins, continues or ends the hand-over of a partition to the plain member whole, which may be nil. With free, the
// whole partition is unassigned; with gives, an owner has yet to be told to release a range.
func (g *Group) advanceHandover(key layout.Key, pi *image.PartitionImage, whole *member, free, gives bool) {
	if whole == nil {
		return
	}
	to := whole.Workers[0].Number
	h := g.handovers[key]
	if h == nil && (gives || len(pi.Drains) > 0) && !holds(pi, to) {
		h = g.beginHandover(key, pi, whole)
	}
	if free && !g.catchUp(h, pi) {
		whole.CanAcquire = true
		g.wantLogStart(key)
	}
	if h == nil {
		return
	}
	if holds(pi, to) {
		delete(g.handovers, key)
		g.Leader.Notice(event.Notice{Kind: event.HandOverDone, Group: g.Name, Generation: g.Generation, Member: whole.ID, Subject: key.Subject(), Reason: key.String()})
		return
	}
	h.to, h.reconciled = to, g.reconciled
}

// holds reports whether a worker holds a partition, which only a plain member's does as a whole.
func holds(pi *image.PartitionImage, w keyrange.Worker) bool {
	_, owner := pi.Owners.At(0)
	return owner.Worker == w
}

func (g *Group) beginHandover(key layout.Key, pi *image.PartitionImage, whole *member) *handover {
	h := &handover{since: g.Leader.Now, until: -1, from: pi.Owners.Clone()}
	if g.Leader.Config.PlainJoin != kind.PlainLW {
		high, _ := pi.Frontier.High(keyrange.Whole())
		h.until = high.Offset
		for i := range pi.Drains { // of a hand-over that another leader has begun
			h.until = max(h.until, pi.Drains[i].Until)
		}
	}
	g.handovers[key] = h
	g.Leader.Notice(event.Notice{
		Kind: event.HandOverBegun, Group: g.Name, Generation: g.Generation, Member: whole.ID, Subject: key.Subject(), Reason: key.String(),
	})
	return h
}

// catchUp handles workers that released a range before all owners had been told, and so below the common offset: they get the range
// once more, to process it up to there. It reports whether there are any. The partition is unassigned, so its highest position cannot
// advance any further.
func (g *Group) catchUp(h *handover, pi *image.PartitionImage) bool {
	if h != nil && h.until >= 0 {
		high, _ := pi.Frontier.High(keyrange.Whole())
		h.until = max(h.until, high.Offset)
	}
	found := false
	h.behind(g, pi, keyrange.Whole(), func(_ keyrange.Range, w keyrange.Worker) {
		g.workers[w].CanAcquire = true
		found = true
	})
	return found
}

// behind calls f for each free part of r that is below the common offset, with the worker that held it.
func (h *handover) behind(g *Group, pi *image.PartitionImage, r keyrange.Range, f func(keyrange.Range, keyrange.Worker)) {
	if h == nil || h.until < 0 {
		return
	}
	for free, owner := range pi.Owners.In(r) {
		if !owner.Free() {
			continue
		}
		for step, p := range pi.Frontier.In(free) {
			if p.Offset >= h.until {
				continue
			}
			for part, was := range h.from.In(step) {
				if mb := g.workers[was.Worker]; mb != nil && !mb.Plain {
					f(part, was.Worker)
				}
			}
		}
	}
}

// forgetHandovers drops the hand-overs that the target no longer needs.
func (g *Group) forgetHandovers() {
	for key, h := range g.handovers { // the order is not seen
		if h.reconciled != g.reconciled {
			delete(g.handovers, key)
		}
	}
}

// untilOf returns the offset up to which a range that is revoked now must drain; -1: it stops at once.
func (g *Group) untilOf(key layout.Key, pi *image.PartitionImage) int64 {
	h := g.handovers[key]
	if h == nil || h.until < 0 {
		return -1
	}
	// Owners that were not told yet have advanced meanwhile.
	high, _ := pi.Frontier.High(keyrange.Whole())
	h.until = max(h.until, high.Offset)
	return h.until
}

// endHandovers aborts the hand-overs that have timed out: every range returns to its owner, and the hand-over is retried later.
func (g *Group) endHandovers() {
	for _, key := range layout.SortedKeys(g.handovers) {
		h := g.handovers[key]
		pi := g.partitionOf(key)
		if g.Leader.Now < h.since+g.Leader.Config.AlignTimeout {
			continue
		}
		if pi != nil && pi.Owners.Len() == 0 {
			h.until = -1 // it only waits for the plain member, which has its own timeout; no range is advanced further for it
			continue
		}
		delete(g.handovers, key)
		g.backoff[key] = g.Leader.Now + g.Leader.Config.AlignTimeout
		g.structure++
		id := ""
		if mb := g.workers[h.to]; mb != nil {
			id = mb.ID
		}
		g.Leader.Notice(event.Notice{
			Kind: event.HandOverTimedOut, Group: g.Name, Generation: g.Generation, Member: id, Subject: key.Subject(),
			Reason: key.String() + ": not all ranges were given back in time",
		})
	}
}

// endBackoffs lets hand-overs that timed out be tried again.
func (g *Group) endBackoffs() {
	for key, until := range g.backoff { // the order is not seen
		if g.Leader.Now >= until {
			delete(g.backoff, key)
			g.structure++
		}
	}
}

func (g *Group) nextBackoffEnd() time.Duration {
	next := never
	for _, until := range g.backoff { // the order is not seen
		next = min(next, until)
	}
	return next
}

func (g *Group) nextHandover() time.Duration {
	next := never
	for _, h := range g.handovers { // the order is not seen
		if due := h.since + g.Leader.Config.AlignTimeout; due > g.Leader.Now {
			next = min(next, due)
		}
	}
	return next
}

// findLateDrains finds the ranges that were not released within the drain timeout. Under the policy steal they are revoked by force;
// otherwise this is logged once, and only those ranges are withheld. A hand-over to a plain member has its own timeout.
func (g *Group) findLateDrains() {
	g.steals = 0
	timeout := g.Leader.Config.DrainTimeout.Milliseconds()
	for _, pi := range g.Image.Ranges.Partitions {
		key := layout.KeyOf(pi)
		if len(pi.Drains) == 0 {
			delete(g.late, key)
			continue
		}
		if g.handovers[key] != nil {
			continue
		}
		for i := range pi.Drains {
			d := &pi.Drains[i]
			if d.Returning || g.Leader.Wall-d.Since < timeout {
				continue
			}
			if g.Leader.Config.DrainPolicy == kind.DrainSteal {
				g.revokeByForce(layout.ChangeOf(image.ChangeFree, key, d.Range, d.Worker, d.Lease))
				g.steals++
				continue
			}
			if !g.late[key] {
				g.late[key] = true
				id := ""
				if mb := g.workers[d.Worker]; mb != nil {
					id = mb.ID
				}
				g.Leader.Notice(event.Notice{
					Kind: event.DrainLate, Group: g.Name, Generation: g.Generation, Member: id, Subject: key.Subject().InRange(d.Range),
					Reason: key.String() + ": range " + d.Range.String() + " is not given back; only this range is withheld",
				})
			}
		}
	}
}

// nextDrain returns the time of the next drain timeout.
func (g *Group) nextDrain() time.Duration {
	next := never
	for _, pi := range g.Image.Ranges.Partitions {
		for i := range pi.Drains {
			d := &pi.Drains[i]
			if left := d.Since + g.Leader.Config.DrainTimeout.Milliseconds() - g.Leader.Wall; !d.Returning && left > 0 {
				next = min(next, g.Leader.Now+time.Duration(left)*time.Millisecond)
			}
		}
	}
	return next
}
