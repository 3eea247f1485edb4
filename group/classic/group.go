package classic

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/build"
	"github.com/coordinatord/coordinatord/group/internal/kind"
)

// Group is a classic group on the leader.
type Group struct {
	*kind.Group
	kind.Roster[member]

	protocol string // "" before the first generation and in Empty
	leader   string
	offered  kind.Offers
	joins    int // parked JoinGroups
	unsynced int // members that have not sent SyncGroup in this generation

	initial  bool          // Preparing was entered from Empty: the initial delay applies
	extended bool          // a member was added since the initial delay was last set
	delay    time.Duration // the initial delay last set
	budget   time.Duration // what the initial delay may still be extended by

	answerType     *string // the protocol type and name of the generation, as answers point to them
	answerProtocol *string

	joinEnd   kind.Deadline
	syncEnd   kind.Deadline
	flight    flightKind // the GroupMeta in flight
	farewells []farewell // LeaveGroups that are answered once the group is Empty
}

// vote selects the protocol of the next generation.
func (g *Group) vote() string {
	return g.offered.Vote(len(g.Members), func(i int) []image.Protocol { return g.Members[i].Protocols })
}

// adopt takes over what a committed GroupMeta says of the group itself.
func (g *Group) adopt(im *image.Group) {
	if im == nil { // deleted meanwhile by a proposal that was reported as failed
		g.protocol, g.leader = "", ""
		return
	}
	protocolType, protocol := im.ProtocolType, im.Protocol
	g.answerType, g.answerProtocol = &protocolType, &protocol
	g.Generation, g.ProtocolType, g.protocol, g.leader = im.Generation, im.ProtocolType, im.Protocol, im.Leader
}

// shareImageMemory makes members use the memory of the image once it holds the same.
func (g *Group) shareImageMemory(im *image.Group) {
	for i, mb := range g.Members {
		mi := &im.Members[i]
		mb.Protocols, mb.assignment, mb.durable = mi.Protocols, mi.Assignment, true
	}
}

// setState moves the group to another state.
func (g *Group) setState(s kind.State) {
	if build.Invariants && !s.MayFollow(g.State) {
		panic("group: from " + g.State.String() + " to " + s.String())
	}
	g.State = s
}

// addToRoster takes in a member. The first one gives the group its protocol type and leads.
func (g *Group) addToRoster(mb *member, protocolType string) {
	if len(g.Members) == 0 {
		g.ProtocolType = protocolType
	}
	if g.leader == "" {
		g.leader = mb.ID
	}
	mb.Expiry = g.NewDeadline(func() { g.expireMember(mb) })
	g.Enrol(mb, &mb.Member)
	g.offered.Count(mb.Protocols, 1)
}

// removeFromRoster takes a member out; its parked requests have been answered. If it led, the oldest member does.
func (g *Group) removeFromRoster(mb *member) {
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
	g.offered.Count(mb.Protocols, -1)
	g.owe(mb, false)
	if g.leader == mb.ID {
		g.leader = ""
		if len(g.Members) > 0 {
			g.leader = g.Members[0].ID
		}
	}
}

// replaceProtocols gives a member another list.
func (g *Group) replaceProtocols(mb *member, list []image.Protocol) {
	g.offered.Count(mb.Protocols, -1)
	mb.Protocols = list
	g.offered.Count(mb.Protocols, 1)
}

// supports tells whether a member with this protocol type and list could be in the group.
func (g *Group) supports(protocolType string, list []image.Protocol) bool {
	if g.State == kind.StateEmpty {
		return protocolType != "" && len(list) > 0
	}
	return protocolType == g.ProtocolType &&
		slices.ContainsFunc(list, func(p image.Protocol) bool { return g.offered[p.Name] == len(g.Members) })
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

// allJoined tells whether nobody is waited for.
func (g *Group) allJoined() bool { return g.joins == len(g.Members) && len(g.Tickets) == 0 }

// owe marks whether a member still has to send SyncGroup.
func (g *Group) owe(mb *member, sync bool) {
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

// joinMembers is what the leader of a generation is told of the members.
func (g *Group) joinMembers() []event.JoinMember {
	out := make([]event.JoinMember, len(g.Members))
	for i, mb := range g.Members {
		out[i] = event.JoinMember{MemberID: mb.ID, InstanceID: mb.Instance, Metadata: mb.metadata(g.protocol)}
	}
	return out
}
