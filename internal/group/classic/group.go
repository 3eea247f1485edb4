package classic

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/build"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// Group is the Raft leader's state of a classic group.
type Group struct {
	*kind.Group
	kind.MemberSet[member]

	protocol       string // "" before the first generation and in Empty
	leaderID       string
	protocolCounts kind.Offers // the protocols that the members support
	joins          int         // delayed JoinGroups
	unsynced       int         // members that have not sent SyncGroup in this generation

	initial  bool          // Preparing was entered from Empty: the initial delay applies
	extended bool          // a member was added since the initial delay was last set
	delay    time.Duration // the initial delay last set
	budget   time.Duration // how much longer the initial delay may be extended

	answerType     *string // the protocol type and name of the generation; responses point to them
	answerProtocol *string

	paused   bool          // the generation is a paused one; see scale.go
	followed pauseInputs   // when that was last compared with the application's record
	refusal  refusal       // of the last assignment
	doubtEnd time.Duration // until then a report of missing source topics is refused; 0: there was none

	withheld    []image.Grant // from the last assignment, since the guard member did not hold them
	mayWithhold bool          // the last assignment is that of an earlier Raft leader, or of another kind of group

	joinEnd       kind.Deadline
	syncEnd       kind.Deadline
	proposed      proposalKind   // the purpose of the GroupMeta proposal in flight
	delayedLeaves []delayedLeave // LeaveGroups that are answered once the group is Empty
}

// vote selects the protocol of the next generation.
func (g *Group) vote() string {
	return g.protocolCounts.Vote(len(g.Members), func(i int) []image.Protocol { return g.Members[i].Protocols })
}

// adopt copies the group-level fields of a committed GroupMeta.
func (g *Group) adopt(im *image.Group) {
	g.paused = im.Paused()
	if im == nil { // deleted meanwhile by a proposal that was reported as failed
		g.protocol, g.leaderID = "", ""
		return
	}
	protocolType, protocol := im.ProtocolType, im.Protocol
	g.answerType, g.answerProtocol = &protocolType, &protocol
	g.Generation = im.Generation
	g.ProtocolType = im.ProtocolType
	g.protocol = im.Protocol
	g.leaderID = im.Leader
}

// shareImageMemory makes members use the memory of the image once it holds the same.
func (g *Group) shareImageMemory(im *image.Group) {
	for i, mb := range g.Members {
		mi := &im.Members[i]
		mb.Protocols = mi.Protocols
		mb.assignment = mi.Assignment
		mb.durable = true
	}
}

// setState moves the group to another state.
func (g *Group) setState(s kind.State) {
	if build.Invariants && !s.MayFollow(g.State) {
		panic("group: from " + g.State.String() + " to " + s.String())
	}
	g.State = s
	if s == kind.StateStable || s == kind.StateEmpty { // the rebalances have ended
		g.doubtEnd = 0
	}
}

// insertMember adds a member. The first one sets the group's protocol type and becomes its leader.
func (g *Group) insertMember(mb *member, protocolType string) {
	if len(g.Members) == 0 {
		g.ProtocolType = protocolType
	}
	if g.leaderID == "" {
		g.leaderID = mb.ID
	}
	mb.Expiry = g.NewDeadline(func() { g.expireMember(mb) })
	g.Add(mb, &mb.Member)
	g.protocolCounts.Count(mb.Protocols, 1)
}

// deleteMember removes a member whose delayed requests have been answered. If it was the leader, the oldest member takes over.
func (g *Group) deleteMember(mb *member) {
	g.Members = slices.Delete(g.Members, slices.Index(g.Members, mb), slices.Index(g.Members, mb)+1)
	g.unindexMember(mb)
}

// removeAll takes out all members that gone selects, in one pass.
func (g *Group) removeAll(gone func(*member) bool) {
	kept := g.Members[:0]
	var removed []*member
	for _, mb := range g.Members {
		if gone(mb) {
			removed = append(removed, mb)
		} else {
			kept = append(kept, mb)
		}
	}
	clear(g.Members[len(kept):])
	g.Members = kept
	for _, mb := range removed {
		g.unindexMember(mb)
	}
}

func (g *Group) unindexMember(mb *member) {
	g.Unindex(mb, &mb.Member)
	g.protocolCounts.Count(mb.Protocols, -1)
	g.setUnsynced(mb, false)
	if g.leaderID == mb.ID {
		g.leaderID = ""
		if len(g.Members) > 0 {
			g.leaderID = g.Members[0].ID
		}
	}
}

// replaceProtocols gives a member another list.
func (g *Group) replaceProtocols(mb *member, list []image.Protocol) {
	g.protocolCounts.Count(mb.Protocols, -1)
	mb.Protocols = list
	g.protocolCounts.Count(mb.Protocols, 1)
}

// supports reports whether a member with this protocol type and list could be in the group.
func (g *Group) supports(protocolType string, list []image.Protocol) bool {
	if g.State == kind.StateEmpty {
		return protocolType != "" && len(list) > 0
	}
	return protocolType == g.ProtocolType &&
		slices.ContainsFunc(list, func(p image.Protocol) bool { return g.protocolCounts[p.Name] == len(g.Members) })
}

// rebalanceTimeout is the longest that any member asks for; none without members.
func (g *Group) rebalanceTimeout() time.Duration {
	var longest time.Duration
	for i, mb := range g.Members {
		if i == 0 || mb.Rebalance > longest {
			longest = mb.Rebalance
		}
	}
	return longest
}

// allJoined reports whether all members have joined and no pending member is awaited.
func (g *Group) allJoined() bool { return g.joins == len(g.Members) && len(g.PendingMembers) == 0 }

// setUnsynced marks whether a member still has to send SyncGroup.
func (g *Group) setUnsynced(mb *member, sync bool) {
	if mb.unsynced == sync {
		return
	}
	mb.unsynced = sync
	if sync {
		g.unsynced++
	} else {
		g.unsynced--
	}
}

// joinMembers returns the member list for the group leader's JoinGroup response.
func (g *Group) joinMembers() []event.JoinMember {
	out := make([]event.JoinMember, len(g.Members))
	for i, mb := range g.Members {
		out[i] = event.JoinMember{MemberID: mb.ID, InstanceID: mb.Instance, Metadata: mb.metadata(g.protocol)}
	}
	g.refreshLeader(out)
	return out
}
