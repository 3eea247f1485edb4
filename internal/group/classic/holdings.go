package classic

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// withoutUnheld removes the partitions that the guard member does not hold from the group leader's assignments. Kafka Streams would fail
// without a partition of one of its tasks, and its newcomers at Kafka get nothing.
func (g *Group) withoutUnheld(members []image.MemberImage) {
	g.withheld, g.mayWithhold = nil, false
	holdings := g.Holdings()
	if holdings.Unlimited() || g.ProtocolType != consumerproto.Type || g.protocol == consumerproto.StreamsAssignor {
		return
	}
	subscribed := g.Image.Subscribed() // the guard member follows no other topics
	for i := range members {
		assigned, _ := consumerproto.ReadAssignment(members[i].Assignment)
		var kept []image.PartitionSet
		before := len(g.withheld)
		for _, set := range assigned {
			held := image.PartitionSet{Topic: set.Topic}
			for _, p := range set.Partitions {
				if holdings.Has(set.Topic, image.TopicID{}, p) || !subscribed.Has(set.Topic) || subscribed.Unknown {
					held.Partitions = append(held.Partitions, p)
				} else {
					g.withheld = append(g.withheld, image.Grant{Topic: set.Topic, Partition: p})
				}
			}
			if held.Partitions != nil {
				kept = append(kept, held)
			}
		}
		if len(g.withheld) > before {
			members[i].Assignment = consumerproto.ReplacePartitions(members[i].Assignment, kept)
		}
	}
}

// HoldingsChanged is [Group.followHoldings] after a report of the holdings.
func (g *Group) HoldingsChanged() {
	if g.mayWithhold && g.State == kind.StateStable {
		g.withheld, g.mayWithhold = g.unassigned(), false
	}
	g.followHoldings()
}

// followHoldings rebalances a stable group that may now assign a partition that was withheld. It also runs after each record.
func (g *Group) followHoldings() {
	if len(g.withheld) == 0 || g.State != kind.StateStable || g.Busy {
		return
	}
	holdings := g.Holdings()
	if i := slices.IndexFunc(g.withheld, func(p image.Grant) bool { return holdings.Has(p.Topic, p.ID, p.Partition) }); i >= 0 {
		topic := g.withheld[i].Topic
		g.withheld = nil
		g.prepare("withheld partitions of topic " + topic + " can be assigned")
	}
}

// unassigned lists the subscribed partitions that no member has. Under one of Kafka's assignors, an earlier Raft leader has withheld them.
// A classic group does not look its topics up, so the holdings may know more partitions than the image.
func (g *Group) unassigned() (list []image.Grant) {
	if !consumerproto.IsStandard(g.protocol) || g.ProtocolType != consumerproto.Type {
		return nil
	}
	assigned := make(map[image.Grant]bool)
	for _, mb := range g.Members {
		sets, _ := consumerproto.ReadAssignment(mb.assignment)
		for _, set := range sets {
			for _, p := range set.Partitions {
				assigned[image.Grant{Topic: set.Topic, Partition: p}] = true
			}
		}
	}
	holdings := g.Holdings()
	for _, topic := range g.Image.Subscribed().Topics() {
		var count int32
		if t := g.Leader.Durable.Topic(topic); t.Exists() {
			count = t.Partitions
		}
		if held := holdings.Topics[topic].Partitions; len(held) > 0 {
			count = max(count, held[len(held)-1]+1)
		}
		for n := range count {
			if p := (image.Grant{Topic: topic, Partition: n}); !assigned[p] {
				list = append(list, p)
			}
		}
	}
	return list
}
