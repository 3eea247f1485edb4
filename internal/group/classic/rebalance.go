package classic

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// prepareOrComplete begins a rebalance, or ends the current join phase if all members have joined.
func (g *Group) prepareOrComplete(why string) {
	if g.State == kind.StatePreparing {
		g.maybeComplete()
		return
	}
	g.prepare(why)
}

// prepare begins the join phase of the next generation.
func (g *Group) prepare(why string) {
	if g.State == kind.StateCompleting {
		g.failSyncs(image.RebalanceInProgress)
	}
	for _, mb := range g.Members {
		g.setUnsynced(mb, false)
	}
	g.Leader.Timers.Disarm(&g.syncEnd)
	g.initial = g.State == kind.StateEmpty
	g.setState(kind.StatePreparing)
	g.Leader.Notice(event.Notice{Kind: event.RebalanceStarted, Group: g.Name, Generation: g.Generation, Reason: why, Count: len(g.Members)})
	if g.initial {
		g.extended = false
		g.delay = g.Leader.Config.InitialRebalanceDelay
		g.budget = max(0, g.rebalanceTimeout()-g.delay)
		g.Leader.Timers.Arm(&g.joinEnd, g.Leader.Now+g.delay)
		return
	}
	if g.allJoined() {
		g.complete()
		return
	}
	g.Leader.Timers.Arm(&g.joinEnd, g.Leader.Now+g.rebalanceTimeout())
}

// maybeComplete ends the join phase early when all have joined. The first one after Empty waits for its whole delay.
func (g *Group) maybeComplete() {
	if g.State == kind.StatePreparing && !g.initial && !g.Busy && g.allJoined() {
		g.complete()
	}
}

// joinTimeout ends the join phase, or extends the initial delay (KIP-134).
func (g *Group) joinTimeout() {
	if g.State != kind.StatePreparing {
		return
	}
	if g.initial && g.extended && g.budget > 0 {
		g.extended = false
		delay := min(g.Leader.Config.InitialRebalanceDelay, g.budget)
		g.budget = max(0, g.budget-g.delay)
		g.delay = delay
		g.Leader.Timers.Arm(&g.joinEnd, g.Leader.Now+delay)
		return
	}
	g.complete()
}

// complete ends the join phase: the members that joined, and all static members, form the next generation. It is committed before any
// member learns of it, so that a generation is never handed out twice.
func (g *Group) complete() {
	g.Leader.Timers.Disarm(&g.joinEnd)
	if g.joins < len(g.Members) {
		g.removeAll(func(mb *member) bool {
			if mb.join != 0 || mb.Instance != nil {
				return false
			}
			g.Leader.Timers.Disarm(&mb.Expiry)
			g.Leader.Notice(event.Notice{
				Kind: event.MemberExpired, Group: g.Name, Generation: g.Generation, Member: mb.ID,
				Reason: "did not join again within the rebalance timeout",
			})
			return true
		})
	}
	pause := g.pauseReason()
	if pause != "" {
		g.removeUnpausable(pause)
	}
	next := &image.GroupMeta{
		Group:        g.Name,
		Sequence:     g.Image.NextSequence(),
		Generation:   g.nextGeneration(),
		ProtocolType: g.ProtocolType,
		StateTime:    g.Leader.Wall,
	}
	if len(g.Members) == 0 {
		g.propose(proposalEmptied, next, nil)
		return
	}
	if !g.electJoined() {
		g.Leader.Timers.Arm(&g.joinEnd, g.Leader.Now+max(g.rebalanceTimeout(), kind.RetryDelay))
		return
	}
	next.Phase = image.PhaseCompleting
	next.Protocol = g.vote()
	next.Leader = g.leaderID
	next.Members = g.memberImages()
	if pause != "" {
		g.pause(next, pause)
	}
	g.propose(proposalGeneration, next, nil)
}

