package lanes

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
)

// This file stores what first fetches have shown of an application, and forgets it when the application may have changed.

// RememberHabits stores whether the members of a group that is no range group resume after their commits. A park may need that later, when
// none of them is left.
func RememberHabits(g *kind.Group) {
	if g.Leader.Durable.LaneMode(g.Name) == lane.Off {
		return
	}
	m := g.Leader.Durable.LaneTrust(g.Name)
	if after, known := g.Observed.ResumesAfter(); known {
		m.SetResumesAfter(after)
	}
	if m.TakeChanged() {
		g.Leader.Propose(&image.LaneTrust{Group: g.Name, Memory: m.Clone()}, nil)
	}
}

// suspects is the application that has failed a challenge, as far as this leader knows it.
type suspects struct {
	members []string // their ids; nil: not noted yet
	mode    lane.Mode
}

func (pl *Planner) rememberHabits() {
	if after, known := pl.group.Observed.ResumesAfter(); known {
		pl.watchdog.memory.SetResumesAfter(after)
	}
	if evidence := pl.group.Observed.TakeStray(); evidence != "" && pl.watchdog.memory.KeptFor(lane.CauseSkip) == nil {
		pl.refuse(lane.Warning, evidence)
	}
	pl.reviewRefusal()
	pl.watchdog.storeMemory()
}

// refuse keeps the cut of all partitions as it is, because a member has not begun at the offset from OffsetFetch. Before a split
// that is a refusal; in a lane, whose fence stops only skips, it is a warning.
func (pl *Planner) refuse(kind lane.FindingKind, evidence string) {
	pl.suspects = suspects{}
	pl.watchdog.memory.SetResumed(false)
	pl.watchdog.keep(lane.Finding{
		Kind: kind, Cause: lane.CauseFirstFetch, Restraint: lane.KeepCut,
		Text: evidence + "; a split or a merge can lose or repeat records of such a member, so there is none; let the application resume " +
			"from its commits, or give it a view; if it stores its own offsets and never commits ahead of them, enable lanes with --no-merge",
	})
	pl.reviewRefusal()
}

// reviewRefusal lets a group be challenged again once all its members have been replaced, or --no-merge has been given. A warning about
// lanes stays until the group is empty, since no challenge would precede their merge.
func (pl *Planner) reviewRefusal() {
	isRefusal := func(k *trust.Kept) bool {
		return k.Kind == lane.Withheld && (k.Cause == lane.CauseFirstFetch || k.Cause == lane.CauseNoOffsetFetch)
	}
	switch s := &pl.suspects; {
	case !slices.ContainsFunc(pl.watchdog.memory.Kept, func(k trust.Kept) bool { return isRefusal(&k) }):
		*s = suspects{}
	case s.members == nil:
		s.mode = pl.mode
		for _, mb := range pl.host.Members() {
			s.members = append(s.members, mb.ID)
		}
	case s.mode != pl.mode || !slices.ContainsFunc(s.members, func(id string) bool { return pl.host.Member(id) != nil }):
		*s = suspects{}
		pl.watchdog.memory.Drop(isRefusal)
	}
}
