package classic

import (
	"cmp"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// Sync answers SyncGroup (key 14) or delays it until the leader's assignment is committed.
func (g *Group) Sync(s *event.Sync) {
	g.followPause()
	mb, code := g.checkSync(s)
	if code != image.None {
		g.NoticeFenced(code, s.Generation, s.MemberID, "sync")
		g.Leader.Reply(s.Req, event.SyncResult{Code: code})
		return
	}
	g.setUnsynced(mb, false)
	if g.unsynced == 0 {
		g.Leader.Timers.Disarm(&g.syncEnd)
	}
	if g.State == kind.StateStable {
		g.Leader.Reply(s.Req, g.assigned(mb))
		return
	}
	g.Leader.AnswerSync(&mb.Member, event.SyncResult{Code: image.NotCoordinator}) // supersedes the member's earlier SyncGroup
	mb.Sync = s.Req
	g.Leader.Delayed++
	if mb.ID == g.leaderID && !g.Busy {
		g.assign(s.Assignments)
	}
}

func (g *Group) checkSync(s *event.Sync) (*member, image.Code) {
	mb, code := g.Find(s.MemberID, s.InstanceID)
	switch {
	case code != image.None:
		return nil, code
	case s.Generation != g.Generation && g.State == kind.StatePreparing && mb.stillUses(s.Generation):
		return nil, image.RebalanceInProgress
	case s.Generation != g.Generation:
		return nil, image.IllegalGeneration
	case mb.OffersInstead(s.ProtocolName, g.protocol) && g.Image.OwesRebalance():
		return nil, image.RebalanceInProgress
	case s.ProtocolType != nil && *s.ProtocolType != g.ProtocolType,
		s.ProtocolName != nil && g.protocol != "" && *s.ProtocolName != g.protocol:
		return nil, image.InconsistentGroupProtocol
	case g.State == kind.StatePreparing:
		return nil, image.RebalanceInProgress
	}
	return mb, image.None
}

// assign proposes the group leader's assignment. Members that it omits get an empty one; unknown member ids are ignored.
func (g *Group) assign(given []image.Assignment) {
	images := g.memberImages()
	place := make(map[string]int, len(images))
	for i := range images {
		images[i].Assignment = nil
		place[images[i].MemberID] = i
	}
	for _, a := range given {
		if i, ok := place[a.MemberID]; ok {
			images[i].Assignment = slices.Clone(a.Bytes)
		}
	}
	g.refusal = g.refuseRelease(images)
	doubt := g.doubtMissingSources(images)
	if why := cmp.Or(g.refusal.why, g.lacksChangelogs(), g.miscounted(images), doubt); why != "" {
		g.Leader.Notice(event.Notice{Kind: event.TasksWithheld, Group: g.Name, Generation: g.Generation, Member: g.leaderID, Reason: why})
		g.prepare(why)
		return
	}
	g.withoutLanes(images)
	g.withoutUnheld(images)
	g.propose(proposalAssignment, g.stableMeta(images, g.Leader.Wall), nil)
}

// stableMeta returns the record of the present generation, stable since a time in Unix milliseconds.
func (g *Group) stableMeta(members []image.MemberImage, since int64) *image.GroupMeta {
	return &image.GroupMeta{
		Group:        g.Name,
		Sequence:     g.Image.NextSequence(),
		Phase:        image.PhaseStable,
		Generation:   g.Generation,
		ProtocolType: g.ProtocolType,
		Protocol:     g.protocol,
		Leader:       g.leaderID,
		StateTime:    since,
		Members:      members,
	}
}

// assignmentStored answers the syncs of a generation whose assignment is committed.
func (g *Group) assignmentStored() {
	g.adopt(g.Image)
	g.shareImageMemory(g.Image)
	g.setState(kind.StateStable)
	g.Leader.Notice(event.Notice{Kind: event.AssignmentStored, Group: g.Name, Generation: g.Generation, Member: g.leaderID, Count: len(g.Members)})
	for _, mb := range g.Members {
		if mb.Sync != 0 {
			g.Leader.Renew(&mb.Member)
			g.Leader.AnswerSync(&mb.Member, g.assigned(mb))
		}
	}
}

// assignmentFailed answers the syncs of a generation whose assignment was not committed, and rebalances.
func (g *Group) assignmentFailed(code image.Code) {
	g.failSyncs(code)
	g.prepare("the assignment could not be stored: " + code.String())
}

// failSyncs answers all delayed syncs with a code and forgets the assignments.
func (g *Group) failSyncs(code image.Code) {
	for _, mb := range g.Members {
		mb.assignment = nil
		if mb.Sync != 0 {
			g.Leader.Renew(&mb.Member)
			g.Leader.AnswerSync(&mb.Member, event.SyncResult{Code: code})
		}
	}
}

func (g *Group) assigned(mb *member) event.SyncResult {
	return event.SyncResult{ProtocolType: g.answerType, ProtocolName: g.answerProtocol, Assignment: mb.assignment}
}

// syncTimeout removes the members of a generation that did not ask for their assignment in time.
func (g *Group) syncTimeout() {
	if g.State != kind.StateCompleting && g.State != kind.StateStable || g.unsynced == 0 {
		return
	}
	for _, mb := range g.Members {
		if !mb.unsynced {
			continue
		}
		g.Leader.Timers.Disarm(&mb.Expiry)
		g.Leader.Notice(event.Notice{
			Kind: event.MemberExpired, Group: g.Name, Generation: g.Generation, Member: mb.ID,
			Reason: "did not sync within the rebalance timeout",
		})
	}
	g.removeAll(func(mb *member) bool { return mb.unsynced })
	g.prepare("members did not sync in time")
}
