package image

import (
	"cmp"
	"slices"
	"strings"
)

// Position says where the owner of a partition without a commit has begun. It is no commit, and a commit overrides it.
type Position struct {
	Topic     string
	ID        TopicID
	Partition int32
	Member    string // the position ends when this member leaves; empty: when all have
	Start     int64  // the owner has not begun below it; at least 0
	Exact     bool   // it began there
	Since     int64  // when it did, in Unix milliseconds
	// Resume is the offset that members get from OffsetFetch during a revocation of the daemon's own; -1: the position is not secured.
	Resume int64
	// FromStart says that members without an offset begin at the log start. They are then given none: that skips no record, whereas a
	// client that resumes after its offset would skip the one at Resume.
	FromStart bool
}

// Secured reports whether a revocation cannot lose the position. p may be nil.
func (p *Position) Secured() bool { return p != nil && p.Resume >= 0 }

// Given reports whether members get Resume as their offset. p may be nil.
func (p *Position) Given() bool { return p.Secured() && !p.FromStart }

// ComparePositions orders positions by topic and partition.
func ComparePositions(a, b Position) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// Positions has the positions of a group. A value in the image is never changed, only replaced.
type Positions struct {
	List []Position // strictly ascending by [ComparePositions]
	// After a hand-over, Awaited members have until the time Until to join, in Unix milliseconds. Otherwise both are 0.
	Awaited int32
	Until   int64
}

// Find returns the position of a partition, or nil. ps may be nil, and a zero id matches any.
func (ps *Positions) Find(topic string, id TopicID, partition int32) *Position {
	if ps == nil {
		return nil
	}
	i, found := slices.BinarySearchFunc(ps.List, Position{Topic: topic, Partition: partition}, ComparePositions)
	if !found || ps.List[i].ID != id && id != (TopicID{}) && ps.List[i].ID != (TopicID{}) {
		return nil
	}
	return &ps.List[i]
}

// Clone returns a copy that the caller may change. ps may be nil.
func (ps *Positions) Clone() Positions {
	if ps == nil {
		return Positions{}
	}
	return Positions{List: slices.Clone(ps.List), Awaited: ps.Awaited, Until: ps.Until}
}

// Put adds or replaces the position of a partition.
func (ps *Positions) Put(p Position) {
	if i, found := slices.BinarySearchFunc(ps.List, p, ComparePositions); found {
		ps.List[i] = p
	} else {
		ps.List = slices.Insert(ps.List, i, p)
	}
}

// AnySecured reports whether some position is secured. ps may be nil.
func (ps *Positions) AnySecured() bool {
	return ps != nil && slices.ContainsFunc(ps.List, func(p Position) bool { return p.Secured() })
}

// PositionUpdate replaces the positions of a group.
type PositionUpdate struct {
	Group string
	// HandOver marks the record of a takeover or a return, which may create the group. Any other needs members that are not being
	// handed over.
	HandOver bool
	Positions
}

func (*PositionUpdate) record() {}

// HandsOver reports whether a group is changing its home.
func (st *State) HandsOver(group string) bool {
	h := st.homes[group]
	return h != nil && h.Phase.Revokes()
}

func (st *State) applyPositionUpdate(r *PositionUpdate) Outcome {
	im := st.groups[r.Group]
	switch {
	case !r.HandOver && (im == nil || len(im.Members) == 0 || st.HandsOver(r.Group)):
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	case im == nil && len(r.List) == 0:
		return Outcome{}
	}
	im = st.imageOf(r.Group)
	im.setPositions(&r.Positions)
	st.markDirty(im)
	return Outcome{}
}

// setPositions copies the positions whose members the group has. ps may be nil.
func (im *Group) setPositions(ps *Positions) {
	own := ps.Clone()
	own.List = slices.DeleteFunc(own.List, im.outlivesMember)
	for i := range own.List {
		p := &own.List[i]
		p.Topic, p.Member = strings.Clone(p.Topic), strings.Clone(p.Member)
	}
	im.Positions = nil
	if len(own.List) > 0 || own.Awaited > 0 {
		im.Positions = &own
	}
}

func (im *Group) outlivesMember(p Position) bool {
	return p.Member != "" && im.MemberIndex(p.Member) < 0
}

// followMembers applies a record that may change the members of a group, at a time. It ends the positions that Kafka would lose too.
func (st *State) followMembers(group string, now int64, apply func() Outcome) Outcome {
	im := st.groups[group]
	if im == nil || im.Positions == nil {
		return apply()
	}
	hadMembers := len(im.Members) > 0
	o := apply()
	switch {
	case o.Stale:
	case !st.HandsOver(group) && (hadMembers && len(im.Members) == 0 || !hadMembers && now > im.Positions.Until):
		im.Positions = nil
	case slices.ContainsFunc(im.Positions.List, im.outlivesMember):
		im.setPositions(im.Positions)
	}
	return o
}
