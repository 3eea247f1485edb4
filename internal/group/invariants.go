package group

import (
	"fmt"

	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// The invariants of the volatile state; package image lists those of the replicated state. Under the build tag invariants they are checked
// after every step, or every so many when the image is large. The tests of these packages check them always.
//
//	I5  Loaded groups: a group is loaded only on the leader, and only if it has state beyond its image.
//	I6  Member index: the members, by id and by instance, are one set; a classic group's leader is one of them, and its protocols are counted right.
//	I7  Empty group: a group is Empty without members; with members it may be Empty only until it prepares the first rebalance.
//	I8  Delayed requests: a classic group delays a JoinGroup only in PreparingRebalance or while a static member is being replaced, a SyncGroup only in
//	    CompletingRebalance; their counts are right.
//	I9  Committed generation: in CompletingRebalance and Stable the generation is one that was committed: its number is not beyond the image's.
//	I10 One proposal: requests and deadlines wait only while their group is busy, and a busy group has exactly one pending proposal.
//	I11 Timers: every member has a deadline, unless its request is delayed; a group that prepares a rebalance and is not busy has a deadline at which
//	    that ends.
//	I12 Deadline heap: deadlines form a heap, and no deadline is ordered later than it is due.
//	I18 Single owner: in a consumer group no partition is assigned to, or being revoked by, two members.
//	I21 Single task: in a streams group no task is active at two members, and none is assigned twice within a process.

// mustHold panics when an invariant is broken. A check reads the whole image, so a large one is not checked each time.
func (m *Machine) mustHold() {
	groups, members, offsets := m.image.Size()
	m.unchecked++
	if m.unchecked < (groups+members+offsets)/256 {
		return
	}
	m.unchecked = 0
	if err := m.Check(); err != nil {
		panic(err)
	}
}

// Check returns which invariant of the machine is broken, if any. Its cost grows with the whole state.
func (m *Machine) Check() error {
	if err := m.image.Check(); err != nil {
		return err
	}
	proposals := make(map[*kind.Group]int)
	m.leader.Proposals.Each(func(f *kind.Proposal) { proposals[f.Group]++ })
	if g := m.entered; g != nil && m.loaded[g.Name] != g {
		return fmt.Errorf("invariant I5 (loaded groups): group %s was entered last, but is not loaded", g.Name)
	}
	if len(m.order) != len(m.loaded) {
		return fmt.Errorf("invariant I5 (loaded groups): the list has %d loaded groups and the map has %d", len(m.order), len(m.loaded))
	}
	for i, g := range m.order {
		if m.loaded[g.Name] != g || g.place != i || g.Image != m.image.Group(g.Name) {
			return fmt.Errorf("invariant I5 (loaded groups): group %q at index %d is indexed wrongly", g.Name, i)
		}
		if err := m.checkLoaded(g, proposals[&g.Group]); err != nil {
			return fmt.Errorf("group %q: %w", g.Name, err)
		}
	}
	return m.leader.Timers.Check()
}

func (m *Machine) checkLoaded(g *loadedGroup, proposals int) error {
	switch {
	case !m.leading || g.idle():
		return fmt.Errorf("invariant I5 (loaded groups): the group must not be loaded: leading=%t, state %s", m.leading, g.State)
	case !g.outdated() && (g.State == kind.StateCompleting || g.State == kind.StateStable) && (g.Image == nil || g.Generation > g.Image.Generation):
		return fmt.Errorf("invariant I9 (committed generation): generation %d in state %s is not committed", g.Generation, g.State)
	case proposals > 1 || g.Busy != (proposals == 1):
		return fmt.Errorf("invariant I10 (one proposal): busy=%t with %d pending proposals", g.Busy, proposals)
	case !g.Busy && len(g.Queue)+len(g.Overdue) > 0:
		return fmt.Errorf("invariant I10 (one proposal): %d requests and %d deadlines wait although the group is not busy", len(g.Queue), len(g.Overdue))
	}
	return g.Kind.Check()
}

// Volatile returns the volatile state of a group, for tests of the subpackages; nil if the group is not loaded.
func (m *Machine) Volatile(name string) *kind.Group {
	if g := m.loaded[name]; g != nil {
		return &g.Group
	}
	return nil
}
