package ranges

import (
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
)

// deleted reports whether a partition's topic was deleted or recreated.
func (g *Group) deleted(pi *image.PartitionImage) bool {
	return g.Leader.Durable.Topic(pi.Topic).Disowns(pi.ID)
}

// freeDeleted frees the ranges of a deleted topic, whose log is gone. The frontier stays until Kafka has confirmed the deletion.
func (g *Group) freeDeleted(pi *image.PartitionImage) {
	for r, owner := range pi.Owners.All() {
		if owner.Free() {
			continue
		}
		g.revokeByForce(layout.ChangeOf(image.ChangeFree, layout.KeyOf(pi), r, owner.Worker, owner.Lease))
		mb := g.workers[owner.Worker]
		if mb == nil {
			continue
		}
		g.noteStaleReader(mb, pi)
		mb.forfeit(pi)
	}
}

func (mb *member) forfeit(pi *image.PartitionImage) {
	if !mb.Plain || !mb.Cooperative {
		return
	}
	if mb.forfeited == nil {
		mb.forfeited = make(map[string]image.TopicID)
	}
	mb.forfeited[pi.Topic] = pi.ID
}

// acknowledgeForfeits makes a member eligible for recreated topics once it has given up their deleted predecessors. A classic member
// gives them up when it receives its assignment; a member of the consumer protocol reports it.
func (g *Group) acknowledgeForfeits(mb *member) {
	gaveUp := func(_ string, id image.TopicID) bool { return mb.Profile == nil || mb.reported.Lacks(id) }
	maps.DeleteFunc(mb.forfeited, gaveUp)
	g.LaneState.Tables.DropStaleReader(g.Name, mb.ID, func(r kind.StaleReader) bool { return gaveUp(r.Topic, r.ID) && !g.listedUnheld(mb, r.Topic) })
}

// listedUnheld reports whether the last join of a cooperative classic member had a number of a topic that the member does not hold. It
// has yet to commit and revoke that number.
func (g *Group) listedUnheld(mb *member, topic string) bool {
	id, table := g.Leader.Durable.PresentID(topic, image.TopicID{}), g.Leader.Durable.LaneTable(topic)
	unheld := func(number int32) bool {
		l, isLane := table.Lane(number)
		if !isLane {
			return !g.holdsWhole(mb.shared(), layout.NewKey(topic, id, number))
		}
		pi := g.partitionOf(layout.NewKey(topic, id, l.Partition))
		return pi == nil || g.workers[pi.SoleOwner(l.Range).Worker] != mb
	}
	return slices.ContainsFunc(mb.listedNumbers, func(set image.PartitionSet) bool {
		return set.Topic == topic && slices.ContainsFunc(set.Partitions, unheld)
	})
}

// noteStaleReader notes that a member may still fetch lanes of a deleted partition, if that was split.
func (g *Group) noteStaleReader(mb *member, pi *image.PartitionImage) {
	if mb.Plain && pi.Lanes != nil {
		until := g.Leader.Now + 2*mb.Rebalance // a cooperative member joins twice
		g.LaneState.Tables.AddStaleReader(kind.StaleReader{Group: g.Name, Member: mb.ID, Topic: pi.Topic, ID: pi.ID, Until: until})
	}
}

// recallDeleted makes the subscribers of a deleted topic rejoin. The previous Raft leader may have freed their ranges and failed
// before telling them, and they would then consume a new topic of that name alongside its owners.
func (g *Group) recallDeleted() {
	done := ""
	for _, pi := range g.Image.Ranges.Partitions {
		if pi.Topic == done && pi.Lanes == nil || !g.deleted(pi) {
			continue
		}
		done = pi.Topic
		for _, mb := range g.Members {
			if !slices.Contains(mb.Topics, pi.Topic) {
				continue
			}
			g.demandRejoin(mb)
			g.noteStaleReader(mb, pi)
			if mb.Profile == nil { // a member of the consumer protocol that has given the topic up does not report that again
				mb.forfeit(pi)
			}
		}
	}
}
