package image

import (
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// applyRangeCommit raises the frontiers of a range group, and frees what is given back with it. What is refused is
// refused alone.
func (st *State) applyRangeCommit(r *RangeCommit) Outcome {
	im := st.groups[r.Group]
	if !im.IsRange() {
		return st.applyStrayCommit(im, r)
	}
	mb, code := im.Ranges.guard(&r.Guard)
	if code != None {
		return Outcome{Code: code, Stale: true}
	}
	c := rangeCommitter{st: st, im: im, mb: mb, record: r, out: refusals{topics: r.Topics}}
	for i := range r.Topics {
		t := &r.Topics[i]
		c.topic, c.id, c.offsets = t.Name, st.PresentID(t.Name, t.ID), nil
		if t.Compact != nil {
			c.commitCompact(t.Compact)
		} else {
			c.commitPartitions(t.Partitions)
		}
	}
	if c.taken {
		st.touch(im)
	}
	return Outcome{Partitions: c.out.codes, Refused: c.out.ranges}
}

// rangeCommitter applies the partitions of one commit in their order.
type rangeCommitter struct {
	st     *State
	im     *Group
	mb     *RangeMember
	record *RangeCommit
	out    refusals
	next   int // see findNear
	taken  bool

	topic   string
	id      TopicID
	offsets *Offsets // of the topic, once a partition is taken
}

func (c *rangeCommitter) commitPartitions(partitions []RangePartition) {
	for i := range partitions {
		from := &partitions[i]
		if p := c.im.Ranges.findNear(&c.next, c.topic, &c.id, from.Partition); commitRanges(c.im, c.mb, p, from, c.record.MaxSteps, &c.out) {
			c.st.putLowWatermark(c.offsetsOf(p), p, c.record.CommitTime, from.plainMetadata())
		}
		c.out.at++
	}
}

func (c *rangeCommitter) commitCompact(rest []CompactRange) {
	for ; len(rest) > 0; rest = rest[rest[0].Count:] {
		first, taken := &rest[0], false
		p := c.im.Ranges.findNear(&c.next, c.topic, &c.id, first.Partition)
		if p == nil {
			p = &unopenedPartition
		}
		for i := range int(first.Count) {
			e := &rest[i].CommitRange
			took, code := p.commitEntry(c.mb, e, first.End)
			taken = taken || took
			followEntry(c.im, p, e, i, took, code, &c.out)
		}
		if taken {
			followPartition(c.im, c.mb, p, c.record.MaxSteps)
			c.st.putLowWatermark(c.offsetsOf(p), p, c.record.CommitTime, "")
		}
		c.out.at++
	}
}

// offsetsOf returns the offsets of the topic of a partition that was taken.
func (c *rangeCommitter) offsetsOf(p *PartitionImage) *Offsets {
	if c.offsets == nil {
		c.takeTopic(p)
	}
	return c.offsets
}

func (c *rangeCommitter) takeTopic(p *PartitionImage) {
	// The image's own name is quicker to compare with that of the other partitions.
	c.topic, c.offsets, c.taken = p.Topic, c.st.offsetsOf(c.im, p.Topic, p.ID), true
}

// plainMetadata returns the metadata to be stored: only the plain form has any.
func (c *RangePartition) plainMetadata() string {
	if c.Form != CommitPlain {
		return ""
	}
	return c.Metadata
}

// commitRanges commits one partition, nil if it has no frontier, and tells whether any of it was taken. If so, the caller stores
// the low watermark.
func commitRanges(im *Group, mb *RangeMember, p *PartitionImage, c *RangePartition, maxSteps int, out *refusals) bool {
	if p == nil {
		p = &unopenedPartition
	}
	taken := false
	switch c.Form {
	case CommitFine:
		for i := range c.Entries {
			took, code := p.commitEntry(mb, &c.Entries[i], c.End)
			taken = taken || took
			followEntry(im, p, &c.Entries[i], i, took, code, out)
		}
	case CommitCoarse:
		code := p.commitCoarse(mb, c)
		if taken = code == None; !taken {
			out.add(0, code)
		}
	case CommitPlain:
		code := p.commitPlain(mb, c)
		if taken = code == None; !taken {
			out.partition(code)
		}
	default:
		out.partition(InvalidRequest)
	}
	if taken {
		followPartition(im, mb, p, maxSteps)
	}
	return taken
}

// followEntry does what follows from the outcome of commitEntry for a partition's range i.
func followEntry(im *Group, p *PartitionImage, e *keyrange.CommitRange, i int, took bool, code Code, out *refusals) {
	if took && e.Reset && im.Staged != nil {
		im.lowerStaged(p, e.Range, e.Position)
	}
	if code != None {
		out.add(i, code)
	}
}

// followPartition does what follows once any of a partition was taken.
func followPartition(im *Group, mb *RangeMember, p *PartitionImage, maxSteps int) {
	if plant.DroppedStep || plant.MergeHigher {
		plantCap(&p.Frontier, maxSteps)
	}
	if im.Staged != nil && mb.Plain { // raises of ranges need no order among themselves
		overtake(im.Staged, partitionSet{{p.Topic, p.Partition}: true})
	}
	p.Frontier.Cap(maxSteps)
}

// unopenedPartition stands for a partition without a frontier: nobody holds any of it, so it is never written to.
var unopenedPartition PartitionImage

// guard finds the member that commits.
func (s *Ranges) guard(d *Guard) (*RangeMember, Code) {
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
		// A consumer group has let an older epoch pass (KIP-1251), and was converted before the commit is applied.
	case s.Members[i].Generation != d.Generation:
		return nil, IllegalGeneration
	}
	return &s.Members[i], None
}

