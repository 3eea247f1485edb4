package image

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// AssignmentOf returns the assignment of a member of a range group; nil if there is no such member. A returning range is shown as draining
// until it has its new lease.
func AssignmentOf(im *Group, memberID string, maxSteps int, readCommitted bool) *RangeAssignment {
	if !im.IsRange() {
		return nil
	}
	s := im.Ranges
	mb := s.Member(memberID)
	if mb == nil {
		return nil
	}
	return im.assignmentIn(s.Partitions, mb, maxSteps, readCommitted)
}

// AssignmentsOf is [AssignmentOf] for all members of a range group, in their order. Its cost grows with the ranges, not with members times
// partitions.
func AssignmentsOf(im *Group, maxSteps int, readCommitted bool) []*RangeAssignment {
	s := im.Ranges
	held := make([][]*PartitionImage, len(s.Members))
	for _, p := range s.Partitions {
		for _, owner := range p.Owners.All() {
			h, ok := s.Holders[owner.Worker]
			if !ok {
				continue
			}
			if list := held[h.Member]; len(list) == 0 || list[len(list)-1] != p {
				held[h.Member] = append(list, p)
			}
		}
	}
	all := make([]*RangeAssignment, len(s.Members))
	for i := range all {
		all[i] = im.assignmentIn(held[i], &s.Members[i], maxSteps, readCommitted)
	}
	return all
}

// assignmentIn returns a member's part of some partitions, which are in the order of the image.
func (im *Group) assignmentIn(partitions []*PartitionImage, mb *RangeMember, maxSteps int, readCommitted bool) *RangeAssignment {
	a := &RangeAssignment{Range: !mb.Plain, Epoch: mb.Applied, ReadCommitted: readCommitted, MaxSteps: maxSteps}
	places := make(map[keyrange.Worker]int, len(mb.Workers))
	for i := range mb.Workers {
		a.Workers = append(a.Workers, mb.Workers[i].ID)
		places[mb.Workers[i].Number] = i
	}
	var last *PartitionImage
	outdated := false
	for _, p := range partitions {
		if last == nil || last.Topic != p.Topic || last.ID != p.ID {
			outdated = im.outdated(p)
		}
		last = p
		if outdated {
			continue
		}
		ranges := p.assigned(mb, places)
		if len(ranges) == 0 {
			continue
		}
		if n := len(a.Topics); n == 0 || a.Topics[n-1].Topic != p.Topic {
			a.Topics = append(a.Topics, AssignedTopic{Topic: p.Topic})
		}
		t := &a.Topics[len(a.Topics)-1]
		t.Partitions = append(t.Partitions, AssignedPartition{Partition: p.Partition, Ranges: ranges})
	}
	return a
}

// outdated reports whether a partition is of a topic that was deleted or recreated.
func (im *Group) outdated(p *PartitionImage) bool {
	i, ok := im.TopicIndex(p.Topic, p.ID)
	if !ok {
		return true
	}
	return im.Topics[i].Topic.Disowns(p.ID)
}

// assigned lists the ranges of a member's workers in the partition. A plain member holds the whole partition, or lanes of it.
func (p *PartitionImage) assigned(mb *RangeMember, places map[keyrange.Worker]int) []AssignedRange {
	var out []AssignedRange
	if mb.Plain {
		for r := range p.Cut() {
			if owner := p.SoleOwner(r); mb.Has(owner.Worker) {
				held := AssignedRange{Range: r, Lease: owner.Lease, Until: -1, Steps: p.Steps(r)}
				if i := slices.IndexFunc(p.Drains, func(d DrainImage) bool { return !d.Range.Overlap(r).Empty() }); i >= 0 {
					held.Draining, held.Until = true, p.Drains[i].Until
				}
				out = append(out, held)
			}
		}
		return out
	}
	for r, owner := range p.Owners.All() {
		worker, ok := places[owner.Worker]
		if !ok {
			continue
		}
		for _, cut := range p.cutByDrains(r) {
			cut.Worker, cut.Lease, cut.Steps = worker, owner.Lease, p.Steps(cut.Range)
			out = append(out, cut)
		}
	}
	return out
}

// WholeOf reports whether a member's workers hold all of the partition, and returns the newest of their leases.
func (p *PartitionImage) WholeOf(mb *RangeMember) (lease keyrange.Lease, whole bool) {
	for _, owner := range p.Owners.All() {
		if !mb.Has(owner.Worker) {
			return 0, false
		}
		lease = max(lease, owner.Lease)
	}
	return lease, true
}

// Has reports whether a worker is one of the member's.
func (mb *RangeMember) Has(w keyrange.Worker) bool {
	for i := range mb.Workers {
		if mb.Workers[i].Number == w {
			return true
		}
	}
	return false
}

// worker returns the number of a worker-id of the member; 0 if it has no such worker.
func (mb *RangeMember) worker(id string) keyrange.Worker {
	for i := range mb.Workers {
		if mb.Workers[i].ID == id {
			return mb.Workers[i].Number
		}
	}
	return 0
}

// cutByDrains divides a range where a drain begins or ends.
func (p *PartitionImage) cutByDrains(r keyrange.Range) []AssignedRange {
	if len(p.Drains) == 0 {
		return []AssignedRange{{Range: r, Until: -1}}
	}
	var out []AssignedRange
	from := uint64(r.Lo) // the first slot that is not in out yet; finally one beyond the last slot
	addOwned := func(to uint64) {
		if from < to {
			out = append(out, AssignedRange{Range: keyrange.Range{Lo: uint32(from), Hi: uint32(to - 1)}, Until: -1})
		}
	}
	for i := range p.Drains {
		d := &p.Drains[i]
		in := d.Range.Overlap(r)
		if in.Empty() {
			continue
		}
		addOwned(uint64(in.Lo))
		out = append(out, AssignedRange{Range: in, Draining: true, Until: d.Until})
		from = uint64(in.Hi) + 1
	}
	addOwned(uint64(r.Hi) + 1)
	return out
}

// Steps is the frontier within r.
func (p *PartitionImage) Steps(r keyrange.Range) []keyrange.Step {
	var out []keyrange.Step
	for in, at := range p.Frontier.In(r) {
		if plant.StartAboveFrontier {
			at.Offset++
		}
		out = append(out, keyrange.Step{Lo: in.Lo, Position: at})
	}
	return out
}

// AssignedRange is a range that a member holds.
type AssignedRange struct {
	Range    keyrange.Range
	Worker   int // index of RangeAssignment.Workers
	Lease    keyrange.Lease
	Draining bool            // the range is being revoked
	Until    int64           // with Draining: the offset up to which to continue; -1: stop at once
	Steps    []keyrange.Step // the committed positions of its slots
}

// AssignedPartition has a member's ranges in one partition. A plain member has the whole partition, or lanes.
type AssignedPartition struct {
	Partition int32
	Ranges    []AssignedRange
}

// AssignedTopic has a member's ranges in one topic.
type AssignedTopic struct {
	Topic      string
	Partitions []AssignedPartition
}

// RangeAssignment is the assignment of a member of a range group.
type RangeAssignment struct {
	Range         bool // the member is a range member: a frame goes with the assignment
	Epoch         keyrange.Lease
	ReadCommitted bool // the group's isolation level is read_committed
	MaxSteps      int  // the limit on the steps of a partition's frontier
	Workers       []string
	Topics        []AssignedTopic
}