// electJoined ensures that the group leader is a member that has joined, and reports whether there is one.
func (g *Group) electJoined() bool {
	if mb := g.ByID[g.leaderID]; mb != nil && mb.join != 0 {
		return true
	}
	i := slices.IndexFunc(g.Members, func(mb *member) bool { return mb.join != 0 })
	if i < 0 {
		return false
	}
	g.leaderID = g.Members[i].ID
	return true
}

func (g *Group) memberImages() []image.MemberImage {
	images := make([]image.MemberImage, len(g.Members))
	for i, mb := range g.Members {
		images[i] = mb.image()
	}
	return images
}

// nextGeneration is larger than any that was committed or handed out.
func (g *Group) nextGeneration() int32 {
	next := g.Generation
	if g.Image != nil {
		next = max(next, g.Image.Generation)
	}
	return next + 1
}

// generationBegun answers the joins of a generation that is committed.
func (g *Group) generationBegun() {
	g.adopt(g.Image)
	g.shareImageMemory(g.Image)
	g.setState(kind.StateCompleting)
	if g.paused {
		g.setState(kind.StateStable)
	}
	g.initial = false
	g.Leader.Notice(event.Notice{Kind: event.GenerationBegun, Group: g.Name, Generation: g.Generation, Member: g.leaderID, Count: len(g.Members)})
	for _, mb := range g.Members {
		mb.fresh = false
		g.setUnsynced(mb, true)
		g.Leader.Renew(&mb.Member)
		g.answerJoin(mb, g.joined(mb, mb.ID == g.leaderID, false))
	}
	g.Leader.Timers.Arm(&g.syncEnd, g.Leader.Now+g.rebalanceTimeout())
}

// generationFailed answers the joins of a generation that was not committed. The members stay and are waited for anew.
func (g *Group) generationFailed(code image.Code) {
	g.initial = false
	for _, mb := range g.Members {
		if mb.join != 0 {
			g.Leader.Renew(&mb.Member)
			g.answerJoin(mb, kind.RefusedJoin(code, mb.ID))
		}
	}
	g.Leader.Timers.Arm(&g.joinEnd, g.Leader.Now+max(g.rebalanceTimeout(), kind.RetryDelay))
}

// emptied makes the group Empty once its generation without members is committed.
func (g *Group) emptied() {
	g.adopt(g.Image)
	g.setState(kind.StateEmpty)
	g.initial = false
	g.Leader.Notice(event.Notice{Kind: event.GroupEmptied, Group: g.Name, Generation: g.Generation})
	g.answerDelayedLeaves(image.None)
}

// remove takes a member out of the group. A client that still waits gets UNKNOWN_MEMBER_ID, so that it rejoins.
func (g *Group) remove(mb *member) {
	g.answerJoin(mb, kind.RefusedJoin(image.UnknownMemberID, ""))
	g.Leader.AnswerSync(&mb.Member, event.SyncResult{Code: image.UnknownMemberID})
	g.Leader.Timers.Disarm(&mb.Expiry)
	g.deleteMember(mb)
}

// expireMember removes a member whose session has expired, unless its request is delayed.
func (g *Group) expireMember(mb *member) {
	if mb.delayed() && !mb.fresh {
		return
	}
	why := "session timed out"
	if mb.fresh {
		why = "did not complete its first join in time"
	}
	g.Leader.Notice(event.Notice{Kind: event.MemberExpired, Group: g.Name, Generation: g.Generation, Member: mb.ID, Reason: why})
	g.remove(mb)
	if g.State == kind.StatePreparing {
		g.completeWithout()
		return
	}
	g.prepare("member " + mb.ID + " " + why)
}

// completeWithout ends the join phase if it was waiting only for a member that has expired, even before the initial delay has passed,
// as Kafka does.
func (g *Group) completeWithout() {
	if g.State == kind.StatePreparing && g.allJoined() {
		g.complete()
	}
}

// PendingMemberGone ends a join phase that was waiting only for a pending member: one that got its id with MEMBER_ID_REQUIRED (KIP-394).
func (g *Group) PendingMemberGone(expired bool) {
	if expired {
		g.completeWithout()
	} else {
		g.maybeComplete()
	}
}
