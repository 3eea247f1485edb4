package group

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// applyShared changes a shared group, makes a group shared, or makes it classic again. The index is that of the record's
// entry in the log, of which its lease is made.
func (m *Machine) applyShared(index uint64, r *SharedUpdate) Outcome {
	sequence, active := uint64(0), false
	if g := m.groups[r.Group]; g != nil && g.image != nil {
		sequence, active = g.image.sequence, g.image.isShared()
	}
	if r.Sequence != sequence+1 || !r.Begin && !active {
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	}
	g, im := m.imageOf(r.Group)
	m.touch(g)
	im.sequence = r.Sequence
	before := len(im.members)
	if !active {
		im.beginShared(r)
	}
	s := im.shared
	s.remove(r.Removed)
	unused := max(s.nextWorker, 1)
	for i := range r.Members {
		s.put(&r.Members[i], unused)
	}
	m.members += len(im.members) - before
	s.generation = max(s.generation, r.Generation)
	im.generation = s.generation

	lease, given := max(keyrange.Lease(index), s.clock+1), false
	if plant.ResurrectedLease {
		lease = max(s.clock, 1)
	}
	for i := range r.Changes {
		given = m.applyChange(im, &r.Changes[i], lease, r.Time) || given
	}
	if given {
		s.clock = lease
	}
	for _, id := range r.Applied {
		if mb := s.member(id); mb != nil {
			mb.Applied = s.clock
		}
	}
	if r.End || len(im.members) == 0 {
		im.endShared(r)
	}
	return Outcome{}
}

// beginShared makes a classic group a shared one without members: the record has them.
func (im *image) beginShared(r *SharedUpdate) {
	if im.shared == nil {
		im.shared = &sharedState{im: im}
	}
	s := im.shared
	s.active, s.generation = true, max(s.generation, im.generation)
	s.members, s.holders = nil, make(map[keyrange.Worker]holder, len(r.Members))
	im.setMembers(nil)
	im.phase, im.protocol, im.leader, im.stateTime = PhaseStable, rangeProtocol, "", r.Time
	if r.ProtocolType != "" {
		im.protocolType = keepString(im.protocolType, r.ProtocolType)
	}
}

// endShared makes a shared group a classic one. What was held and what was draining is forgotten, as is each frontier that
// says no more than the offset does. The clock and the numbers of workers go on, so that nothing is ever given twice.
func (im *image) endShared(r *SharedUpdate) {
	s := im.shared
	s.deactivate()
	for i := range r.Assignments {
		if at := im.member(r.Assignments[i].MemberID); at >= 0 {
			im.members[at].Assignment = slices.Clone(r.Assignments[i].Bytes)
		}
	}
	im.stateTime = r.Time
	if len(im.members) == 0 {
		im.phase, im.protocol, im.leader = PhaseEmpty, "", ""
		return
	}
	im.phase, im.protocol = PhaseStable, strings.Clone(r.Protocol)
	im.leader = im.members[0].MemberID
	if at := im.member(r.Leader); at >= 0 {
		im.leader = im.members[at].MemberID
	}
}

func (s *sharedState) deactivate() {
	s.active, s.members, s.holders = false, nil, nil
	s.partitions = slices.DeleteFunc(s.partitions, func(p *PartitionImage) bool { return p.Frontier.Len() == 1 })
	for _, p := range s.partitions {
		p.Owners, p.Drains, p.PlainAt = keyrange.Ownership{}, nil, -1
	}
}

// remove takes members out; what they hold becomes free.
func (s *sharedState) remove(ids []string) {
	im := s.im
	gone := make(map[int]struct{}, len(ids))
	for _, id := range ids {
		if i := im.member(id); i >= 0 {
			gone[i] = struct{}{}
		}
	}
	if len(gone) == 0 {
		return
	}
	members, shared := make([]MemberImage, 0, len(im.members)), make([]SharedMember, 0, len(s.members))
	for i := range im.members {
		if _, ok := gone[i]; !ok {
			members, shared = append(members, im.members[i]), append(shared, s.members[i])
			continue
		}
		s.evict(s.members[i].Workers)
	}
	s.members = shared
	im.setMembers(members)
	s.index()
}

