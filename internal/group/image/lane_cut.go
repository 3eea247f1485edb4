package image

import (
	"iter"
	"slices"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// LaneImage is the state of a partition that a group has split into lanes.
type LaneImage struct {
	// Starts is the cut: the first slot of each lane, ascending from 0. Ownership alone does not tell two adjacent lanes of one member
	// from their parent, and the member knows them under different numbers.
	Starts []uint32
	// Verified is a log end offset and its leader epoch, up to which the frontier is known to describe the log. Members cannot detect a
	// truncation of lanes, so the coordinator does.
	Verified keyrange.Position
	// Transactional says that the group commits in transactions, so a repeated record would be in its committed output twice.
	Transactional bool `json:",omitempty"`
}

// Cut yields the lanes of a partition, ascending, or the whole partition if it is not split or nil.
func (p *PartitionImage) Cut() iter.Seq[keyrange.Range] {
	return func(yield func(keyrange.Range) bool) {
		if p == nil || p.Lanes == nil {
			yield(keyrange.Whole())
			return
		}
		for i := range p.Lanes.Starts {
			if !yield(p.Lanes.at(i)) {
				return
			}
		}
	}
}

func (l *LaneImage) at(i int) keyrange.Range {
	r := keyrange.Range{Lo: l.Starts[i], Hi: keyrange.Whole().Hi}
	if i+1 < len(l.Starts) {
		r.Hi = l.Starts[i+1] - 1
	}
	return r
}

// LaneAt returns the range of [PartitionImage.Cut] that has a slot.
func (p *PartitionImage) LaneAt(slot uint32) keyrange.Range {
	if p == nil || p.Lanes == nil {
		return keyrange.Whole()
	}
	i, found := slices.BinarySearch(p.Lanes.Starts, slot)
	if !found {
		i--
	}
	return p.Lanes.at(i)
}

// valid reports whether the starts divide the partition into at least two lanes.
func (l *LaneImage) valid() bool {
	if len(l.Starts) < 2 || l.Starts[0] != 0 {
		return false
	}
	for i, start := range l.Starts[1:] {
		if start <= l.Starts[i] {
			return false
		}
	}
	return true
}

// SoleOwner returns the worker that holds all of r, with the newest of its leases; the free owner if there is none.
func (p *PartitionImage) SoleOwner(r keyrange.Range) keyrange.Owner {
	in, sole := p.Owners.At(r.Lo)
	if in.Hi >= r.Hi {
		return sole
	}
	for _, owner := range p.Owners.In(r) {
		if owner.Worker != sole.Worker {
			return keyrange.Owner{}
		}
		sole.Lease = max(sole.Lease, owner.Lease)
	}
	return sole
}

// FreeIn reports whether no slot of r has an owner.
func (p *PartitionImage) FreeIn(r keyrange.Range) bool {
	in, owner := p.Owners.At(r.Lo)
	return owner.Free() && in.Covers(r)
}

// DrainAt returns the drain of a slot, or nil.
func (p *PartitionImage) DrainAt(slot uint32) *DrainImage {
	if i := slices.IndexFunc(p.Drains, func(d DrainImage) bool { return d.Range.Has(slot) }); i >= 0 {
		return &p.Drains[i]
	}
	return nil
}

// IsPlain reports whether a worker stands for a plain member.
func (s *Ranges) IsPlain(w keyrange.Worker) bool {
	h, ok := s.Holders[w]
	return ok && s.Members[h.Member].Plain
}

// PlainHolds reports whether a plain member holds any slot of a partition.
func (s *Ranges) PlainHolds(p *PartitionImage) bool {
	for _, owner := range p.Owners.All() {
		if s.IsPlain(owner.Worker) {
			return true
		}
	}
	return false
}

// mayCut reports whether r can be a range of the cut. One that is no half needs a number, which no table of v0.3.0 has for it: so every
// release applies a grant alike.
func (st *State) mayCut(im *Group, p *PartitionImage, r keyrange.Range) bool {
	return isHalf(r) || st.LaneTable(p.Topic).Has(lane.Lane{Partition: p.Partition, Range: r}, im.Order)
}

// cutFor makes r a range of the cut, for a grant to a plain member. verified is used if that splits the partition.
func (p *PartitionImage) cutFor(r keyrange.Range, verified keyrange.Position) {
	if r == keyrange.Whole() {
		p.Lanes, p.Commits = nil, nil
		return
	}
	if p.Lanes == nil {
		p.Lanes = &LaneImage{Starts: []uint32{0}, Verified: verified}
	}
	p.Lanes.Starts = slices.DeleteFunc(p.Lanes.Starts, func(slot uint32) bool { return r.Lo < slot && slot <= r.Hi })
	// A half is cut out of a larger one by halving, so that the rest are halves too.
	for around := p.LaneAt(r.Lo); around != r && around.Covers(r) && isHalf(r) && isHalf(around); around = p.LaneAt(r.Lo) {
		_, high := lane.Halves(around)
		p.Lanes.cutAt(high.Lo)
	}
	p.Lanes.cutAt(r.Lo)
	p.Lanes.cutAt(r.Hi + 1) // after the last slot that is 0, a start of every cut
	p.cutOutParks(r)
	p.dropCommits(p.outdates)
}

func isHalf(r keyrange.Range) bool {
	_, ok := lane.Depth(r)
	return ok
}

func (l *LaneImage) cutAt(slot uint32) {
	if i, found := slices.BinarySearch(l.Starts, slot); !found {
		l.Starts = slices.Insert(l.Starts, i, slot)
	}
}

// applyLaneChange applies the kinds of change that only groups with lanes make.
func (st *State) applyLaneChange(im *Group, p *PartitionImage, c *RangeChange, now int64) {
	switch {
	case p.Lanes == nil && (c.Kind != ChangeAdvance || !p.IsParked(c.Range)):
	case c.Kind == ChangeTransactional:
		p.Lanes.Transactional = true
	case c.Kind == ChangeVerify:
		p.Lanes.Verified = c.Position
	case c.Kind == ChangeMergeRange && !im.Ranges.PlainHolds(p) && lane.IsPart(c.Range):
		p.cutFor(c.Range, p.Lanes.Verified)
	case c.Kind == ChangeMerge && !im.Ranges.PlainHolds(p):
		p.Lanes, p.Commits = nil, nil
	case c.Kind == ChangeCommitStart && im.Uncommitted(p):
		st.storeLowWatermark(im, p, now, "")
	case c.Kind == ChangeAdvance:
		if low, ok := p.Frontier.Low(c.Range); ok && low.Offset >= c.Until && p.advanceLane(c.Range, c.Position) {
			st.storeLowWatermark(im, p, now, "")
		}
	}
}

// acceptsLaneCommit reports whether a plain member's commit of a lane counts. The entry's lease is the newest that the member knew of.
// The drain of a lane has an offset only after a truncation: positions above it belong to the lost log.
func (p *PartitionImage) acceptsLaneCommit(mb *RangeMember, e *keyrange.CommitRange) bool {
	if p.Lanes == nil || p.LaneAt(e.Range.Lo) != e.Range {
		return false
	}
	if owner := p.SoleOwner(e.Range); !mb.Has(owner.Worker) || owner.Lease > min(mb.Applied, e.Lease) {
		return false
	}
	d := p.DrainAt(e.Range.Lo)
	return d == nil || d.Until < 0 || e.Position.Offset <= d.Until || plant.LateLaneCommit
}

// commitLane is commitEntry for a plain member. A commit that does not count is dropped without an error: applications that keep a map of
// offsets send their former lanes for ever, and an error would make them rejoin after every poll.
func (p *PartitionImage) commitLane(mb *RangeMember, e *keyrange.CommitRange, end int64) (bool, Code) {
	if !p.acceptsLaneCommit(mb, e) {
		return false, None
	}
	if code := p.checkOffset(e.Position, end); code != None {
		return false, code
	}
	p.Frontier.Reset(e.Range, e.Position) // as in Kafka, the last commit wins
	return true, None
}

// Uncommitted reports whether a partition was opened by ChangeOpenUncommitted, and has had no commit since.
func (im *Group) Uncommitted(p *PartitionImage) bool {
	_, ok := im.Committed(p.Topic, p.ID, p.Partition)
	return !ok
}

// openUncommitted gives a partition a frontier, so that it can have an owner, but the committed offset -1: the plain member that holds it
// starts by its own auto.offset.reset, which the coordinator does not know.
func (st *State) openUncommitted(im *Group, topic string, id TopicID, partition int32, now int64) {
	_, committed := im.Committed(topic, id, partition)
	if _, withoutID := im.Committed(topic, TopicID{}, partition); committed || withoutID {
		st.openFrontier(im, topic, id, partition, logBeginning, now)
		return
	}
	if partition < 0 || im.Ranges.Partition(topic, id, partition) != nil {
		return
	}
	o := st.offsetsOf(im, topic, id)
	im.Ranges.insert(&PartitionImage{
		Topic: o.Topic.Name, ID: id, Partition: partition, Frontier: keyrange.NewFrontier(logBeginning), LowSince: now, PlainAt: -1,
	})
	o.grow(int(partition)+1, 1)
	if o.put(&OffsetPartition{Partition: partition, LeaderEpoch: -1, Offset: -1}, now, -1) {
		st.offsets++
	}
}

var logBeginning = keyrange.Position{LeaderEpoch: keyrange.NoLeaderEpoch}

// splitEmpty splits a partition without a commit. Its frontier is the start of the lanes that have no commit once another has one.
func (im *Group) splitEmpty(p *PartitionImage, c *RangeChange) {
	if lane.IsPart(c.Range) && im.Uncommitted(p) && p.Lanes == nil && p.Owners.Len() == 0 {
		p.Frontier = keyrange.NewFrontier(keyrange.Position{Offset: c.Position.Offset, LeaderEpoch: keyrange.NoLeaderEpoch})
		p.cutFor(c.Range, c.Position)
	}
}

// untouched reports whether a partition is as openUncommitted, splitEmpty or a negative commit has left it, given its committed offset.
func (p *PartitionImage) untouched(committed int64) bool {
	return committed < 0 && p.Frontier.Len() == 1
}

// closeUncommitted forgets the partitions without a commit, when a range group ends.
func (st *State) closeUncommitted(im *Group) {
	for _, p := range slices.Clone(im.Ranges.Partitions) {
		if im.Uncommitted(p) && !p.HasParks() && !im.Undecided(p.Topic, p.Partition, keyrange.Whole()) {
			st.closePartition(im, p)
		}
	}
}

// PlainHoldsAny reports whether a plain member of a range group holds a part of one of the partitions.
func (st *State) PlainHoldsAny(im *Group, set PartitionSet) bool {
	id := st.PresentID(set.Topic, TopicID{})
	return im.IsRange() && slices.ContainsFunc(set.Partitions, func(number int32) bool {
		p := im.Ranges.Partition(set.Topic, id, number)
		return p != nil && im.Ranges.PlainHolds(p)
	})
}
