package image

import (
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

func (g *modelGroup) commit(r *RangeCommit) Outcome {
	mb := g.member(r.Precondition.MemberID)
	switch {
	case mb == nil:
		return Outcome{Code: UnknownMemberID, Stale: true}
	case mb.epoch != r.Precondition.Generation:
		return Outcome{Code: IllegalGeneration, Stale: true}
	}
	var codes []Code
	var refused [][]RefusedRange
	for i := range r.Topics[0].Partitions {
		c := &r.Topics[0].Partitions[i]
		code, ranges, taken := g.commitOne(mb, c)
		codes, refused = append(codes, code), append(refused, ranges)
		if taken {
			metadata := ""
			if c.Form == CommitPlain {
				metadata = c.Metadata
			}
			g.show(c.Partition, r.CommitTime, metadata)
		}
	}
	o := Outcome{Partitions: codes, Refused: refused}
	if !slices.ContainsFunc(codes, func(c Code) bool { return c != None }) {
		o.Partitions = nil
	}
	if !slices.ContainsFunc(refused, func(r []RefusedRange) bool { return len(r) > 0 }) {
		o.Refused = nil
	}
	return o
}

func (g *modelGroup) commitOne(mb *modelMember, c *RangePartition) (Code, []RefusedRange, bool) {
	p := g.parts[c.Partition]
	if p == nil {
		p = &modelPart{}
	}
	high := int64(0)
	for _, cell := range p.cells {
		high = max(high, cell.at.Offset)
	}
	bound := func(at keyrange.Position) Code {
		switch {
		case at.Offset < 0 || c.End != EndUnknown && at.Offset > c.End:
			return OffsetOutOfRange
		case c.End == EndUnknown && at.Offset > high:
			return CoordinatorLoadInProgress
		}
		return None
	}
	switch c.Form {
	case CommitFine:
		if mb.plain {
			return None, nil, false // it names lanes, and the model's ranges are none: dropped
		}
		return g.commitFine(p, mb, c, bound)
	case CommitCoarse:
		w := mb.number(c.Worker)
		if w == 0 {
			return RebalanceInProgress, []RefusedRange{{0, IllegalGeneration}}, false
		}
		if code := bound(c.Position); code != None {
			return code, []RefusedRange{{0, code}}, false
		}
		covered := false
		for i := range p.cells {
			if cell := &p.cells[i]; cell.owner.Worker == w && cell.owner.Lease <= c.Applied && cell.owner.Lease <= mb.applied {
				covered = true
				raise(cell, c.Position)
			}
		}
		if !covered {
			return RebalanceInProgress, []RefusedRange{{0, RebalanceInProgress}}, false
		}
		return None, nil, true
	case CommitPlain:
	}
	return g.commitWhole(p, mb, c, bound)
}

func (g *modelGroup) commitFine(p *modelPart, mb *modelMember, c *RangePartition, bound func(keyrange.Position) Code) (Code, []RefusedRange, bool) {
	worst, refused, taken := None, []RefusedRange(nil), false
	rank := []Code{None, RebalanceInProgress, CoordinatorLoadInProgress, OffsetOutOfRange}
	for i, e := range c.Entries {
		all, some, owner, returning := true, false, keyrange.Owner{}, false
		p.each(e.Range, func(cell *modelCell) {
			if owner.Free() {
				owner = cell.owner
			}
			all = all && cell.owner == owner && mb.has(owner.Worker) && owner.Lease == e.Lease
			some = some || mb.has(cell.owner.Worker)
			returning = returning || cell.returning
		})
		code := bound(e.Position)
		switch {
		case e.Range.Empty():
			code = InvalidRequest
		case !all && some:
			code = RebalanceInProgress
		case !all:
			code = IllegalGeneration
		case code == None:
			taken = true
			p.each(e.Range, func(cell *modelCell) {
				if e.Reset {
					cell.at = e.Position
				} else {
					raise(cell, e.Position)
				}
				if e.Release && !returning {
					p.release(cell)
				}
			})
			if e.Release && returning {
				code = RebalanceInProgress
			}
		}
		if code == None {
			continue
		}
		refused = append(refused, RefusedRange{i, code})
		if code == InvalidRequest {
			rank[3] = InvalidRequest
			if worst == OffsetOutOfRange {
				continue
			}
			worst = code
			continue
		}
		if code == IllegalGeneration {
			code = RebalanceInProgress
		}
		if worst != InvalidRequest && slices.Index(rank, code) > slices.Index(rank, worst) {
			worst = code
		}
	}
	return worst, refused, taken
}

func (g *modelGroup) commitWhole(p *modelPart, mb *modelMember, c *RangePartition, bound func(keyrange.Position) Code) (Code, []RefusedRange, bool) {
	synced := mb.applied
	if c.Applied != 0 {
		synced = min(synced, c.Applied)
	}
	all, some := true, false
	for _, cell := range p.cells {
		known := mb.has(cell.owner.Worker) && cell.owner.Lease <= synced
		all, some = all && known, some || known
	}
	if c.Partition < 0 {
		return UnknownTopicOrPartition, nil, false
	}
	if mb.plain && !all {
		return RebalanceInProgress, nil, false
	}
	if code := bound(c.Position); code != None {
		return code, nil, false
	}
	if !some {
		return RebalanceInProgress, nil, false
	}
	if !mb.plain {
		for i := range p.cells {
			if cell := &p.cells[i]; mb.has(cell.owner.Worker) && cell.owner.Lease <= synced {
				raise(cell, c.Position)
			}
		}
		return None, nil, true
	}
	last := p.plainAt
	if last < 0 {
		last = p.low()
	}
	for i := range p.cells {
		if c.Position.Offset < last {
			p.cells[i].at = c.Position
		} else {
			raise(&p.cells[i], c.Position)
		}
	}
	p.plainAt = c.Position.Offset
	return None, nil, true
}

// classic is an OffsetCommit by the member; simple without one.
func (g *modelGroup) classic(r *OffsetCommit) Outcome {
	at := r.Topics[0].Partitions[0]
	if g.active {
		return g.commit(&RangeCommit{Precondition: r.Precondition, CommitTime: r.CommitTime, Topics: []RangeTopic{{Partitions: []RangePartition{{
			Partition: at.Partition, Form: CommitPlain, End: max(at.Offset, 0), Metadata: at.Metadata,
			Position: keyrange.Position{Offset: at.Offset, LeaderEpoch: at.LeaderEpoch},
		}}}}})
	}
	switch {
	case r.Precondition.Simple && len(g.members) > 0:
		return Outcome{Code: UnknownMemberID, Stale: true}
	case r.Precondition.Simple:
	case !g.exists:
		return Outcome{Code: GroupIDNotFound, Stale: true}
	case g.member(r.Precondition.MemberID) == nil:
		return Outcome{Code: UnknownMemberID, Stale: true}
	case r.Precondition.Generation != g.generation:
		return Outcome{Code: IllegalGeneration, Stale: true}
	}
	g.exists = true
	if p := g.parts[at.Partition]; p != nil {
		before := p.low()
		for i := range p.cells {
			raise(&p.cells[i], keyrange.Position{Offset: at.Offset, LeaderEpoch: at.LeaderEpoch})
		}
		if r.Precondition.Simple || at.Offset < before || p.uniform() {
			delete(g.parts, at.Partition)
		} else if at.Offset > before {
			p.lowSince = r.CommitTime
		}
	}
	g.views[at.Partition] = modelView{at.Offset, at.Metadata, r.CommitTime}
	return Outcome{}
}
