package classic

import (
	"slices"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// withoutLanes removes the numbers of lanes and blanks from the group leader's assignments. The leader sees them if it shares its client id
// and host with a member of a group with lanes, and would have each record read twice: in its lane and in its whole partition.
func (g *Group) withoutLanes(members []image.MemberImage) {
	if g.Durable.LaneChanges() == 0 || g.ProtocolType != consumerproto.Type {
		return
	}
	leader, assigned := g.ByID[g.leader].Client, make([][]image.PartitionSet, len(members))
	shown := make(map[string]bool)
	for i := range members {
		assigned[i], _ = consumerproto.ReadAssignment(members[i].Assignment)
		for _, set := range assigned[i] {
			if t := g.Durable.LaneTable(set.Topic); t != nil {
				// A client may remember lanes after it has left the scope.
				shown[set.Topic] = shown[set.Topic] || t.CountOf(lane.Client(leader)) > 0 ||
					slices.Contains(set.Partitions, t.First) && !g.Tables.Of(t.Topic).Retiring()
			}
		}
	}
	removed := 0
	for i := range members {
		before := removed
		for k := range assigned[i] {
			if set := &assigned[i][k]; shown[set.Topic] {
				count, partitions := len(set.Partitions), g.Durable.Topic(set.Topic).Partitions
				set.Partitions = slices.DeleteFunc(set.Partitions, func(p int32) bool { return p >= partitions })
				removed += count - len(set.Partitions)
			}
		}
		if removed > before {
			kept := slices.DeleteFunc(assigned[i], func(set image.PartitionSet) bool { return len(set.Partitions) == 0 })
			members[i].Assignment = consumerproto.ReplacePartitions(members[i].Assignment, kept)
		}
	}
	if removed > 0 && !g.LaneMode(g.Name).Enabled() { // otherwise the group is about to be converted
		g.Notice(event.Notice{
			Kind: event.LanesUnassigned, Group: g.Name, Generation: g.Generation, Member: g.leader, Count: removed,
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
