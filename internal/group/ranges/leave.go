package ranges

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// leaving is a LeaveGroup to a range group that waits for the record which removes its members.
type leaving struct {
	event.Leave
	req     event.ReqID
	result  event.LeaveResult
	members []*member
}

// Leave handles a LeaveGroup to a range group. It is answered once the members' ranges are free.
func (g *Group) Leave(l *event.Leave) {
	out := &leaving{Leave: *l, req: l.Req, result: event.LeaveResult{Members: make([]event.LeaveMemberResult, len(l.Members))}}
	for i := range l.Members {
		lm := &l.Members[i]
		out.result.Members[i] = event.LeaveMemberResult{MemberID: lm.MemberID, InstanceID: lm.InstanceID, Code: image.None}
		t := g.PendingMembers[lm.MemberID]
		if t != nil && lm.MemberID != "" {
			g.RemovePendingMember(t)
			g.Leader.Notice(event.Notice{Kind: event.MemberLeft, Group: g.Name, Generation: g.Generation, Member: t.ID, Reason: kind.Reason(lm.Reason)})
			continue
		}
		mb, code := g.leaver(lm)
		if code == image.None && slices.Contains(out.members, mb) {
			code = image.UnknownMemberID
		}
		out.result.Members[i].Code = code
		if code != image.None {
			g.NoticeFenced(code, g.Generation, lm.MemberID, "leave")
			continue
		}
		g.Leader.Notice(event.Notice{Kind: event.MemberLeft, Group: g.Name, Generation: mb.generation, Member: mb.ID, Reason: kind.Reason(lm.Reason)})
		out.members = append(out.members, mb)
	}
	if len(out.members) == 0 {
		g.reply(l.Req, image.None, out.result)
		return
	}
	g.leaves = append(g.leaves, out)
	g.Leader.Delayed++
	g.Proceed()
}

// leaver finds the member that an entry of a LeaveGroup names, by its instance alone if need be.
func (g *Group) leaver(lm *event.LeaveMember) (*member, image.Code) {
	if lm.MemberID != "" {
		return g.findMember(lm.MemberID, lm.InstanceID)
	}
	if mb := g.Static(lm.InstanceID); mb != nil {
		return mb, image.None
	}
	return nil, image.UnknownMemberID
}

// composeLeaves makes the record remove the members that leave or have expired.
func (c *composer) composeLeaves() {
	for _, l := range c.g.leaves {
		for _, mb := range l.members {
			c.remove(mb.ID)
		}
	}
	for _, mb := range c.g.timedOut {
		if c.g.ByID[mb.ID] == mb {
			c.remove(mb.ID)
			c.fl.timedOut = append(c.fl.timedOut, mb)
		}
	}
	c.fl.leaves, c.g.leaves, c.g.timedOut = c.g.leaves, nil, nil
}

// answerLeaves answers the LeaveGroup requests.
func (g *Group) answerLeaves(list []*leaving) {
	for _, l := range list {
		g.Leader.Delayed--
		g.reply(l.req, image.None, l.result)
	}
}
