package stuck

import (
	"cmp"
	"math"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/probe"
	"github.com/coordinatord/coordinatord/internal/lane/retry"
)

// This file gathers the facts for package retry, and stores its changes.

// WantsRetries reports whether a group, which may be nil, has a parked key that is to be retried, or whose attempt has to be ended.
func WantsRetries(im *image.Group, policy lane.Retries) bool {
	return im.HasParks() && (len(policy.RetryAfter) > 0 || slices.ContainsFunc(im.Parked(), func(s image.ParkedSlot) bool { return s.Attempts.Stage.Delivers() }))
}

// StepRetries takes the retries of a group of any kind a step further. The group must have an image, and may be busy. pl is nil unless it has lanes.
func StepRetries(g *kind.Group, pl *lanes.Planner, p *kind.Probing) {
	if p.Storing {
		return
	}
	c := p.Retrier.Step(retryFacts(g, pl, p))
	if c == nil {
		return
	}
	change := parkChangeOf(image.OpRetry, layout.KeyOfProbe(c.Log), c.Slot)
	if !c.Passed {
		change.Op, change.Attempts = image.OpAttempt, c.Attempts
		change.To, change.Until = c.Below, g.Leader.Wall
	}
	if change.Attempts.Stage.Delivers() {
		change.Until += maxDelivery.Milliseconds()
	}
	p.Storing = true
	g.Leader.Propose(&image.ParkUpdate{Group: g.Name, Time: g.Leader.Wall, Changes: []image.ParkChange{change}}, &kind.Waiter{
		Failed: func(image.Code) { p.Storing = false },
		Committed: func(o image.Outcome) {
			p.Storing = false
			if !o.Stale && c.Text != "" {
				g.Leader.Notice(event.Notice{
					Kind: retryNotice(c), Group: g.Name, Generation: g.Generation, Subject: slotSubject(&change), Reason: slotText(&change) + ": " + c.Text,
				})
			}
			g.LaneState.Tables.Wake(g.Name)
		},
	})
}

func retryNotice(c *retry.Change) event.NoticeKind {
	switch {
	case c.Passed:
		return event.RetryPassed
	case c.Stage == lane.Released:
		return event.RetryBegun
	case c.Stage == lane.Blamed:
		return event.RecordBlamed
	}
	return event.RetryEnded
}

func retryFacts(g *kind.Group, pl *lanes.Planner, p *kind.Probing) *retry.Facts {
	options, im := g.LaneState.Options(g.Name), g.Image
	f := &retry.Facts{
		Now: g.Leader.Now, Wall: g.Leader.Wall, After: options.ParkAfter, Probing: p.Imminent(), Merging: pl.MergesAny(), Paused: im.IsPaused(),
		Gap: int64(layout.OneIf(g.Leader.Durable.LaneTrust(g.Name).ResumesAfter)),
	}
	dueOf := func(s image.ParkedSlot) int64 {
		_, due := im.OutlookOf(&s, options.Retries, f.Wall)
		return cmp.Or(due, math.MaxInt64)
	}
	slots := im.Parked()
	slices.SortStableFunc(slots, func(a, b image.ParkedSlot) int { return cmp.Compare(dueOf(a), dueOf(b)) })
	if p.Retrier.Busy() || p.Retrier.Suspects() || len(slots) > 0 && dueOf(slots[0]) <= f.Wall {
		f.Positions, f.Members = positionsOf(g), probeMembers(g, nil, nil)
	}
	for _, s := range slots {
		log, pi := layout.NewKey(s.Topic, s.ID, s.Partition).ProbeLog(), im.Ranges.Partition(s.Topic, s.ID, s.Partition)
		outlook, _ := im.OutlookOf(&s, options.Retries, f.Wall)
		f.Keys = append(f.Keys, retry.Key{
			Log: log, Offset: s.Offset, Slot: s.Slot, Attempts: s.Attempts, Committed: s.Committed, Delivered: s.DeliverBelow, Revoking: s.Revoking,
			Decides: options.SkipTo != "" && int(s.Attempts.Failures)+1 >= len(options.RetryAfter), Extra: outlook == image.SkipUnproven,
			Due: dueOf(s) <= f.Wall,
			Ready: s.DeliverUntil <= f.Wall && mayDeliver(g, pi, s.Park) &&
				slices.ContainsFunc(f.Positions, func(at probe.Position) bool { return at.Log == log && at.Owner != "" }),
		})
		if s.Attempts.Stage.Delivers() && im.IsRange() && pi.LaneAt(s.Slot) == s.Range() {
			at := positionIn(g, pi, probe.Position{Log: log}, s.Range())
			if !g.Leader.Config.Lanes.Inspects {
				at.Served = math.MaxInt64
			}
			f.Lanes = append(f.Lanes, at)
		}
	}
	return f
}

