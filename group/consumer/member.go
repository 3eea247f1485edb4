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
	state          image.ConsumerMember
	committedEpoch int32 // the epoch of the last committed record
	dirty          bool  // the next record has the member
	inFlight       bool  // the record in flight has the member
	resend         bool  // the client may not know its assignment
	reported       kind.Reported

	rebalanceEnd kind.Deadline // the end of the rebalance timeout
	action       string        // the action that the member must complete by then
}

// The actions that a rebalance requires of a member, as the log names them.
const (
	actionRevoke = "revoke partitions"
	actionJoin   = "join again"
	actionSync   = "sync"
)

func (g *Group) newMember() *member {
	mb := new(member)
	mb.Expiry = g.NewDeadline(func() { g.expire(mb, "session timed out") })
	mb.rebalanceEnd = g.NewDeadline(func() { g.expire(mb, "did not "+mb.action+" within the rebalance timeout") })
	return mb
}

// add adds a member to the roster and the indexes, and arms its deadlines if they are not running.
func (g *Group) add(mb *member, as *image.ConsumerMember) {
	mb.state, mb.committedEpoch = *as, as.Epoch
	mb.Load(&as.Member)
	g.Enrol(mb, &mb.Member)
	g.count(mb, 1)
	if !mb.Expiry.Armed() {
		g.Renew(&mb.Member)
	}
	g.watchRevocation(mb)
}

// count adds a member to the indexes if by is 1, and removes it if by is -1.
func (g *Group) count(mb *member, by int) {
	m := &mb.state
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
		g.classicMembers += by
		g.protocolCounts.Count(m.Member.Protocols, by)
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
		g.add(mb, to)
	case mb.state.Equal(to):
		return mb
	default:
		if mb.state.Classic() != to.Classic() || !to.Classic() && mb.state.Epoch != to.Epoch {
			g.Timers.Disarm(&mb.rebalanceEnd)
		}
		g.count(mb, -1)
		g.Unindex(mb, &mb.Member)
		mb.state = *to
		mb.Load(&mb.state.Member)
		g.Index(mb, &mb.Member)
		g.count(mb, 1)
		g.watchRevocation(mb)
	}
	g.markDirty(mb)
	return mb
}

// predecessor returns the state that a joining member starts from: its own, that of the static member that it replaces, or none. A replaced
// member is removed, and the caller stores the new one with put.
func (g *Group) predecessor(id string, instance *string, reason string) image.ConsumerMember {
	mb, old := g.ByID[id], g.Static(instance)
	if old != nil && (old != mb || old.state.Away) {
		if mb != nil && mb != old {
			g.leave(mb, event.MemberLeft, "joins under another instance id")
		}
		g.remove(old)
		g.notice(event.MemberReplaced, id, "in place of "+old.ID)
		m := old.state
		m.Epoch, m.Previous, m.Revoking = 0, 0, nil
		return m
	}
	if mb != nil {
		return mb.state
	}
	g.notice(event.MemberJoined, id, kind.Reason(reason))
	return image.ConsumerMember{}
}

func (g *Group) hasCapacity(id string, instance *string) bool {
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
	g.next.memberLeft = true
}

// afterLeaves raises the group epoch for the members that have left, unless the group is about to become a classic one.
func (g *Group) afterLeaves() {
	if g.downgradeTo() != "" {
		return
	}
	g.bumpEpoch("a member has left")
	if len(g.Members) == 0 {
		g.TargetEpoch, g.targetAt = g.Epoch, -1
		g.notice(event.GroupEmptied, "", "")
	}
}

func (g *Group) expire(mb *member, why string) {
	if g.refresh(); g.ByID[mb.ID] == mb {
		g.leave(mb, event.MemberExpired, why)
		g.afterLeaves()
		g.Proceed()
	}
}

func (g *Group) disarm(mb *member) {
	g.Timers.Disarm(&mb.Expiry)
	g.Timers.Disarm(&mb.rebalanceEnd)
}

// demand starts a member's rebalance timeout for an action, unless it is already running for that action.
func (g *Group) demand(mb *member, action string) {
	if !mb.rebalanceEnd.Armed() || mb.action != action {
		mb.action = action
		g.Timers.Arm(&mb.rebalanceEnd, g.Now+mb.Rebalance)
	}
}

func (g *Group) watchRevocation(mb *member) {
	switch {
	case mb.state.Classic():
	case len(mb.state.Revoking) > 0:
		g.demand(mb, actionRevoke)
	default:
		g.Timers.Disarm(&mb.rebalanceEnd)
	}
}
