package image

import (
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// image returns the form that the materialised copy and snapshots store; nil for nil. It shares memory with s.
func (s *Ranges) image() *RangeImage {
	if s == nil {
		return nil
	}
	return &RangeImage{
		Active: s.active, Generation: s.Generation, Clock: s.clock, NextWorker: s.NextWorker, Members: s.Members, Partitions: s.Partitions,
	}
}

// restoreRanges rebuilds the key ranges of a group whose members and offsets are restored. It skips inconsistent parts, so that the
// invariants hold for any input.
func (st *State) restoreRanges(im *Group, r *RangeImage, now int64) {
	s := &Ranges{im: im, Generation: r.Generation, clock: min(r.Clock, keyrange.MaxLease), NextWorker: r.NextWorker}
	im.Ranges = s
	s.active = r.Active && len(im.Members) > 0 && len(r.Members) == len(im.Members)
	if s.active {
		s.restoreMembers(r.Members)
	}
	for _, from := range r.Partitions {
		if from == nil || from.Partition < 0 || s.Partition(from.Topic, from.ID, from.Partition) != nil {
			continue
		}
		o := st.offsetsOf(im, from.Topic, from.ID)
		p := &PartitionImage{
			Topic: o.Topic.Name, ID: from.ID, Partition: from.Partition,
			Frontier: from.Frontier.Clone(), LowSince: from.LowSince, PlainAt: max(from.PlainAt, -1), Parks: slices.Clone(from.Parks),
			Rewound: from.Rewound,
		}
		if from.Lanes != nil && from.Lanes.valid() {
			p.Lanes = &LaneImage{Starts: slices.Clone(from.Lanes.Starts), Verified: from.Lanes.Verified, Transactional: from.Lanes.Transactional}
			p.Commits = cloneCommits(from.Commits)
		}
		if s.active {
			s.restoreOwners(p, from)
		}
		s.insert(p)
		if at, ok := o.Get(p.Partition); !ok || at.Offset != p.Frontier.LowWatermark().Offset && !p.untouched(at.Offset) {
			st.storeLowWatermark(im, p, now, "")
		}
	}
	for i := range s.Members {
		s.Members[i].Applied = min(s.Members[i].Applied, s.clock)
		s.Generation = max(s.Generation, s.Members[i].Generation)
	}
	switch {
	case s.active:
		s.Generation = max(s.Generation, im.Generation)
		im.Phase = PhaseStable
		im.Generation = s.Generation
		im.Leader = ""
		for i := range im.Members {
			im.Members[i].Assignment = nil
		}
	case len(im.Members) > 0 && im.Leader != PausedLeader && im.MemberIndex(im.Leader) < 0:
		im.Leader = im.Members[0].MemberID
		fallthrough
	default:
		s.deactivate()
	}
}

func (s *Ranges) restoreMembers(from []RangeMember) {
	s.Members, s.Holders = make([]RangeMember, len(from)), make(map[keyrange.Worker]Holder, len(from))
	for i := range from {
		mb := &from[i]
		to := &s.Members[i]
		*to = *mb
		to.Member, to.Replaces = MemberImage{}, ""
		to.Topics, to.Workers = cloneStrings(nil, mb.Topics), make([]WorkerImage, 0, len(mb.Workers))
		for _, w := range mb.Workers {
			if _, twice := s.Holders[w.Number]; w.Number == 0 || twice {
				continue
			}
			s.Holders[w.Number] = Holder{int32(i), int32(len(to.Workers))}
			to.Workers = append(to.Workers, w)
		}
	}
}

// restoreOwners restores the ownership and drains of a partition, for the workers that exist.
func (s *Ranges) restoreOwners(p, from *PartitionImage) {
	p.Owners = from.Owners.Clone()
	var unknown []WorkerImage
	for _, owner := range p.Owners.All() {
		s.clock = max(s.clock, owner.Lease)
		if _, ok := s.Holders[owner.Worker]; !ok && !owner.Free() {
			unknown = append(unknown, WorkerImage{Number: owner.Worker})
		}
	}
	for _, w := range unknown {
		p.Owners.Evict(w.Number)
	}
	for _, d := range from.Drains {
		if n := len(p.Drains); (n == 0 || p.Drains[n-1].Range.Hi < d.Range.Lo) && p.Owners.Holds(d.Range, keyrange.Owner{Worker: d.Worker, Lease: d.Lease}) {
			d.Until = max(d.Until, -1)
			p.Drains = append(p.Drains, d)
		}
	}
	p.Drains = slices.Clip(p.Drains)
}
