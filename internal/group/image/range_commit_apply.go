package image

import (
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file applies a commit to a range group. Progress in a partition is a frontier, which has an offset for each slot of the key space.
// Ownership says which worker holds which slots, and under which lease. The leader proposes many commits at once, and ownership may change
// before one is applied. So it is here, in log order, that a commit is accepted or refused.
//
// For example, a partition is at offset 50 in all slots. Worker A holds the lower half under lease 3, and worker B the upper half. A
// commits offset 80 for its half, and releases it. The frontier is now 80 in the lower half and 50 in the upper one, and the partition's
// committed offset is the lowest, 50. The lower half is granted to B under lease 4. A late commit of A under lease 3 is then refused, and B
// begins at 80.
//
// applyRangeCommit takes these steps:
//
//  1. checkSender finds the member, and checks its instance id and generation. If that fails, the whole record is refused.
//  2. Each partition is committed in its form. The fine form names ranges with their leases (commitEntry). The coarse form has one offset
//     for all that a worker holds (commitCoarse), and the plain form one for all that a member holds (commitPlain).
//  3. Offsets that open transactions have staged are adjusted, so that their later commit does not undo a reset or a consumer's newer
//     commit.
//  4. The frontier is capped at the record's number of steps, and its low watermark becomes the partition's committed offset.
//
// The invariants are:
//
//   - A worker moves only slots that it holds, under a lease that it knows of. Otherwise it could pass records that it has never fetched.
//   - A worker's commit only raises the frontier, unless it is marked as a reset. A plain member may also rewind, as in Kafka.
//   - No offset is accepted beyond the log end that the record carries. If that is unknown, none is accepted beyond the frontier's highest.
//   - Capping only lowers offsets. It can repeat records, but skips none.
//   - The result depends only on the record and the image, and is the same for the compact form and the general one.
//
// The exception to the checks of ownership and of the log end is a plain member's verbatim commit; see [rangeCommitter.commitVerbatim]. The
// conditions on package plant are faults that the simulations must find. They are false in a normal build.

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
	r = st.screenVerbatim(im, r)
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
	next     int // where findNear looks first for the next partition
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

// commitRanges commits one partition in the general form, and reports whether any of it was accepted. If so, the caller stores the low
// watermark. p is nil if the partition has no frontier.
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

// afterEntry follows commitEntry for the range with index i. It keeps open transactions from undoing an accepted commit of a lane, or a
// reset, and notes a refusal.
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
	// A consumer's commit of a whole partition overrides the offsets that were staged before it, as in Kafka. Workers need no such order,
	// since raising a range gives the same result in any order.
	if im.Staged != nil && mb.Plain && p.Lanes == nil {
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

// commitEntry commits one range of the fine form, and releases it if the entry says so. It reports whether the offset was accepted. The
// code may be an error even then, because the release can be refused by itself.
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
		return true, RebalanceInProgress // the revocation was called off, which the owner does not know yet
	}
	if in.Lo < e.Range.Lo && e.Range.Hi < in.Hi && p.Owners.Len() >= MaxPieces {
		return true, RebalanceInProgress // releasing the middle of a range would leave more pieces than the limit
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

// checkOffset checks a committed offset against the log end offset, which is negative if it is unknown. An offset beyond the whole frontier
// cannot be checked then, and gets an error that clients retry.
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
	// synced is the newest lease that the member knew of when it sent the commit. The offset says nothing of ranges that it was granted
	// later.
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

// moveWhole applies a plain member's offset to the whole partition. Slots may be ahead of that member, from the time when they had other
// owners, and an ordinary commit leaves them there. An offset below the member's last one is a rewind, and sets all slots back.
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
