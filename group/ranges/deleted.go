package ranges

import (
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/group/image"
)

// deleted reports whether a partition's topic was deleted or recreated.
func (g *Group) deleted(pi *image.PartitionImage) bool {
	return g.Durable.Topic(pi.Topic).Disowns(pi.ID)
}

// freeDeleted frees the ranges of a deleted topic, whose log is gone. The frontier stays until Kafka has confirmed the deletion.
func (g *Group) freeDeleted(pi *image.PartitionImage) {
	for r, owner := range pi.Owners.All() {
		if owner.Free() {
			continue
		}
		g.revokeByForce(changeOf(image.ChangeFree, keyOf(pi), r, owner.Worker, owner.Lease))
		if mb := g.workers[owner.Worker]; mb != nil && mb.plain && mb.cooperative {
			if mb.forfeited == nil {
				mb.forfeited = make(map[string]image.TopicID)
			}
			mb.forfeited[pi.Topic] = pi.ID
		}
	}
}

// acknowledgeForfeits makes a member eligible for recreated topics once it has given up their deleted predecessors. A classic member
// gives them up when it receives its assignment; a member of the consumer protocol reports it.
func (mb *member) acknowledgeForfeits() {
	maps.DeleteFunc(mb.forfeited, func(_ string, id image.TopicID) bool { return mb.profile == nil || mb.reported.Lacks(id) })
}

// recallDeleted makes the subscribers of a deleted topic rejoin. The previous Raft leader may have freed their ranges and failed
// before telling them, and they would then consume a new topic of that name alongside its owners.
func (g *Group) recallDeleted() {
	done := ""
	for _, pi := range g.Image.Ranges.Partitions {
		if pi.Topic == done || !g.deleted(pi) {
			continue
		}
		done = pi.Topic
		for _, mb := range g.Members {
			if slices.Contains(mb.topics, pi.Topic) {
				g.demandRejoin(mb)
			}
		}
	}
}
