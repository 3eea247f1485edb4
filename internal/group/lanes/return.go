package lanes

import (
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// returnsParked reports whether a return leaves a co-partitioned set split. Kafka gets the offset of its parked key anyway, and a merge
// would give the bad record to a member whose revocation the return waits for.
func (g *common) returnsParked(cp *copartitioned) bool {
	return layout.ReturnsToKafka(g.group) && len(g.parksOf(cp, keyrange.Whole())) > 0
}

// markTransactional stores with a split partition that the group commits in transactions. A return needs that after the last member has left.
func (pl *Planner) markTransactional(key layout.Key, pi *image.PartitionImage) {
	if pl.transacts && pi.Lanes != nil && !pi.Lanes.Transactional {
		pl.host.QueueChange(layout.ChangeOf(image.ChangeTransactional, key, keyrange.Whole(), 0, 0))
	}
}
