package classic

import (
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// Join answers JoinGroup (key 11) or delays it. A range member is not taken: it needs a range group.
func (g *Group) Join(j *event.Join) bool {
	g.followPause()
	switch {
	case g.Busy:
		g.EnqueueJoin(j)
	case g.holdBack(j):
	case !g.belowMaxSize(j.MemberID):
		if mb := g.ByID[j.MemberID]; mb != nil {
			// As in Kafka, the join phase ends by its timer even if it waited for this member alone.
			g.remove(mb)
			g.Leader.Notice(event.Notice{Kind: event.MemberLeft, Group: g.Name, Member: mb.ID, Reason: "group is full"})
		}
		g.Leader.RefuseJoin(j, image.GroupMaxSizeReached, "")
	case j.OffersRanges():
		return false
	default:
		g.admit(j)
	}
	return true
}

// admit decides about the join of a classic member to a group that has room.
func (g *Group) admit(j *event.Join) {
	if !g.supports(j.ProtocolType, j.Protocols) {
		g.Leader.RefuseJoin(j, image.InconsistentGroupProtocol, j.MemberID)
		return
	}
	if j.MemberID == "" {
		g.admitNew(j)
		return
	}
	if g.PendingMembers[j.MemberID] != nil {
		if j.InstanceID != nil {
			// Kafka issues no such ids to static members and calls this a server error.
			g.Leader.RefuseJoin(j, image.UnknownServerError, "")
			return
		}
		g.addMember(j, j.MemberID)
		return
	}
	mb, code := g.Find(j.MemberID, j.InstanceID)
	if code != image.None {
		g.Leader.RefuseJoin(j, code, j.MemberID)
		return
	}
	g.rejoin(mb, j)
}

// belowMaxSize checks group.max.size. While a rebalance is prepared, the members that join first stay.
func (g *Group) belowMaxSize(id string) bool {
	mb := g.ByID[id]
	switch g.State {
	case kind.StatePreparing:
		return mb != nil && mb.join != 0 || g.joins < g.Leader.Config.MaxSize
	case kind.StateCompleting, kind.StateStable:
		return mb != nil || len(g.Members) < g.Leader.Config.MaxSize
	case kind.StateEmpty, kind.StateAssigning, kind.StateReconciling, kind.StateNotReady:
	}
	return true
}

func (g *Group) admitNew(j *event.Join) {
	if j.InstanceID != nil {
		id := *j.InstanceID + "-" + j.FreshID
		if old := g.ByInstance[*j.InstanceID]; old != nil {
			g.replaceStatic(old, id, j)
		} else {
			g.addMember(j, id)
		}
		return
	}
	id := j.Client.ID + "-" + j.FreshID
	if j.Version >= 4 || plant.JoinV3 { // KIP-394
		g.IssueMemberID(j, id)
		return
	}
	g.addMember(j, id)
}

// addMember takes in a member and delays its join.
func (g *Group) addMember(j *event.Join, id string) {
	mb := &member{
		fresh:     true,
		ID:        strings.Clone(id),
		Instance:  image.CloneInstance(j.InstanceID),
		Client:    image.Client{ID: strings.Clone(j.Client.ID), Host: strings.Clone(j.Client.Host)},
		Session:   j.SessionTimeout,
		Rebalance: j.RebalanceTimeout,
		Protocols: image.CloneProtocols(j.Protocols),
	}
	g.insertMember(mb, strings.Clone(j.ProtocolType))
	g.delayJoin(mb, j)
	mb.firstJoin = new(*j)
	if g.State == kind.StatePreparing && g.initial {
		g.extended = true
	}
	// Until its first join is answered the member may be slow: it gets a fixed time, regardless of its session timeout.
	g.Leader.Timers.Arm(&mb.Expiry, g.Leader.Now+kind.NewMemberJoinTimeout)
	if t := g.PendingMembers[id]; t != nil {
		g.RemovePendingMember(t)
	}
	g.Leader.Notice(event.Notice{Kind: event.MemberJoined, Group: g.Name, Generation: g.Generation, Member: mb.ID, Reason: kind.Reason(j.Reason)})
	g.prepareOrComplete("member " + mb.ID + " joined")
}

// rejoin handles the JoinGroup of an existing member.
func (g *Group) rejoin(mb *member, j *event.Join) {
	same := image.EqualProtocols(mb.Protocols, j.Protocols)
	switch g.State {
	case kind.StatePreparing:
		g.updateMember(mb, j)
		g.maybeComplete()
	case kind.StateCompleting:
		if same { // the response was lost, and the member has no assignment yet
			g.Leader.Reply(j.Req, g.joined(mb, g.leaderID == mb.ID, false))
			return
		}
		g.updateMember(mb, j)
		g.prepare("member " + mb.ID + " changed its protocols: " + kind.Reason(j.Reason))
	case kind.StateStable:
		if same && g.leaderID != mb.ID && !plant.FollowerRejoin {
			g.Leader.Reply(j.Req, g.joined(mb, false, false))
			return
		}
		if g.rejoinPaused(mb, j) {
			return
		}
		g.updateMember(mb, j)
		g.prepare("member " + mb.ID + " joined again: " + kind.Reason(j.Reason))
	case kind.StateEmpty, kind.StateAssigning, kind.StateReconciling, kind.StateNotReady:
		g.Leader.RefuseJoin(j, image.UnknownMemberID, j.MemberID)
	}
}

func (g *Group) updateMember(mb *member, j *event.Join) {
	if !image.EqualProtocols(mb.Protocols, j.Protocols) {
		g.replaceProtocols(mb, image.CloneProtocols(j.Protocols))
	}
	mb.Session, mb.Rebalance = j.SessionTimeout, j.RebalanceTimeout
	// Kafka keeps the client of a static member's first process. With lanes, its fetches must be recognized by the present one.
	if g.LaneState.ConfiguredMode(g.Name).Enabled() && mb.Client != j.Client {
		mb.Client = image.Client{ID: strings.Clone(j.Client.ID), Host: strings.Clone(j.Client.Host)}
	}
	g.delayJoin(mb, j)
}

// delayJoin keeps a join until the phase ends. It supersedes the member's earlier join.
func (g *Group) delayJoin(mb *member, j *event.Join) {
	if mb.join != 0 {
		g.answerJoin(mb, kind.RefusedJoin(image.NotCoordinator, mb.ID))
	}
	mb.join = j.Req
	mb.joinVersion = j.Version
	mb.oldGeneration = 0
	g.joins++
	g.Leader.Delayed++
}

// answerJoin answers the delayed join of a member, if there is one.
func (g *Group) answerJoin(mb *member, r event.JoinResult) {
	if mb.join == 0 {
		return
	}
	g.Leader.Reply(mb.join, r)
	g.dropDelayedJoin(mb)
}

func (g *Group) dropDelayedJoin(mb *member) {
	mb.join, mb.firstJoin = 0, nil
	g.joins--
	g.Leader.Delayed--
}

// joined returns the JoinGroup response for a member of the current generation.
func (g *Group) joined(mb *member, withMembers, skipAssignment bool) event.JoinResult {
	r := event.JoinResult{
		Generation:     g.Generation,
		ProtocolType:   g.answerType,
		ProtocolName:   g.answerProtocol,
		Leader:         g.leaderID,
		SkipAssignment: skipAssignment,
		MemberID:       mb.ID,
	}
	if g.paused {
		r.Leader, r.SkipAssignment = pausedLeader, false
	} else if withMembers {
		r.Members = g.joinMembers()
	}
	return r
}
