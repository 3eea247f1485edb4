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
// and host with a member of a group with lanes, and would have each record read twice: in its lane and in its whole partition. The real
// partitions that remain are divided anew, since they may all be with one member.
func (g *Group) withoutLanes(members []image.MemberImage) {
	if g.Durable.LaneChanges() == 0 || g.ProtocolType != consumerproto.Type {
		return
	}
	leader, assigned := g.ByID[g.leader].Client, make([][]image.PartitionSet, len(members))
	limits := make(map[string]int32)
	var hasUserData, damaged bool
	for i := range members {
		var readable bool
		assigned[i], readable = consumerproto.ReadAssignment(members[i].Assignment)
		damaged = damaged || !readable
		hasUserData = hasUserData || consumerproto.HasUserData(members[i].Assignment)
		for _, set := range assigned[i] {
			// A client may remember lanes after it has left the scope, or count as a producer of dead letters.
			if t := g.Durable.LaneTable(set.Topic); t != nil && (t.CountOf(lane.Client(leader)) > 0 || t.CountOf(lane.ProducersAt(leader.Host)) > 0 ||
				slices.Contains(set.Partitions, t.First) && !g.Tables.Of(t.Topic).Retiring()) {
				limits[set.Topic] = g.Durable.Topic(set.Topic).Partitions
			}
		}
	}
	kept, removed := realPartitions(assigned, limits)
	if removed == 0 {
		return
	}
	balanced := newDivision(g.protocol, members, assigned, limits).balance(hasUserData)
	if balanced != nil && !damaged {
		kept = balanced
	}
	for i := range members {
		if len(members[i].Assignment) == 0 {
			members[i].Assignment = consumerproto.EncodeAssignment(nil)
		}
		if len(assigned[i])+len(kept[i]) > 0 {
			members[i].Assignment = consumerproto.ReplacePartitions(members[i].Assignment, kept[i])
		}
	}
	if balanced == nil && !g.LaneMode(g.Name).Enabled() { // otherwise the group is about to be converted
		g.Notice(event.Notice{
			Kind: event.LanesUnassigned, Group: g.Name, Generation: g.Generation, Member: g.leader, Count: removed,
			Reason: "the group leader shares its client id and host with a member of a group with lanes, so the assignment may be uneven; " +
				"give this group a client.id of its own",
		})
	}
}

// realPartitions returns a copy of the members' partitions without the numbers from the limits of their topics on.
func realPartitions(assigned [][]image.PartitionSet, limits map[string]int32) (kept [][]image.PartitionSet, removed int) {
	kept = make([][]image.PartitionSet, len(assigned))
	for i, sets := range assigned {
		for _, set := range sets {
			if limit, limited := limits[set.Topic]; limited {
				count := len(set.Partitions)
				set.Partitions = slices.DeleteFunc(slices.Clone(set.Partitions), func(p int32) bool { return p >= limit })
				removed += count - len(set.Partitions)
			}
			if len(set.Partitions) > 0 {
				kept[i] = append(kept[i], set)
			}
		}
	}
	return kept, removed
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
