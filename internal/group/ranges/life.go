package ranges

import (
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/group/secure"
	"github.com/coordinatord/coordinatord/keyrange"
)

// New returns a range group without members. Until [Group.Begin] it takes joins only, and converts the group for them.
func New(base *kind.Group) *Group {
	g := &Group{
		Group:     base,
		MemberSet: kind.NewMemberSet[member](),
		fenced:    make(map[string]struct{}),
		starts:    make(map[layout.Key]*start),
		sizes:     make(map[layout.Key]int32),
		logs:      make(map[layout.Key]*logState),
		handovers: make(map[layout.Key]*handover),
		grantees:  make(map[layout.Key]keyrange.Worker),
		backoff:   make(map[layout.Key]time.Duration),
		hot:       make(map[hotKey]*hotSlot),
		carves:    make(map[layout.Key][]uint32),
		late:      make(map[layout.Key]bool),
		since:     make(map[keyrange.Lease]int64),
	}
	g.heartbeats = make(map[event.ReqID]*event.ConsumerHeartbeat)
	g.securing = secure.NewKeeper(base, host{g})
	g.timer = g.NewDeadline(g.timerDue)
	return g
}

// Activate loads the members of the image, each with a full session.
func (g *Group) Activate(from *kind.Conversion) {
	if from == nil {
		g.securing.Inherit()
	}
	g.active, g.inherited = true, from == nil
	g.sweepAt = g.Leader.Now + max(g.Leader.Config.LogCheck, kind.RetryDelay)
	g.mirror()
	g.recallDeleted()
	g.joins, g.waiting = g.waiting, nil
}

// Deactivate answers the delayed syncs, and passes the waiting joins and leaves on to the kind of group that takes over.
func (g *Group) Deactivate() kind.Conversion {
	g.active = false
	g.LaneState.Marks.Forget(g.Name)
	g.Leader.Timers.Disarm(&g.timer)
	g.dropRemovedMembers()
	conversion := kind.Conversion{Members: make(map[string]kind.FormerMember, len(g.Members)), Why: "the last range member has left"}
	for _, mb := range g.Members {
		was := kind.FormerMember{Generation: mb.generation}
		if mb.Expiry.Armed() {
			was.SessionEnd = mb.Expiry.Due()
		}
		conversion.Members[mb.ID] = was
		if mb.Profile != nil && g.heartbeats[mb.Sync] != nil {
			conversion.Requests, mb.Sync = append(conversion.Requests, g.original(mb.Sync, nil)), 0
		}
		if in := mb.endArrival(); in != nil {
			in.MemberID = in.id // the member that it has become joins the rebalance that begins
			conversion.Requests = append(conversion.Requests, in.Join)
		}
		g.dropMember(mb, image.RebalanceInProgress)
	}
	for _, in := range g.joins {
		g.reissue(in)
		conversion.Requests = append(conversion.Requests, g.original(in.Req, in.Join))
	}
	for _, l := range g.leaves {
		conversion.Requests = append(conversion.Requests, g.original(l.req, l.Leave))
	}
	g.Leader.Delayed -= len(conversion.Requests)
	g.Members, g.sharedMembers = nil, nil
	g.joins = nil
	g.leaves = nil
	return conversion
}

// Resign answers all delayed requests with NotCoordinator.
func (g *Group) Resign() {
	for _, mb := range g.Members {
		g.answerSync(mb, event.SyncResult{Code: image.NotCoordinator})
		g.refuseArrival(mb, image.NotCoordinator)
	}
	g.refuseUpdate(&update{joins: slices.Concat(g.waiting, g.joins), leaves: g.leaves}, image.NotCoordinator)
}

// AnswerDelayed makes the classic members whose syncs or first joins are delayed join again.
func (g *Group) AnswerDelayed() {
	for _, mb := range g.Members {
		g.refuseArrival(mb, image.RebalanceInProgress)
		if mb.Sync != 0 && mb.Plain && mb.Profile == nil {
			g.Leader.Renew(&mb.Member)
			g.answerSync(mb, event.SyncResult{Code: image.RebalanceInProgress})
		}
	}
}

// Idle reports whether the group was prepared for a conversion that no join waits for any more. A range group always has members.
func (g *Group) Idle() bool { return !g.active && !g.converting && len(g.waiting) == 0 }

// PendingMemberGone does nothing: no member of a range group waits for another.
func (*Group) PendingMemberGone(bool) {}

// Check verifies the invariants I6 (member index) and I11 (timers) of package group.
func (g *Group) Check() error {
	for _, mb := range g.Members {
		if !mb.Expiry.Armed() && !mb.AwaitsResponse() && !mb.expelled {
			return fmt.Errorf("invariant I11 (timers): member %s has no session timer", mb.ID)
		}
	}
	if !slices.EqualFunc(g.Members, g.sharedMembers, func(mb *member, s *sharedMember) bool { return mb.shared() == s }) {
		return fmt.Errorf("invariant I6 (member index): the features do not see the %d members of the group", len(g.Members))
	}
	return g.CheckIndex(func(mb *member) *kind.Member { return &mb.Member })
}
