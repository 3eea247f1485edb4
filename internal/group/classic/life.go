package classic

import (
	"cmp"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// New returns a classic group as its image has it. No deadline runs before [Group.Begin].
func New(base *kind.Group) *Group {
	g := &Group{Group: base, MemberSet: kind.NewMemberSet[member](), protocolCounts: make(kind.Offers)}
	g.joinEnd, g.syncEnd = g.NewDeadline(g.joinTimeout), g.NewDeadline(g.syncTimeout)
	g.load()
	return g
}

// load takes the members and the state of the image into a group without members.
func (g *Group) load() {
	g.State = kind.StateEmpty
	if im := g.Image; im != nil {
		g.State = kind.StateOf(im.Phase)
		for i := range im.Members {
			mb := &member{assignment: im.Members[i].Assignment, durable: true}
			mb.Load(&im.Members[i])
			g.insertMember(mb, im.ProtocolType)
		}
	}
	g.adopt(g.Image)
}

// Create stores a group that has no image yet. Kafka too stores a new group, Empty, before it decides on the first join.
func (g *Group) Create() {
	g.propose(proposalCreate, &image.GroupMeta{Group: g.Name, Sequence: 1, Phase: image.PhaseEmpty, StateTime: g.Leader.Wall}, nil)
}

// Activate starts the sessions of the members. After a conversion they rebalance, so that one of them assigns.
func (g *Group) Activate(from *kind.Conversion) {
	g.mayWithhold = g.HasGuard()
	if from != nil {
		g.inherit(from)
		return
	}
	if len(g.Members) == 0 {
		return
	}
	for _, mb := range g.Members {
		g.setUnsynced(mb, g.State == kind.StateCompleting)
		g.Leader.Renew(&mb.Member)
	}
	if g.State == kind.StateCompleting {
		g.Leader.Timers.Arm(&g.syncEnd, g.Leader.Now+g.rebalanceTimeout())
	}
	switch {
	case len(g.Members) > g.Leader.Config.MaxSize:
		g.prepare("group is larger than group.max.size")
	case g.Image.OwesRebalance():
		g.prepare("the group has become a classic one")
	}
}

// inherit continues the sessions and generations that the members had before the conversion.
func (g *Group) inherit(from *kind.Conversion) {
	if len(g.Members) == 0 {
		g.Leader.Notice(event.Notice{Kind: event.GroupEmptied, Group: g.Name, Generation: g.Generation})
		return
	}
	for _, mb := range g.Members {
		was := from.Members[mb.ID]
		mb.oldGeneration = was.Generation
		g.Leader.Timers.Arm(&mb.Expiry, cmp.Or(was.SessionEnd, g.Leader.Now+mb.Session))
		if t := g.PendingMembers[mb.ID]; t != nil { // its join was reported as failed, and the id issued again
			g.RemovePendingMember(t)
		}
	}
	g.Leader.Notice(event.Notice{Kind: event.RangeGroupEnded, Group: g.Name, Generation: g.Generation, Count: len(g.Members)})
	if g.Image.OwesRebalance() {
		g.prepare(from.Why)
	}
}

// Deactivate tells all clients that wait to try again.
func (g *Group) Deactivate() kind.Conversion {
	g.Leader.Timers.Disarm(&g.joinEnd)
	g.Leader.Timers.Disarm(&g.syncEnd)
	for _, mb := range g.Members {
		g.Leader.Timers.Disarm(&mb.Expiry)
	}
	g.refuseDelayed(image.RebalanceInProgress)
	g.answerDelayedLeaves(image.CoordinatorNotAvailable)
	return kind.Conversion{}
}

// Resign answers all delayed requests with NotCoordinator.
func (g *Group) Resign() {
	g.refuseDelayed(image.NotCoordinator)
	g.answerDelayedLeaves(image.NotCoordinator)
}

// AnswerDelayed makes the members of a rebalance join again, and accepts their commits meanwhile. New members are dropped: they own nothing,
// and may not know their ids. The group must not be busy.
func (g *Group) AnswerDelayed() {
	if g.State == kind.StateCompleting {
		g.prepare("the group returns to Kafka")
	}
	for _, mb := range slices.Clone(g.Members) {
		if mb.join == 0 {
			continue
		}
		g.Leader.Renew(&mb.Member)
		g.answerJoin(mb, kind.RefusedJoin(image.NotCoordinator, mb.ID))
		if mb.fresh {
			g.remove(mb)
		}
	}
	g.maybeComplete()
}

func (g *Group) refuseDelayed(code image.Code) {
	for _, mb := range g.Members {
		g.answerJoin(mb, kind.RefusedJoin(code, mb.ID))
		g.Leader.AnswerSync(&mb.Member, event.SyncResult{Code: code})
	}
}

// Idle reports whether the group is Empty and no LeaveGroup is delayed.
func (g *Group) Idle() bool {
	return g.State == kind.StateEmpty && len(g.Members) == 0 && len(g.delayedLeaves) == 0
}

// Proceed does nothing: the requests of a classic group wait in the queue.
func (*Group) Proceed() {}

// TopicLost does nothing: the group leader, a client, watches the topic metadata.
func (*Group) TopicLost(string) {}

// OffsetsListed does nothing: a classic group sends no ListOffsets requests.
func (*Group) OffsetsListed([]event.ListedOffset) {}
