package image

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Kafka returns a commit as it was sent. A frontier cannot: it has neither metadata nor negative offsets, and the daemon advances it. So
// such a commit is stored verbatim beside the frontier.

// LaneCommit is the last commit of a lane, as OffsetFetch returns it.
type LaneCommit struct {
	Range    keyrange.Range
	Offset   int64 // negative: the member starts by its reset policy
	Metadata string
	// Constant says that Metadata does not depend on the offset, so that Offset follows an advance.
	Constant bool
	// Frontier is the lane's lowest offset for which the commit stands. Only an advance moves both.
	Frontier int64
}

// LaneCommit returns the committed offset and metadata of a range, in a partition that has a commit.
func (p *PartitionImage) LaneCommit(r keyrange.Range) LaneCommit {
	if c := p.storedCommit(r); c != nil {
		return *c
	}
	low, _ := p.Frontier.Low(r)
	return LaneCommit{Range: r, Offset: low.Offset, Frontier: low.Offset}
}

// storedCommit returns nil if a lane has no verbatim commit.
func (p *PartitionImage) storedCommit(r keyrange.Range) *LaneCommit {
	for i := range p.Commits {
		if c := &p.Commits[i]; c.Range == r && !p.outdates(*c) {
			return c
		}
	}
	return nil
}

func (p *PartitionImage) outdates(c LaneCommit) bool {
	low, _ := p.Frontier.Low(c.Range)
	return p.Lanes == nil || p.LaneAt(c.Range.Lo) != c.Range || low.Offset != c.Frontier
}

func (p *PartitionImage) dropCommits(drop func(LaneCommit) bool) {
	p.Commits = slices.DeleteFunc(p.Commits, drop)
	if len(p.Commits) == 0 {
		p.Commits = nil
	}
}

// storeLaneCommit replaces the verbatim commit of a lane, whose frontier has just been committed.
func (im *Group) storeLaneCommit(p *PartitionImage, r keyrange.Range, offset int64, metadata string) {
	var last LaneCommit
	if i := slices.IndexFunc(p.Commits, func(c LaneCommit) bool { return c.Range == r }); i >= 0 {
		last = p.Commits[i]
	}
	p.dropCommits(func(c LaneCommit) bool { return !c.Range.Overlap(r).Empty() })
	low, _ := p.Frontier.Low(r)
	if metadata == "" && offset >= 0 || offset > low.Offset || p.LaneAt(r.Lo) != r {
		return
	}
	c := LaneCommit{Range: r, Offset: offset, Metadata: keepString(last.Metadata, metadata), Frontier: low.Offset}
	repeated := metadata == last.Metadata && (last.Constant || offset != last.Offset)
	if offset >= 0 && (repeated || im.MemberIndex(metadata) >= 0) { // franz-go sends its member id
		c.Constant, c.Offset = true, low.Offset
	}
	p.Commits = append(p.Commits, c)
}

// advanceLane raises a lane over offsets at which it has no record, and reports whether it has moved.
func (p *PartitionImage) advanceLane(r keyrange.Range, to keyrange.Position) bool {
	c := p.storedCommit(r)
	if !p.Frontier.Raise(r, to) {
		return false
	}
	if c != nil {
		c.Frontier = max(c.Frontier, to.Offset)
		if c.Constant {
			c.Offset = c.Frontier
		}
	}
	return true
}

func cloneCommits(from []LaneCommit) []LaneCommit {
	to := slices.Clone(from)
	for i := range to {
		to[i].Metadata = strings.Clone(to[i].Metadata)
	}
	return to
}

// commitVerbatim stores an offset of a real partition, which the member need not hold, and which may have no frontier. It never sets
// another member's partition back, and leaves the lanes and ranges of others alone.
func (c *rangeCommitter) commitVerbatim(p *PartitionImage, from *RangePartition) {
	if from.Partition < 0 {
		c.out.partition(UnknownTopicOrPartition)
		return
	}
	if c.im.undoesReset(&c.record.Precondition) {
		return
	}
	at := OffsetPartition{Partition: from.Partition, LeaderEpoch: from.Position.LeaderEpoch, Offset: from.Position.Offset, Metadata: from.Metadata}
	if p != nil {
		if !c.moveVerbatim(p, from.Position) {
			return
		}
		p.LowSince = c.record.CommitTime
		if low := p.Frontier.LowWatermark(); at.Offset >= 0 {
			at.Offset, at.LeaderEpoch = low.Offset, low.LeaderEpoch
		}
	}
	c.accepted = true
	overtake(c.im.Staged, partitionSet{{c.topic, at.Partition}: true})
	o := c.st.offsetsOf(c.im, c.topic, c.id)
	o.grow(int(at.Partition)+1, 1)
	if o.commit(&at, c.record.CommitTime, -1) {
		c.st.offsets++
	}
}

// moveVerbatim reports whether the frontier takes the position.
func (c *rangeCommitter) moveVerbatim(p *PartitionImage, to keyrange.Position) bool {
	foreign := false
	for _, owner := range p.Owners.All() {
		if owner.Free() || c.mb.Has(owner.Worker) {
			continue
		}
		if p.Lanes != nil || !c.im.Ranges.IsPlain(owner.Worker) || to.Offset <= p.Frontier.LowWatermark().Offset {
			return false
		}
		foreign = true
	}
	switch {
	case p.Lanes == nil && p.withholds(): // the offset says nothing of records that the member was not given
		return false
	case foreign:
		p.Frontier.Raise(keyrange.Whole(), to)
		p.PlainAt = -1
	case p.Lanes == nil && to.Offset < 0:
		p.Frontier, p.PlainAt = keyrange.NewFrontier(logBeginning), -1
	case p.Lanes == nil && p.Frontier.Len() == 1:
		p.Frontier, p.PlainAt = keyrange.NewFrontier(to), to.Offset
	case p.Lanes == nil:
		p.moveWhole(to)
	case to.Offset < 0 || slices.ContainsFunc(p.Drains, func(d DrainImage) bool { return d.Until >= 0 }): // see acceptsLaneCommit
		return false
	default:
		to.LeaderEpoch = keyrange.NoLeaderEpoch // in a lane, the client's would count as evidence of the log
		for r := range p.Cut() {
			if waits := p.IsParked(r) || p.FreeIn(r) && len(p.ParksIn(r)) > 0; !waits {
				p.Frontier.Reset(r, to)
			}
		}
		p.Commits = nil
	}
	return true
}
