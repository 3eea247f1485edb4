package sim

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// raised judges that a frontier went up: only the holder of the lease may do that, and only to where it said.
func (j *judgement) raised(p *partition, k *key, was keyView) {
	to := k.view.frontier
	switch r := j.rec.(type) {
	case *image.RangeCommit:
		if !j.active || !j.oracle.active {
			return // a classic group: plain commits
		}
		c := partitionOf(r, p)
		who := j.holders[was.worker]
		switch {
		case c == nil:
		case c.Verbatim && c.Form == image.CommitPlain && to <= c.Position.Offset && (was.worker == 0 || who.plain):
			return // as in Kafka, a plain member may commit a real partition that it does not hold
		case who.member != r.Precondition.MemberID || was.worker == 0:
		case c.Form == image.CommitFine:
			for _, e := range c.Entries {
				if e.Range.Has(k.slot) && (e.Lease == was.lease || who.plain && was.lease <= j.seen[who.member]) && to <= e.Position.Offset {
					return
				}
			}
		case c.Form == image.CommitCoarse:
			if c.Worker == who.worker && was.lease <= c.Applied && to <= c.Position.Offset {
				return
			}
		case to <= c.Position.Offset && was.lease <= j.seen[who.member]:
			return
		}
		j.w.fail("a commit of %q raised key %s in %s from %d to %d, which belongs to worker %d of %q under lease %d",
			r.Precondition.MemberID, k.name, p, was.frontier, to, was.worker, who.member, was.lease)
	case *image.RangeUpdate:
		if to <= p.start {
			return // what is below was deleted
		}
		if !j.oracle.active { // a classic offset was taken over
			return
		}
		if j.w.lanes != nil && p.view.firstCommit == 0 && p.view.lanes == 0 { // a worker's reset policy starts a partition without a commit
			j.opened(p, k)
			return
		}
		if (p.view.lanes > 0 || k.isParked()) && !slices.ContainsFunc(k.offsets, func(o int64) bool { return o >= max(was.frontier, p.start) && o < to && !p.lost.explains(o, j.w.now) }) {
			j.once(LaneAdvanced)
			return
		}
		j.w.fail("a change of the group raised key %s in %s from %d to %d, above the log start %d", k.name, p, was.frontier, to, p.start)
	case *image.OffsetCommit:
		if r.Precondition.Simple && j.w.paused() && slices.Contains(p.view.resets, to) {
			return // the operator has named the offset
		}
		if j.active {
			who := j.holders[was.worker]
			if who.plain && (r.Precondition.MemberID == "" || who.member == r.Precondition.MemberID) {
				return // proposed while the group was classic
			}
			j.w.fail("a classic commit of %q raised key %s in %s from %d to %d, which belongs to worker %d of %q",
				r.Precondition.MemberID, k.name, p, was.frontier, to, was.worker, who.member)
		}
	}
}

// byOwner tells whether the record is a commit of the member that had a slot.
func (j *judgement) byOwner(was keyView) bool {
	r, ok := j.rec.(*image.RangeCommit)
	return ok && was.worker != 0 && j.holders[was.worker].member == r.Precondition.MemberID
}

// lowered counts why a frontier went down, which is always safe.
func (j *judgement) lowered(p *partition, pi *image.PartitionImage) {
	if r, ok := j.rec.(*image.LaneOrder); ok {
		j.excuseReorder(p, r)
	}
	r, ok := j.rec.(*image.RangeCommit)
	if !ok {
		return
	}
	c := partitionOf(r, p)
	switch {
	case c == nil:
		j.w.fail("a commit of other partitions lowered the frontier of %s", p)
	case c.Form == image.CommitPlain, p.split() && j.isPlain(r.Precondition.MemberID): // a rewind, or a commit that came late
	case slices.ContainsFunc(c.Entries, func(e keyrange.CommitRange) bool { return e.Reset }):
	default:
		j.once(CapMerge)
		p.mayRepeat(pi.Frontier.LowWatermark().Offset, p.end())
		// The cap reserves two steps for each park, also for one that is level with its neighbours. Its last merge can remove two steps.
		if fewest := j.w.ep.Setting.MaxSteps - 2*len(pi.Parks) - 1; pi.Frontier.Len() < fewest {
			j.w.fail("a commit lowered the frontier of %s, which has %d steps only", p, pi.Frontier.Len())
		}
	}
}

