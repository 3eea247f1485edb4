package lanes

import (
	"cmp"
	"slices"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A gathering is partitions whose keys must meet, of which only some can have lanes, as when a release adds a topic. One member gets
// them all, as on Kafka. Unlike a merge, that needs no level lanes, and leaves parked keys alone.
type gathering struct {
	copartitions []*copartitioned  // the detached ones first
	owners       []keyrange.Worker // of their pieces before this target, in that order
}

// addGathering takes the co-partitioned sets of one partition number.
func (ts *topicSet) addGathering(copartitions []*copartitioned) {
	if len(copartitions) < 2 || ts.hasWorkers {
		return
	}
	g := gathering{copartitions: copartitions}
	eachOwner(copartitions, func(w keyrange.Worker) { g.owners = append(g.owners, w) })
	for _, cp := range copartitions {
		cp.splittable = false
	}
	ts.gatherings = append(ts.gatherings, g)
}

// gather overrides the division. A gathering stays with one of its owners, unless all of them have their share.
func (ts *topicSet) gather() {
	if ts.gatherings == nil || ts.laneHolders() == 0 {
		return
	}
	holders := slices.DeleteFunc(slices.Clone(ts.pool), func(m lane.Member) bool { return m.WholeOnly })
	share := (len(ts.gatherings) + len(holders) - 1) / len(holders)
	counts := make(map[keyrange.Worker]int)
	hasRoom := func(w keyrange.Worker) bool {
		return counts[w] < share && slices.ContainsFunc(holders, func(m lane.Member) bool { return m.Worker == w })
	}
	var rest []gathering
	for _, g := range ts.gatherings {
		if i := slices.IndexFunc(g.owners, hasRoom); i >= 0 {
			g.giveTo(g.owners[i])
			counts[g.owners[i]]++
		} else {
			rest = append(rest, g)
		}
	}
	for _, g := range rest {
		least := slices.MinFunc(holders, func(a, b lane.Member) int { return cmp.Compare(counts[a.Worker], counts[b.Worker]) })
		g.giveTo(least.Worker)
		counts[least.Worker]++
	}
}

func (g gathering) giveTo(w keyrange.Worker) {
	for _, cp := range g.copartitions {
		for i, p := range cp.pieces {
			if !cp.isParked(p.Range) {
				cp.pieces[i].Owner = w
			}
		}
	}
}