// commitEntry commits a range of the fine form, and tells whether the raise was taken: a release may be refused alone.
func (p *PartitionImage) commitEntry(mb *RangeMember, e *keyrange.CommitRange, end int64) (bool, Code) {
	in, owner := p.Owners.At(e.Range.Lo)
	switch {
	case e.Range.Empty():
		return false, InvalidRequest
	case plant.RaiseWithoutLease && !e.Release && !owner.Free():
	case plant.ReleaseAfterReturn && e.Release && in.Covers(e.Range) && mb.Has(owner.Worker):
	case owner.Free() || owner.Lease != e.Lease || !in.Covers(e.Range) || !mb.Has(owner.Worker):
		if p.partlyOf(mb, e.Range) {
			return false, RebalanceInProgress // it is the member's, under a lease that it has yet to learn
		}
		return false, IllegalGeneration
	}
	if code := p.bound(e.Position, end); code != None {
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
		return true, RebalanceInProgress // it stays with its owner, who has yet to learn that
	}
	if in.Lo < e.Range.Lo && e.Range.Hi < in.Hi && p.Owners.Len() >= MaxPieces {
		return true, RebalanceInProgress // it would leave one more piece
	}
	if err := p.Owners.Release(e.Range, owner); err != nil {
		return true, IllegalGeneration
	}
	p.endDrains(e.Range)
	return true, None
}

// MaxPieces is how many ranges of a partition may be held, beyond which none is given back out of the middle of another: a
// frame would have no room for what is left.
const MaxPieces = 256

// partlyOf tells whether any of r is held by the member.
func (p *PartitionImage) partlyOf(mb *RangeMember, r keyrange.Range) bool {
	for _, owner := range p.Owners.In(r) {
		if mb.Has(owner.Worker) {
			return true
		}
	}
	return false
}

// bound tells why an offset cannot be one up to which all is processed.
func (p *PartitionImage) bound(at keyrange.Position, end int64) Code {
	switch {
	case at.Offset < 0 || end >= 0 && at.Offset > end:
		return OffsetOutOfRange
	case end < 0:
		if known, _ := p.Frontier.High(keyrange.Whole()); at.Offset > known.Offset {
			return CoordinatorLoadInProgress
		}
	}
	return None
}

