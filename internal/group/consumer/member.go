package consumer

import (
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// member is a member in the working copy.
type member struct {
	kind.EpochMember
	state          image.ConsumerMember
	committedEpoch int32 // the epoch of the last committed record
	reported       kind.Reported
}

// The actions that a rebalance requires of a member, as the log names them.
const (
	actionRevoke = "revoke partitions"
	actionJoin   = "join again"
	actionSync   = "sync"
)

// add adds a member to the member list and the indexes, and arms its deadlines if they are not running.
func (g *Group) add(mb *member, as *image.ConsumerMember) {
	mb.state, mb.committedEpoch = *as, as.Epoch
	g.Admit(mb, &mb.state.Member)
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
		g.subscribers[topic] += by
		if before+by == 0 {
			delete(g.subscribers, topic)
		}
		if before == 0 || before+by == 0 {
			g.RecheckTopics()
		}
	}
	g.votes[m.Assignor] += by
	if m.Classic() {
		g.classicMembers += by
		g.protocolCounts.Count(m.Member.Protocols, by)
	}
	if !m.Reconciled(g.TargetEpoch) {
		g.Reconciling += by
	}
}

// put stores the state of a member, which may be new, and returns the member.
func (g *Group) put(to *image.ConsumerMember) *member {
	mb := g.ByID[to.Member.MemberID]
	switch {
	case mb == nil:
		mb = g.NewMember()
		g.add(mb, to)
	case mb.state.Equal(to):
		return mb
	default:
		if mb.state.Classic() != to.Classic() || !to.Classic() && mb.state.Epoch != to.Epoch {
			g.Leader.Timers.Disarm(&mb.RebalanceEnd)
		}
		g.Change(mb, func() *image.MemberImage {
			mb.state = *to
			return &mb.state.Member
		})
		g.watchRevocation(mb)
	}
	g.MarkDirty(mb)
	return mb
}

// predecessor returns the state that a joining member starts from: its own, that of the static member that it replaces, or none. A replaced
// member is removed, and the caller stores the new one with put.
func (g *Group) predecessor(id string, instance *string, reason string) image.ConsumerMember {
	from, replaced := g.Predecessor(id, instance, reason, func(mb *member) bool { return mb.state.Away })
	if from == nil {
		return image.ConsumerMember{}
	}
	m := from.state
	if replaced {
		m.Epoch = 0
		m.Previous = 0
		m.Revoking = nil
	}
	return m
}

// afterLeaves raises the group epoch for the members that have left, unless the group is about to become a classic one.
func (g *Group) afterLeaves() {
	if g.downgradeTo() != "" {
		return
	}
	g.bumpEpoch("a member has left")
	g.SettleIfEmpty()
}

func (g *Group) watchRevocation(mb *member) {
	switch {
	case mb.state.Classic():
	case len(mb.state.Revoking) > 0:
		g.Demand(&mb.EpochMember, actionRevoke)
	default:
		g.Leader.Timers.Disarm(&mb.RebalanceEnd)
	}
}
