package image

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// applyRangeUpdate changes a range group, converts a group to one, or makes it classic again. The index is that of the record's entry in
// the log, from which its lease is derived.
func (st *State) applyRangeUpdate(index uint64, r *RangeUpdate) Outcome {
	sequence, active := uint64(0), false
	if im := st.groups[r.Group]; im != nil {
		sequence, active = im.Sequence, im.IsRange()
	}
	if r.Sequence != sequence+1 || !r.Begin && !active {
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	}
	im := st.imageOf(r.Group)
	st.markDirty(im)
	im.Sequence = r.Sequence
	before := len(im.Members)
	if !active {
		im.beginRanges(r)
	}
	s := im.Ranges
	s.removeMembers(r.Removed)
	unused := max(s.NextWorker, 1)
	for i := range r.Members {
		s.putMember(&r.Members[i], unused)
	}
	st.members += len(im.Members) - before
	s.Generation = max(s.Generation, r.Generation)
	im.Generation = s.Generation

	lease, leaseUsed := max(keyrange.Lease(index), s.clock+1), false
	if plant.ResurrectedLease {
		lease = max(s.clock, 1)
	}
	for i := range r.Changes {
		leaseUsed = st.applyChange(im, &r.Changes[i], lease, r.Time) || leaseUsed
	}
	if leaseUsed {
		s.clock = lease
	}
	for _, id := range r.Applied {
		if mb := s.Member(id); mb != nil {
			mb.Applied = s.clock
		}
	}
	if r.End || len(im.Members) == 0 {
		st.closeUncommitted(im)
		im.endRanges(r)
	}
	return Outcome{}
}

// beginRanges makes a classic group a range group without members: the record has them.
func (im *Group) beginRanges(r *RangeUpdate) {
	if im.Ranges == nil {
		im.Ranges = &Ranges{im: im}
	}
	s := im.Ranges
	s.active, s.Generation = true, max(s.Generation, im.Generation)
	s.Members, s.Holders = nil, make(map[keyrange.Worker]Holder, len(r.Members))
	im.setMembers(nil)
	im.Consumers, im.Streams = nil, nil
	im.Phase = PhaseStable
	im.Protocol = RangeProtocol
	im.Leader = ""
	im.StateTime = r.Time
	if r.ProtocolType != "" {
		im.ProtocolType = keepString(im.ProtocolType, r.ProtocolType)
	}
}

// endRanges makes a range group a classic one. It drops ownership, drains, and every bare frontier. The clock and the worker
// numbers are kept, so that no lease or number is ever reused.
func (im *Group) endRanges(r *RangeUpdate) {
	s := im.Ranges
	s.deactivate()
	for i := range r.Assignments {
		if at := im.MemberIndex(r.Assignments[i].MemberID); at >= 0 {
			im.Members[at].Assignment = slices.Clone(r.Assignments[i].Bytes)
		}
	}
	im.StateTime = r.Time
	if len(im.Members) == 0 {
		im.Phase = PhaseEmpty
		im.Protocol = ""
		im.Leader = ""
		return
	}
	im.Phase, im.Protocol = PhaseStable, strings.Clone(r.Protocol)
	im.Leader = im.Members[0].MemberID
	if at := im.MemberIndex(r.Leader); at >= 0 {
		im.Leader = im.Members[at].MemberID
	}
}

func (s *Ranges) deactivate() {
	s.active = false
	s.Members = nil
	s.Holders = nil
	s.Partitions = slices.DeleteFunc(s.Partitions, (*PartitionImage).isBare)
	for _, p := range s.Partitions {
		p.Owners = keyrange.Ownership{}
		p.Drains = nil
		p.PlainAt = -1
	}
}

// removeMembers removes members and frees their ranges.
func (s *Ranges) removeMembers(ids []string) {
	im := s.im
	gone := make(map[int]struct{}, len(ids))
	for _, id := range ids {
		if i := im.MemberIndex(id); i >= 0 {
			gone[i] = struct{}{}
		}
	}
	if len(gone) == 0 {
		return
	}
	members, ranged := make([]MemberImage, 0, len(im.Members)), make([]RangeMember, 0, len(s.Members))
	for i := range im.Members {
		if _, ok := gone[i]; !ok {
			members, ranged = append(members, im.Members[i]), append(ranged, s.Members[i])
			continue
		}
		s.evict(s.Members[i].Workers)
	}
	s.Members = ranged
	im.setMembers(members)
	s.index()
}

