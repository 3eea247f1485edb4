package image

import (
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// applyRangeCommit raises the frontiers of a range group, and frees the released ranges. A refused range does not affect the others.
func (st *State) applyRangeCommit(r *RangeCommit) Outcome {
	im := st.groups[r.Group]
	if !im.IsRange() {
		return st.applyStrayCommit(im, r)
	}
	mb, code := im.Ranges.checkSender(&r.Precondition)
	if code != None {
		return Outcome{Code: code, Stale: true}
	}
	c := rangeCommitter{st: st, im: im, mb: mb, record: r, out: refusals{topics: r.Topics}}
	for i := range r.Topics {
		t := &r.Topics[i]
		c.topic = t.Name
		c.id = st.PresentID(t.Name, t.ID)
		c.offsets = nil
		if t.Compact != nil {
			c.commitCompact(t.Compact)
		} else {
			c.commitPartitions(t.Partitions)
		}
	}
	if c.accepted {
		st.markDirty(im)
	}
	return Outcome{Partitions: c.out.codes, Refused: c.out.ranges}
}

// rangeCommitter applies the partitions of one commit in their order.
type rangeCommitter struct {
	st       *State
	im       *Group
	mb       *RangeMember
	record   *RangeCommit
	out      refusals
	next     int // see findNear
	accepted bool

	topic   string
	id      TopicID
	offsets *Offsets // the topic's offsets, once a partition is accepted
}

// commitPartitions applies the general form, which followers decode from the log. It must have the same effect as commitCompact.
func (c *rangeCommitter) commitPartitions(partitions []RangePartition) {
	for i := range partitions {
		from := &partitions[i]
		p := c.im.Ranges.findNear(&c.next, c.topic, &c.id, from.Partition)
		if from.Verbatim && from.Form == CommitPlain && c.mb.Plain {
			c.commitVerbatim(p, from)
		} else if commitRanges(c.im, c.mb, p, from, c.record.MaxSteps, &c.out) {
			c.st.putLowWatermark(c.offsetsOf(p), p, c.record.CommitTime, from.plainMetadata())
		}
		c.out.at++
	}
}

// commitCompact applies the compact form, which only the leader sees. It must have the same effect as commitPartitions, or replicas diverge.
func (c *rangeCommitter) commitCompact(rest []CompactRange) {
	for ; len(rest) > 0; rest = rest[rest[0].Count:] {
		first, accepted := &rest[0], false
		p := c.im.Ranges.findNear(&c.next, c.topic, &c.id, first.Partition)
		if p == nil {
			p = &unopenedPartition
		}
		for i := range int(first.Count) {
			e := &rest[i].CommitRange
			raised, code := p.commitEntry(c.mb, e, first.End)
			accepted = accepted || raised
			afterEntry(c.im, p, e, i, raised, code, &c.out)
		}
		if accepted {
			afterPartition(c.im, c.mb, p, c.record.MaxSteps)
			c.st.putLowWatermark(c.offsetsOf(p), p, c.record.CommitTime, "")
		}
		c.out.at++
	}
}

// offsetsOf returns the offsets of the topic of a partition that was accepted.
func (c *rangeCommitter) offsetsOf(p *PartitionImage) *Offsets {
	if c.offsets == nil {
		c.acceptTopic(p)
	}
	return c.offsets
}

func (c *rangeCommitter) acceptTopic(p *PartitionImage) {
	// The image's own name is quicker to compare with that of the other partitions.
	c.topic = p.Topic
	c.offsets = c.st.offsetsOf(c.im, p.Topic, p.ID)
	c.accepted = true
}

// plainMetadata returns the metadata to be stored: only the plain form has any.
func (c *RangePartition) plainMetadata() string {
	if c.Form != CommitPlain {
		return ""
	}
	return c.Metadata
}

// commitRanges commits one partition, nil if it has no frontier, and reports whether any of it was accepted. If so, the caller stores the
// low watermark.
func commitRanges(im *Group, mb *RangeMember, p *PartitionImage, c *RangePartition, maxSteps int, out *refusals) bool {
	if p == nil {
		p = &unopenedPartition
	}
	accepted := false
	switch c.Form {
	case CommitFine:
		for i := range c.Entries {
			raised, code := p.commitEntry(mb, &c.Entries[i], c.End)
			accepted = accepted || raised
			afterEntry(im, p, &c.Entries[i], i, raised, code, out)
			if raised && mb.Plain && (c.Verbatim || p.Commits != nil) {
				im.storeLaneCommit(p, c.Entries[i].Range, c.Position.Offset, c.Metadata)
			}
		}
	case CommitCoarse:
		code := p.commitCoarse(mb, c)
		if accepted = code == None; !accepted {
			out.add(0, code)
		}
	case CommitPlain:
		code := p.commitPlain(mb, c)
		if accepted = code == None; !accepted {
			out.partition(code)
		}
	default:
		out.partition(InvalidRequest)
	}
	if accepted {
		afterPartition(im, mb, p, maxSteps)
	}
	return accepted
}

// afterEntry handles the outcome of commitEntry for range i of a partition.
func afterEntry(im *Group, p *PartitionImage, e *keyrange.CommitRange, i int, raised bool, code Code, out *refusals) {
	if raised && im.Staged != nil && p.Lanes != nil {
		overtakeRewinds(im.Staged, p.Topic, p.Partition, e.Range)
	}
	if raised && e.Reset && im.Staged != nil {
		im.lowerStaged(p, e.Range, e.Position)
	}
	if code != None {
		out.add(i, code)
	}
}

// afterPartition updates staged offsets and caps the frontier, once any range of a partition was accepted.
func afterPartition(im *Group, mb *RangeMember, p *PartitionImage, maxSteps int) {
	if plant.DroppedStep || plant.MergeHigher {
		plantCap(&p.Frontier, maxSteps)
	}
	if im.Staged != nil && mb.Plain && p.Lanes == nil { // raises of ranges need no order among themselves
		overtake(im.Staged, partitionSet{{p.Topic, p.Partition}: true})
	}
	p.capSteps(maxSteps)
}

// unopenedPartition stands for a partition without a frontier: it has no owner, so it is never written to.
var unopenedPartition PartitionImage

// checkSender finds the member that commits.
func (s *Ranges) checkSender(d *Precondition) (*RangeMember, Code) {
	if d.Simple {
		return nil, UnknownMemberID
	}
	i := s.im.MemberIndex(d.MemberID)
	if d.InstanceID != nil {
		if i < 0 || s.im.Members[i].InstanceID == nil || *s.im.Members[i].InstanceID != *d.InstanceID {
			if s.im.InstanceIndex(*d.InstanceID) >= 0 {
				return nil, FencedInstanceID
			}
			return nil, UnknownMemberID
		}
	}
	switch {
	case i < 0:
		return nil, UnknownMemberID
	case d.Generation < s.Members[i].Generation && ProfileOf(s.im.Members[i].Protocols) != nil:
		// A consumer group accepted an older epoch (KIP-1251), and was converted before the commit was applied.
	case s.Members[i].Generation != d.Generation:
		return nil, IllegalGeneration
	}
	return &s.Members[i], None
}

// commitEntry commits a range of the fine form, and reports whether the raise was accepted: a release may be refused alone.
func (p *PartitionImage) commitEntry(mb *RangeMember, e *keyrange.CommitRange, end int64) (bool, Code) {
	if mb.Plain {
		return p.commitLane(mb, e, end)
	}
	in, owner := p.Owners.At(e.Range.Lo)
	switch {
	case e.Range.Empty():
		return false, InvalidRequest
	case plant.RaiseWithoutLease && !e.Release && !owner.Free():
	case plant.ReleaseAfterReturn && e.Release && in.Covers(e.Range) && mb.Has(owner.Worker):
	case owner.Free() || owner.Lease != e.Lease || !in.Covers(e.Range) || !mb.Has(owner.Worker):
		if p.partlyOf(mb, e.Range) {
			return false, RebalanceInProgress // the member holds the range under a lease that it does not know yet
		}
		return false, IllegalGeneration
	}
	if code := p.checkOffset(e.Position, end); code != None {
		return false, code
	}
	if e.Reset {
		p.Frontier.Reset(e.Range, e.Position)
	} else {
		p.Frontier.Raise(e.Range, e.Position)
	}
	if !e.Release || plant.LostRelease {
		return true, None
	}
	if p.returningIn(e.Range) && !plant.ReleaseAfterReturn {
		return true, RebalanceInProgress // the range stays with its owner, which does not know that yet
	}
	if in.Lo < e.Range.Lo && e.Range.Hi < in.Hi && p.Owners.Len() >= MaxPieces {
		return true, RebalanceInProgress // the release would split the range in two
	}
	if err := p.Owners.Release(e.Range, owner); err != nil {
		return true, IllegalGeneration
	}
	p.endDrains(e.Range)
	return true, None
}

// MaxPieces limits the held ranges of a partition. At the limit no range may be released from the middle of another, because the remaining
// ranges would not fit into a frame.
const MaxPieces = 256

// partlyOf reports whether any of r is held by the member.
func (p *PartitionImage) partlyOf(mb *RangeMember, r keyrange.Range) bool {
	for _, owner := range p.Owners.In(r) {
		if mb.Has(owner.Worker) {
			return true
		}
	}
	return false
}

// checkOffset validates a committed offset against the log end offset, which is negative if unknown.
func (p *PartitionImage) checkOffset(at keyrange.Position, end int64) Code {
	switch {
	case at.Offset < 0 || end >= 0 && at.Offset > end:
		return OffsetOutOfRange
	case end < 0:
		if highest, _ := p.Frontier.High(keyrange.Whole()); at.Offset > highest.Offset {
			return CoordinatorLoadInProgress
		}
	}
	return None
}

// commitCoarse raises the ranges that a worker holds under leases that it has applied. Ranges granted since are left alone, so their
// records are not skipped.
func (p *PartitionImage) commitCoarse(mb *RangeMember, c *RangePartition) Code {
	w := mb.worker(c.Worker)
	if w == 0 {
		return IllegalGeneration
	}
	if code := p.checkOffset(c.Position, c.End); code != None {
		return code
	}
	covered := false
	for r, lease := range p.Owners.HeldBy(w) {
		if lease <= min(c.Applied, mb.Applied) || plant.CoarseLaterGrant {
			covered = true
			p.Frontier.Raise(r, c.Position)
		}
	}
	if !covered {
		return RebalanceInProgress
	}
	return None
}

// commitPlain commits one offset for all of the member's ranges in the partition. A plain member has the whole partition, and a commit
// below its last one rewinds the whole frontier.
func (p *PartitionImage) commitPlain(mb *RangeMember, c *RangePartition) Code {
	if c.Partition < 0 {
		return UnknownTopicOrPartition
	}
	synced := mb.Applied
	if c.Applied != 0 {
		synced = min(synced, c.Applied)
	}
	if mb.Plain {
		if lease, whole := p.WholeOf(mb); !whole || lease > synced || p.Lanes != nil {
			return RebalanceInProgress
		}
	}
	if code := p.checkOffset(c.Position, c.End); code != None {
		return code
	}
	if mb.Plain {
		p.moveWhole(c.Position)
		return None
	}
	covered := false
	for r, owner := range p.Owners.All() {
		if owner.Lease <= synced && mb.Has(owner.Worker) {
			covered = true
			p.Frontier.Raise(r, c.Position)
		}
	}
	if !covered {
		return RebalanceInProgress
	}
	return None
}

// moveWhole applies a plain member's offset to the whole partition.
func (p *PartitionImage) moveWhole(to keyrange.Position) {
	last := p.PlainAt
	if last < 0 {
		last = p.Frontier.LowWatermark().Offset
	}
	if to.Offset < last {
		p.Frontier.Reset(keyrange.Whole(), to)
	} else {
		p.Frontier.Raise(keyrange.Whole(), to)
	}
	p.PlainAt = to.Offset
}
