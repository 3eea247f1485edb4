package consumer

import (
	"slices"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
)

// member is a member in the working copy.
type member struct {
	kind.Member
	now       image.ConsumerMember
	toldEpoch int32 // the epoch of the last record that has landed
	unwritten bool  // the next record has the member
	inFlight  bool  // the record in flight has the member
	resend    bool  // the client may not know its assignment
	reported  kind.Reported

	limit kind.Deadline // the end of the rebalance timeout
	duty  string        // what the member has to do by then
}

// The duties of a member, as the log names them.
const (
	dutyRevoke = "give up partitions"
	dutyJoin   = "join again"
	dutySync   = "sync"
)

func (g *Group) newMember() *member {
	mb := new(member)
	mb.Expiry = g.NewDeadline(func() { g.expel(mb, "session timed out") })
	mb.limit = g.NewDeadline(func() { g.expel(mb, "did not "+mb.duty+" within the rebalance timeout") })
	return mb
}

// seat adds a member to the roster and the indexes, and starts the deadlines that do not run yet.
func (g *Group) seat(mb *member, as *image.ConsumerMember) {
	mb.now, mb.toldEpoch = *as, as.Epoch
	mb.Load(&as.Member)
	g.Enrol(mb, &mb.Member)
	g.count(mb, 1)
	if !mb.Expiry.Armed() {
		g.Renew(&mb.Member)
	}
	g.watchRevocation(mb)
}

// count adds a member to the indexes with by 1, and takes it out with -1.
func (g *Group) count(mb *member, by int) {
	m := &mb.now
	for _, list := range []image.Grants{m.Assigned, m.Revoking} {
		for _, p := range list {
			if by > 0 {
				g.owners[keyOf(p)] = mb
			} else {
				delete(g.owners, keyOf(p))
			}
		}
	}
	for _, topic := range m.Topics() {
		before := g.subscribers[topic]
		if g.subscribers[topic] += by; before+by == 0 {
			delete(g.subscribers, topic)
		}
		if before == 0 || before+by == 0 {
			g.topicChanges = 0
		}
	}
	g.votes[m.Assignor] += by
	if m.Classic() {
		g.classics += by
		g.offered.Count(m.Member.Protocols, by)
	}
	if !m.Reconciled(g.TargetEpoch) {
		g.reconciling += by
	}
}

// put stores the state of a member, which may be new, and returns the member.
func (g *Group) put(to *image.ConsumerMember) *member {
	mb := g.ByID[to.Member.MemberID]
	switch {
	case mb == nil:
		mb = g.newMember()
		g.seat(mb, to)
	case mb.now.Equal(to):
		return mb
	default:
		if mb.now.Classic() != to.Classic() || !to.Classic() && mb.now.Epoch != to.Epoch {
			g.Timers.Disarm(&mb.limit)
		}
		g.count(mb, -1)
		g.Unindex(mb, &mb.Member)
		mb.now = *to
		mb.Load(&mb.now.Member)
		g.Index(mb, &mb.Member)
		g.count(mb, 1)
		g.watchRevocation(mb)
	}
	g.touch(mb)
	return mb
}

// predecessor returns the state from which a joining member goes on: its own, that of the static member whose place it takes, or
// none. A member that is replaced is removed, and the caller puts its successor.
func (g *Group) predecessor(id string, instance *string, reason string) image.ConsumerMember {
	mb, old := g.ByID[id], g.Static(instance)
	if old != nil && (old != mb || old.now.Away) {
		if mb != nil && mb != old {
			g.leave(mb, event.MemberLeft, "joins under another instance id")
		}
		g.remove(old)
		g.notice(event.MemberReplaced, id, "in place of "+old.ID)
		m := old.now
		m.Epoch, m.Previous, m.Revoking = 0, 0, nil
		return m
	}
	if mb != nil {
		return mb.now
	}
	g.notice(event.MemberJoined, id, kind.Reason(reason))
	return image.ConsumerMember{}
}

func (g *Group) hasRoom(id string, instance *string) bool {
	return len(g.Members) < g.Config.Consumer.MaxSize || g.ByID[id] != nil || g.Static(instance) != nil
}

func (g *Group) remove(mb *member) {
	at := slices.Index(g.Members, mb)
	g.Members = slices.Delete(g.Members, at, at+1)
	g.Unindex(mb, &mb.Member)
	g.count(mb, -1)
	g.disarm(mb)
	g.next.removed = append(g.next.removed, mb.ID)
	g.next.changes++
}

// leave removes a member for good. Its partitions are free at once.
func (g *Group) leave(mb *member, what event.NoticeKind, reason string) {
	g.notice(what, mb.ID, reason)
	g.remove(mb)
	g.next.left = true
}

// afterLeaves raises the group epoch for the members that have left, unless the group is about to become a classic one.
func (g *Group) afterLeaves() {
	if g.downgradeTo() != "" {
		return
	}
	g.advance("a member has left")
	if len(g.Members) == 0 {
		g.TargetEpoch, g.targetAt = g.Epoch, -1
		g.notice(event.GroupEmptied, "", "")
	}
}

func (g *Group) expel(mb *member, why string) {
	if g.refresh(); g.ByID[mb.ID] == mb {
		g.leave(mb, event.MemberExpired, why)
		g.afterLeaves()
		g.Proceed()
	}
}

func (g *Group) disarm(mb *member) {
	g.Timers.Disarm(&mb.Expiry)
	g.Timers.Disarm(&mb.limit)
}

// demand gives a member its rebalance timeout for a duty, unless the timeout for that duty runs already.
func (g *Group) demand(mb *member, duty string) {
	if !mb.limit.Armed() || mb.duty != duty {
		mb.duty = duty
		g.Timers.Arm(&mb.limit, g.Now+mb.Rebalance)
	}
}

func (g *Group) watchRevocation(mb *member) {
	switch {
	case mb.now.Classic():
	case len(mb.now.Revoking) > 0:
		g.demand(mb, dutyRevoke)
	default:
		g.Timers.Disarm(&mb.limit)
	}
}