// putMember adds a member, or replaces the one with its id or with the id in Replaces. Worker numbers from unused on had never been used
// before this record.
func (s *Ranges) putMember(from *RangeMember, unused keyrange.Worker) {
	im := s.im
	at, replaced := im.MemberIndex(from.Member.MemberID), -1
	if from.Replaces != "" {
		replaced = im.MemberIndex(from.Replaces)
	}
	switch {
	case at < 0 && replaced >= 0:
		at = replaced
	case at >= 0 && replaced >= 0 && replaced != at:
		s.removeMembers([]string{from.Replaces})
		at = im.MemberIndex(from.Member.MemberID)
	}
	if at < 0 {
		im.addMember(cloneWithoutAssignment(&from.Member, nil))
		s.Members = append(s.Members, RangeMember{})
		at = len(s.Members) - 1
	} else {
		im.replaceMember(at, cloneWithoutAssignment(&from.Member, &im.Members[at]))
	}
	old := s.Members[at]
	s.Members[at] = RangeMember{
		Plain:       from.Plain,
		Cooperative: from.Cooperative,
		Topics:      cloneStrings(old.Topics, from.Topics),
		Generation:  from.Generation,
		Applied:     min(from.Applied, s.clock),
		Reset:       from.Reset,
		ResetAge:    from.ResetAge,
		Workers:     s.numberWorkers(at, from.Workers, old.Workers, unused),
	}
	if replaced >= 0 {
		s.freeUndecided(s.Members[at].Workers)
	}
	s.Generation = max(s.Generation, from.Generation)
}

// numberWorkers numbers the workers of a member. A known worker-id keeps its number, a worker that names a never-used number gets it, and
// the others get the next free one. Workers that are gone lose their ranges.
func (s *Ranges) numberWorkers(member int, from, old []WorkerImage, unused keyrange.Worker) []WorkerImage {
	to, gone := make([]WorkerImage, len(from)), slices.Clone(old)
	for i := range from {
		to[i] = WorkerImage{ID: from[i].ID, Weight: from[i].Weight}
		if j := slices.IndexFunc(gone, func(w WorkerImage) bool { return w.ID == from[i].ID }); j >= 0 {
			to[i].Number, to[i].ID = gone[j].Number, gone[j].ID
			gone = slices.Delete(gone, j, j+1)
			s.Holders[to[i].Number] = Holder{int32(member), int32(i)}
		}
	}
	s.evict(gone)
	for i := range to {
		if to[i].Number == 0 {
			to[i].Number, to[i].ID = s.unusedNumber(from[i].Number, unused), strings.Clone(from[i].ID)
			s.Holders[to[i].Number] = Holder{int32(member), int32(i)}
		}
	}
	for i := range gone {
		delete(s.Holders, gone[i].Number)
	}
	return to
}

// maxChosen bounds the numbers that a record may choose for workers, so that it cannot use them up.
const maxChosen keyrange.Worker = 1<<31 - 1

// unusedNumber returns a number that no worker ever had: wanted if it qualifies, or the next.
func (s *Ranges) unusedNumber(wanted, unused keyrange.Worker) keyrange.Worker {
	if _, used := s.Holders[wanted]; !used && wanted >= unused && wanted <= maxChosen {
		s.NextWorker = max(s.NextWorker, wanted+1)
		return wanted
	}
	for {
		n := max(s.NextWorker, 1)
		s.NextWorker = n + 1
		if _, used := s.Holders[n]; !used {
			return n
		}
	}
}

// evict frees all ranges of the workers.
func (s *Ranges) evict(workers []WorkerImage) {
	for _, p := range s.Partitions {
		for i := range workers {
			w := workers[i].Number
			if p.Owners.Evict(w) > 0 {
				p.setDrains(slices.DeleteFunc(p.Drains, func(d DrainImage) bool { return d.Worker == w }))
			}
		}
	}
}

// cloneWithoutAssignment is [cloneMember] without an assignment: a range group stores assignments in the partitions.
func cloneWithoutAssignment(from, old *MemberImage) MemberImage {
	bare := *from
	bare.Assignment = nil
	return cloneMember(&bare, old)
}