// commitCoarse raises what a worker holds under leases that it knew. What it was granted meanwhile is not skipped.
func (p *PartitionImage) commitCoarse(mb *RangeMember, c *RangePartition) Code {
	w := mb.worker(c.Worker)
	if w == 0 {
		return IllegalGeneration
	}
	if code := p.bound(c.Position, c.End); code != None {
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

// commitPlain commits one offset for all that the member holds of the partition. Of a plain member that is all of it, and
// a commit below its last one takes all of it back: a rewind.
func (p *PartitionImage) commitPlain(mb *RangeMember, c *RangePartition) Code {
	if c.Partition < 0 {
		return UnknownTopicOrPartition
	}
	synced := mb.Applied
	if c.Applied != 0 {
		synced = min(synced, c.Applied)
	}
	if mb.Plain {
		if lease, whole := p.WholeOf(mb); !whole || lease > synced {
			return RebalanceInProgress
		}
	}
	if code := p.bound(c.Position, c.End); code != None {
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

// moveWhole takes a plain member's offset of the whole partition.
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

// applyStrayCommit takes a commit that was decided on while the group was a range group, or that creates a group: its plain
// partitions go the classic way, and nobody holds a range.
func (st *State) applyStrayCommit(im *Group, r *RangeCommit) Outcome {
	if code := im.guardOffsets(&r.Guard, r.partitions()); code != None {
		return Outcome{Code: code, Stale: true}
	}
	if im == nil {
		im = st.imageOf(r.Group)
	}
	out, at := refusals{topics: r.Topics}, 0
	for i := range r.Topics {
		t := &r.Topics[i]
		for _, c := range t.Expanded() {
			out.at = at
			at++
			switch c.Form {
			case CommitPlain:
				plain := OffsetTopic{Name: t.Name, ID: t.ID, Partitions: []OffsetPartition{{
					Partition: c.Partition, LeaderEpoch: c.Position.LeaderEpoch, Offset: c.Position.Offset, Metadata: c.Metadata,
				}}}
				im.overtakeOffsets(plain)
				if !st.putTopic(im, &plain, r.CommitTime, -1, r.Guard.Simple) {
					out.partition(UnknownTopicOrPartition)
				}
			case CommitCoarse:
				out.add(0, IllegalGeneration)
			case CommitFine:
				for k := range c.Entries {
					out.add(k, IllegalGeneration)
				}
			default:
				out.partition(InvalidRequest)
			}
		}
	}
	st.touch(im)
	return Outcome{Partitions: out.codes, Refused: out.ranges}
}

// applyCommitToRanges takes a classic commit that found its group a range group: each partition is committed as a plain one.
func (st *State) applyCommitToRanges(im *Group, r *OffsetCommit) Outcome {
	mb, code := im.Ranges.guard(&r.Guard)
	if code != None {
		return Outcome{Code: code, Stale: true}
	}
	at, taken := 0, false
	total := 0
	for i := range r.Topics {
		total += len(r.Topics[i].Partitions)
	}
	out := refusals{total: total}
	for i := range r.Topics {
		t := &r.Topics[i]
		id := st.PresentID(t.Name, t.ID)
		for j := range t.Partitions {
			from := &t.Partitions[j]
			c := RangePartition{
				Partition: from.Partition, Form: CommitPlain, Metadata: from.Metadata, End: max(from.Offset, 0),
				Position: keyrange.Position{Offset: from.Offset, LeaderEpoch: from.LeaderEpoch},
			}
			out.at = at
			at++
			if p := im.Ranges.Partition(t.Name, id, c.Partition); commitRanges(im, mb, p, &c, maxClassicSteps, &out) {
				st.storeLowWatermark(im, p, r.CommitTime, c.Metadata)
				taken = true
			}
		}
	}
	if taken {
		st.touch(im)
	}
	return Outcome{Partitions: out.codes}
}

// maxClassicSteps is beyond what a plain commit could leave of steps.
const maxClassicSteps = 1<<31 - 1
