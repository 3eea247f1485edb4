package classic

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// An operator's pause uses the paused generations of scale.go, for plain consumers too. Their empty assignment has no place for a mark:
// some clients return its user data to their assignor. So such a generation is stored with [image.PausedLeader] as its leader.

const pausedByOperator = "the group is paused"

// canPause reports whether a member with these protocols can read the assignment of a paused generation.
func (g *Group) canPause(protocolType string, protocols []image.Protocol) bool {
	if _, ok := image.StreamsSubscription(protocols); ok {
		return true
	}
	isUnknown := func(p image.Protocol) bool {
		return !consumerproto.IsReplaceable(p.Name) && !slices.Contains(g.Image.Pause.Assignors, p.Name)
	}
	return g.Image.IsPaused() && g.Leader.Durable.App(g.Name) == nil && protocolType == consumerproto.Type && !slices.ContainsFunc(protocols, isUnknown)
}

// pauseConsumers makes the next generation of plain consumers a paused one.
func (g *Group) pauseConsumers(next *image.GroupMeta) {
	next.Phase, next.Leader = image.PhaseStable, image.PausedLeader
	for i, mb := range g.Members {
		next.Members[i].Assignment = consumerproto.EncodeAssignmentFor(mb.metadata(next.Protocol), nil)
	}
}

// keepsPausedAssignment reports whether the assignment of a member in a paused generation also suits its new protocols.
func (g *Group) keepsPausedAssignment(mb *member, protocols []image.Protocol) bool {
	if g.protocol != consumerproto.StreamsAssignor {
		return slices.EqualFunc(mb.Protocols, protocols, func(a, b image.Protocol) bool { return a.Name == b.Name })
	}
	s, _ := image.StreamsSubscription(protocols)
	return slices.Equal(s.PausedAssignment(consumerproto.ReadStreamsHosts(mb.assignment)), mb.assignment)
}
