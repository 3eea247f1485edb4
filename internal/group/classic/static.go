package classic

import (
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// replacement is the state of a static member before a restarted process replaced it (KIP-345), or of a paused member before it
// joined again.
type replacement struct {
	member           *member
	oldID            string
	oldLeader        string
	client           image.Client
	protocols        []image.Protocol
	sessionTimeout   time.Duration
	rebalanceTimeout time.Duration
}

// replaceStatic gives the place of a static member, with its assignment, to a new member id.
func (g *Group) replaceStatic(mb *member, id string, j *event.Join) {
	was := g.beforeReplacement(mb)
	g.answerJoin(mb, kind.RefusedJoin(image.FencedInstanceID, mb.ID))
	g.Leader.AnswerSync(&mb.Member, event.SyncResult{Code: image.FencedInstanceID})
	g.rename(mb, strings.Clone(id))
	g.Leader.Notice(event.Notice{Kind: event.MemberReplaced, Group: g.Name, Generation: g.Generation, Member: mb.ID, Value: was.oldID, Reason: "in place of " + was.oldID})
	g.updateMember(mb, j)
	g.Leader.Renew(&mb.Member)
	switch g.State {
	case kind.StateStable:
		if g.vote() != g.protocol {
			g.prepare("static member " + mb.ID + " changed the protocol of the group")
			return
		}
		g.proposeReplacement(was)
	case kind.StateCompleting:
		g.prepare("static member " + mb.ID + " came back while assignments were awaited")
	case kind.StatePreparing, kind.StateEmpty, kind.StateAssigning, kind.StateReconciling, kind.StateNotReady:
		g.maybeComplete()
	}
}

// RenewClients has all members join again if one is static. It may have restarted while the group had no lanes, and only a join names its
// present client.
func (g *Group) RenewClients() {
	if g.State == kind.StateStable && !g.Busy && slices.ContainsFunc(g.Members, func(mb *member) bool { return mb.Instance != nil }) {
		g.prepare("--max-rate needs the present client id and host of each static member")
	}
}

func (g *Group) beforeReplacement(mb *member) *replacement {
	return &replacement{
		member: mb, oldID: mb.ID, oldLeader: g.leaderID, client: mb.Client,
		protocols: mb.Protocols, sessionTimeout: mb.Session, rebalanceTimeout: mb.Rebalance,
	}
}

// proposeReplacement stores the members within their generation.
func (g *Group) proposeReplacement(was *replacement) {
	g.propose(proposalReplace, g.stableMeta(g.memberImages(), g.Image.StateTime), was)
}

// rename gives a member another id; if it was the group leader, it stays so.
func (g *Group) rename(mb *member, id string) {
	delete(g.ByID, mb.ID)
	if g.leaderID == mb.ID {
		g.leaderID = id
	}
	mb.ID, mb.durable = id, false
	g.ByID[id] = mb
}

// replaced answers the join of a static member that took its place without a rebalance.
func (g *Group) replaced(was *replacement) {
	mb := was.member
	g.adopt(g.Image)
	g.shareImageMemory(g.Image)
	g.Leader.Renew(&mb.Member)
	r := g.joined(mb, false, false)
	if mb.joinVersion >= 9 { // KIP-814: the leader is told that it leads, and that there is nothing to assign
		if g.leaderID == mb.ID {
			r = g.joined(mb, true, true)
		}
	} else if !g.paused {
		// An older client that finds itself the leader would assign again; with the old leader id it acts as a follower.
		r.Leader = was.oldLeader
	}
	g.answerJoin(mb, r)
}

// replaceFailed puts the member back as it was.
func (g *Group) replaceFailed(was *replacement, code image.Code) {
	mb := was.member
	g.rename(mb, was.oldID)
	g.replaceProtocols(mb, was.protocols)
	mb.Client = was.client
	mb.Session = was.sessionTimeout
	mb.Rebalance = was.rebalanceTimeout
	mb.durable = true
	g.Leader.Renew(&mb.Member)
	r := g.joined(mb, false, false)
	r.Code = code
	r.MemberID = ""
	r.Leader = was.oldLeader
	g.answerJoin(mb, r)
}
