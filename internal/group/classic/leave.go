package classic

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// Leave answers LeaveGroup (key 13). However many members leave, one rebalance begins.
func (g *Group) Leave(l *event.Leave) {
	if g.Busy {
		g.EnqueueLeave(l)
		return
	}
	r := event.LeaveResult{Members: make([]event.LeaveMemberResult, len(l.Members))}
	left := false
	for i := range l.Members {
		lm := &l.Members[i]
		code := g.leaveOne(lm)
		left = left || code == image.None
		r.Members[i] = event.LeaveMemberResult{MemberID: lm.MemberID, InstanceID: lm.InstanceID, Code: code}
	}
	if !left {
		g.Leader.Reply(l.Req, r)
		return
	}
	if g.State == kind.StateStable || g.State == kind.StateCompleting {
		g.prepare("members left") // the leave of a pending member counts too, as in Kafka
	} else {
		g.maybeComplete()
	}
	if g.proposed == proposalEmptied {
		// A client that learns that the last member has left may rely on an Empty group: a tool resets its offsets next.
		g.delayedLeaves = append(g.delayedLeaves, delayedLeave{l.Req, r})
		g.Leader.Delayed++
		return
	}
	g.Leader.Reply(l.Req, r)
}

// delayedLeave is the response to the last members' LeaveGroup, held until the Empty state is committed.
type delayedLeave struct {
	req    event.ReqID
	result event.LeaveResult
}

// answerDelayedLeaves answers the last members' LeaveGroup; a code other than None means that the Empty state could not be stored.
func (g *Group) answerDelayedLeaves(code image.Code) {
	for _, f := range g.delayedLeaves {
		if code != image.None {
			f.result = event.LeaveResult{Code: code}
		}
		g.Leader.Reply(f.req, f.result)
		g.Leader.Delayed--
	}
	g.delayedLeaves = nil
}

func (g *Group) leaveOne(l *event.LeaveMember) image.Code {
	var mb *member
	switch t := g.PendingMembers[l.MemberID]; {
	case l.MemberID == "":
		if l.InstanceID != nil {
			mb = g.ByInstance[*l.InstanceID]
		}
		if mb == nil {
			return image.UnknownMemberID
		}
	case t != nil:
		g.RemovePendingMember(t)
		g.Leader.Notice(event.Notice{Kind: event.MemberLeft, Group: g.Name, Generation: g.Generation, Member: t.ID, Reason: kind.Reason(l.Reason)})
		return image.None
	default:
		var code image.Code
		if mb, code = g.Find(l.MemberID, l.InstanceID); code != image.None {
			g.NoticeFenced(code, g.Generation, l.MemberID, "leave")
			return code
		}
	}
	g.Leader.Notice(event.Notice{Kind: event.MemberLeft, Group: g.Name, Generation: g.Generation, Member: mb.ID, Reason: kind.Reason(l.Reason)})
	g.remove(mb)
	return image.None
}