// put takes in a member: a new one, or one in the place of what is there under its id or under the id that it replaces. No
// worker had a number from unused on before this record.
func (s *sharedState) put(from *SharedMember, unused keyrange.Worker) {
	im := s.im
	at, replaced := im.member(from.Member.MemberID), -1
	if from.Replaces != "" {
		replaced = im.member(from.Replaces)
	}
	switch {
	case at < 0 && replaced >= 0:
		at = replaced
	case at >= 0 && replaced >= 0 && replaced != at:
		s.remove([]string{from.Replaces})
		at = im.member(from.Member.MemberID)
	}
	if at < 0 {
		im.addMember(cloneShared(&from.Member, nil))
		s.members = append(s.members, SharedMember{})
		at = len(s.members) - 1
	} else {
		im.replaceMember(at, cloneShared(&from.Member, &im.members[at]))
	}
	old := s.members[at]
	s.members[at] = SharedMember{
		Plain:       from.Plain,
		Cooperative: from.Cooperative,
		Topics:      cloneStrings(old.Topics, from.Topics),
		Generation:  from.Generation,
		Applied:     min(from.Applied, s.clock),
		Reset:       from.Reset,
		ResetAge:    from.ResetAge,
		Workers:     s.number(at, from.Workers, old.Workers, unused),
	}
	s.generation = max(s.generation, from.Generation)
}

// number gives the workers of a member their numbers: those of the same worker-id keep what they had, a worker that names
// a number that none ever had gets that one, and others get the next. The workers that are no more lose what they hold.
func (s *sharedState) number(member int, from, old []WorkerImage, unused keyrange.Worker) []WorkerImage {
	to, gone := make([]WorkerImage, len(from)), slices.Clone(old)
	for i := range from {
		to[i] = WorkerImage{ID: from[i].ID, Weight: from[i].Weight}
		if j := slices.IndexFunc(gone, func(w WorkerImage) bool { return w.ID == from[i].ID }); j >= 0 {
			to[i].Number, to[i].ID = gone[j].Number, gone[j].ID
			gone = slices.Delete(gone, j, j+1)
			s.holders[to[i].Number] = holder{int32(member), int32(i)}
		}
	}
	s.evict(gone)
	for i := range to {
		if to[i].Number == 0 {
			to[i].Number, to[i].ID = s.fresh(from[i].Number, unused), strings.Clone(from[i].ID)
			s.holders[to[i].Number] = holder{int32(member), int32(i)}
		}
	}
	for i := range gone {
		delete(s.holders, gone[i].Number)
	}
	return to
}

// maxChosen bounds the numbers that a record may choose for workers, so that it cannot use them up.
const maxChosen keyrange.Worker = 1<<31 - 1

// fresh returns a number that no worker ever had: the wanted one, if it is one, or the next.
func (s *sharedState) fresh(wanted, unused keyrange.Worker) keyrange.Worker {
	if _, used := s.holders[wanted]; !used && wanted >= unused && wanted <= maxChosen {
		s.nextWorker = max(s.nextWorker, wanted+1)
		return wanted
	}
	for {
		n := max(s.nextWorker, 1)
		s.nextWorker = n + 1
		if _, used := s.holders[n]; !used {
			return n
		}
	}
}

// evict frees all that some workers hold.
func (s *sharedState) evict(workers []WorkerImage) {
	for _, p := range s.partitions {
		for i := range workers {
			w := workers[i].Number
			if p.Owners.Evict(w) > 0 {
				p.setDrains(slices.DeleteFunc(p.Drains, func(d DrainImage) bool { return d.Worker == w }))
			}
		}
	}
}

// cloneShared is [cloneMember] without an assignment: what a member of a shared group holds is in the partitions.
func cloneShared(from, old *MemberImage) MemberImage {
	bare := *from
	bare.Assignment = nil
	return cloneMember(&bare, old)
}

// cloneStrings copies a list; strings that are in the old one are not copied again. A record may hold very many.
func cloneStrings(old, from []string) []string {
	if slices.Equal(old, from) {
		return old
	}
	at := make(map[string]string, len(old))
	for _, s := range old {
		at[s] = s
	}
	to := make([]string, len(from))
	for i := range from {
		if s, ok := at[from[i]]; ok {
			to[i] = s
		} else {
			to[i] = strings.Clone(from[i])
		}
	}
	return to
}