// lostBy judges that a slot was taken from a worker, and explains what its handlers may do.
func (j *judgement) lostBy(p *partition, k *key, was keyView) {
	who := j.holders[was.worker]
	r, ok := j.rec.(*image.RangeCommit)
	if ok {
		c := partitionOf(r, p)
		if c != nil && who.member == r.Precondition.MemberID {
			for _, e := range c.Entries {
				if e.Release && e.Range.Has(k.slot) && e.Lease == was.lease {
					j.once(Release)
					if !was.draining {
						j.once(VoluntaryRelease)
					}
					if p.stillHeld(was) {
						j.once(PartialRelease)
					}
					for _, h := range k.running {
						if h.p.id == who.member && h.orphan == "" {
							j.w.fail("%s gave back key %s in %s while it handles offset %d", h.p, k.name, p, h.offset)
						}
					}
					return
				}
			}
		}
		j.w.fail("a commit of %q took key %s in %s from worker %q of %q under lease %d", r.Precondition.MemberID, k.name, p, who.worker, who.member, was.lease)
		return
	}
	u, ok := j.rec.(*image.RangeUpdate)
	if !ok {
		return
	}
	late := j.w.ep.Setting.Policy == group.DrainSteal && was.draining && u.Time-was.drains >= j.w.ep.Setting.Drain.Milliseconds()
	if !late && !lowers(u, p) || !freed(u, p, k.slot, was.worker) {
		if slices.ContainsFunc(u.Members, func(m image.RangeMember) bool { return m.Member.MemberID == who.member }) {
			j.once(OmissionRelease)
		}
		return
	}
	j.once(Steal)
	for _, p := range j.w.live {
		if !p.alive || p.id != who.member {
			continue
		}
		if p.robbed == nil {
			p.robbed = make(map[*key]bool)
		}
		p.robbed[k] = true
		for _, h := range k.running {
			if h.p == p && h.orphan == "" {
				h.orphan = "stolen"
			}
		}
	}
}

// lowers tells whether an update takes the frontier of a partition back after a truncation, which there must have been.
func lowers(u *image.RangeUpdate, p *partition) bool {
	return p.cutWhen > 0 && slices.ContainsFunc(u.Changes, func(c image.RangeChange) bool {
		return c.Kind == image.ChangeLower && c.Topic == p.topic.name && c.Partition == p.number
	})
}

// revocation is a range that a truncation has taken from a member. Until that hears of it, it also starts records without a key that are
// written later, and that [process.robbed] cannot name.
type revocation struct {
	member string
	slots  keyrange.Range
	lease  keyrange.Lease
}

func (h *handler) runsUnder(r revocation) bool {
	return h.p.id == r.member && r.slots.Has(h.key.slot) && h.lease <= r.lease
}

func (j *judgement) noteRevocations(p *partition) {
	u, ok := j.rec.(*image.RangeUpdate)
	if !ok || !lowers(u, p) {
		return
	}
	for _, c := range u.Changes {
		if who := j.holders[c.Worker]; c.Kind == image.ChangeFree && c.Topic == p.topic.name && c.Partition == p.number && !who.plain {
			p.view.revoked = append(p.view.revoked, revocation{who.member, c.Range, c.Lease})
		}
	}
}

// freed tells whether an update takes a slot from a worker.
func freed(u *image.RangeUpdate, p *partition, slot uint32, w keyrange.Worker) bool {
	for i := range u.Changes {
		c := &u.Changes[i]
		if c.Kind == image.ChangeFree && c.Topic == p.topic.name && c.Partition == p.number && c.Range.Has(slot) && c.Worker == w {
			return true
		}
	}
	return false
}

func (o *oracle) isPlain(member string) bool {
	for _, h := range o.holders {
		if h.member == member {
			return h.plain
		}
	}
	return false
}

// partitionOf finds what a commit says of a partition. The lanes of a consumer's commit come as one fine form, and the partition's own
// number counts only while it is whole.
func partitionOf(r *image.RangeCommit, p *partition) (found *image.RangePartition) {
	for i := range r.Topics {
		if r.Topics[i].Name != p.topic.name || r.Topics[i].ID != p.topic.id && r.Topics[i].ID != (image.TopicID{}) {
			continue
		}
		for n := range r.Topics[i].Partitions {
			switch c := r.Topics[i].Partitions[n]; {
			case c.Partition != p.number:
			case found != nil && found.Form == image.CommitFine && c.Form == image.CommitFine:
				found.Entries = slices.Concat(found.Entries, c.Entries)
			case found == nil || p.split() == (c.Form == image.CommitFine):
				found = &c
			}
		}
	}
	return found
}

// stillHeld tells whether a worker has something left of a lease.
func (p *partition) stillHeld(was keyView) bool {
	for _, owner := range p.view.image.Owners.All() {
		if owner.Worker == was.worker && owner.Lease == was.lease {
			return true
		}
	}
	return false
}
