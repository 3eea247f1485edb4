package classic

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/whole"
)

// withoutLanes removes the numbers of lanes and blanks from the group leader's assignments. The leader sees them if it shares its client id
// and host with a member of a group with lanes, and would have each record read twice: in its lane and in its whole partition. The real
// partitions that remain are divided anew, since they may all be with one member.
func (g *Group) withoutLanes(members []image.MemberImage) {
	if g.Leader.Durable.LaneChanges() == 0 || g.ProtocolType != consumerproto.Type || g.Leader.Durable.App(g.Name).Scaled() {
		return
	}
	leader := g.ByID[g.leaderID].Client
	parts := make([]whole.Member, len(members))
	for i := range members {
		parts[i].Assignment = members[i].Assignment
		if at := slices.IndexFunc(members[i].Protocols, func(p image.Protocol) bool { return p.Name == g.protocol }); at >= 0 {
			parts[i].Subscription = members[i].Protocols[at].Metadata
		}
	}
	removed, balanced := whole.Restrict(g.protocol, parts, func(topic string, numbers []int32) (int32, bool) {
		// A client may remember lanes after it has left the scope, or count as a producer of dead letters.
		if t := g.Leader.Durable.LaneTable(topic); t != nil && (t.HighestCountOf(lane.Client(leader)) > 0 ||
			slices.Contains(numbers, t.First) && !g.LaneState.Tables.Of(t.Topic).Retiring()) {
			return g.Leader.Durable.Topic(topic).Partitions, true
		}
		return 0, false
	})
	for i := range members {
		members[i].Assignment = parts[i].Assignment
	}
	if removed > 0 && !balanced && !g.LaneState.Mode(g.Name).Enabled() { // otherwise the group is about to be converted
		g.Leader.Notice(event.Notice{
			Kind: event.LanesUnassigned, Group: g.Name, Generation: g.Generation, Member: g.leaderID, Count: removed,
			Reason: "the group leader shares its client id and host with a member of a group with lanes, so the assignment may be uneven; " +
				"give this group a client.id of its own",
		})
	}
}

// LaneTopicGrown rebalances the group if it lacks a partition of a topic with lanes. A group leader that is shown lanes may not see the count
// change, and withoutLanes may have taken a new partition for a blank.
func (g *Group) LaneTopicGrown(t *image.Topic) {
	if g.State != kind.StateStable || g.Busy || !g.Image.Subscribed().Has(t.Name) || g.Image.Subscribed().Unknown {
		return
	}
	for _, mb := range g.Members {
		sets, _ := consumerproto.ReadAssignment(mb.assignment)
		if slices.ContainsFunc(sets, func(s image.PartitionSet) bool {
			return s.Topic == t.Name && slices.Contains(s.Partitions, t.Partitions-1)
		}) {
			return
		}
	}
	g.prepare("topic " + t.Name + " has grown")
}

// Newcomers returns the joins of the new members if a rebalance has come no further than that: all members of the stable generation are
// still there, and none has joined again. Otherwise it returns nil.
func (g *Group) Newcomers() (joins []*event.Join) {
	im := g.Image
	if g.Busy || g.State != kind.StatePreparing || g.paused || im == nil || im.Phase != image.PhaseStable || im.OwesRebalance() ||
		len(g.delayedLeaves) > 0 || len(g.Members) != len(im.Members)+g.joins {
		return nil
	}
	for _, mb := range g.Members {
		switch at := im.MemberIndex(mb.ID); {
		case at < 0 && mb.firstJoin != nil:
			joins = append(joins, mb.firstJoin)
		case at < 0 || mb.join != 0 || !image.EqualProtocols(mb.Protocols, im.Members[at].Protocols):
			return nil
		}
	}
	return joins
}

// CallOffRebalance returns to the stable generation. The caller takes over the joins of [Group.Newcomers], which must not be nil.
func (g *Group) CallOffRebalance() {
	for _, mb := range slices.Clone(g.Members) {
		if mb.firstJoin == nil {
			continue
		}
		if mb.firstJoin.MemberID != "" {
			g.AddPendingMember(mb.ID, mb.Session)
		}
		g.dropDelayedJoin(mb)
		g.remove(mb)
	}
	g.Leader.Timers.Disarm(&g.joinEnd)
	g.State = kind.StateStable // Kafka has no such transition, so setState refuses it
}