// mayDeliver reports whether the policy can give a parked slot to a consumer now. It disturbs no group that is leaving its lanes.
func mayDeliver(g *kind.Group, pi *image.PartitionImage, k image.Park) bool {
	return g.Image.IsRange() && pi.LaneAt(k.Slot) == k.Range() && g.LaneState.Mode(g.Name).Enabled() && g.LaneState.Releases[g.Name] == nil &&
		!g.Image.IsPaused() && checkDelivery(g, pi, k).Code == image.None
}

// RetryNotes returns what keeps the policy of a group of any kind, which need not have an image, from working in full.
func RetryNotes(g *kind.Group) (notes []string) {
	o := g.LaneState.Options(g.Name)
	if len(o.RetryAfter) == 0 {
		return nil
	}
	if o.ParkAfter == 0 {
		notes = append(notes, "without --park-after no bad record is found, so only keys from coordinatord keys park are retried")
	}
	const again = "; run coordinatord lanes enable with --then-skip-to again"
	if o.SkipTo != "" && len(o.SkipFrom) == 0 {
		notes = append(notes, "no record is skipped yet, since the group had no topic whose READ could be checked"+again+" once it runs")
	}
	if g.Image == nil {
		return notes
	}
	if p := g.LaneState.Probes[g.Name]; p != nil && p.Retrier.Balked() {
		notes = append(notes, "a consumer has not fetched the lane of a retried key, so that key is retried ever more rarely; "+
			"if the application has paused the lane, restart it")
	}
	for _, t := range g.Image.Topics {
		if name := t.Topic.Name; o.SkipTo != "" && len(o.SkipFrom) > 0 && name != o.SkipTo && !slices.Contains(o.SkipFrom, name) {
			notes = append(notes, "no record of "+name+" is skipped, since the group did not read it when the policy was set"+again)
		}
	}
	if o.SkipTo != "" && g.Image.Reads(o.SkipTo) {
		notes = append(notes, "no record is skipped, since the group reads "+o.SkipTo+" itself; name another topic with --then-skip-to")
	}
	for _, s := range g.Image.Parked() {
		if _, due := g.Image.OutlookOf(&s, o.Retries, g.Leader.Wall); due != 0 {
			if refusal := checkDelivery(g, g.Image.Ranges.Partition(s.Topic, s.ID, s.Partition), s.Park); refusal.Code != image.None {
				return append(notes, "a parked key cannot be retried: "+refusal.Message)
			}
		}
	}
	return notes
}

// checkBlame returns the refusal of the policy's skip, or the zero result. The image checks the blame and the limit again.
func checkBlame(g *kind.Group, c *event.ChangePark) event.ChangeParkResult {
	policy := g.LaneState.Options(g.Name).Retries
	for _, s := range g.Image.Parked() {
		outlook, _ := g.Image.OutlookOf(&s, policy, g.Leader.Wall)
		if s.Topic == c.Topic && s.Partition == c.Partition && s.Slot == c.Slot &&
			outlook == image.SkipDue && c.CopiedTo == policy.SkipTo && c.From == s.Attempts.From && c.To <= s.Attempts.Record+1 {
			return event.ChangeParkResult{}
		}
	}
	return refusePark("is not due to be skipped any more; nothing was dropped")
}
