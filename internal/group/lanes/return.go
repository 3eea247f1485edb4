package lanes

import (
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// returnsParked reports whether a return leaves a co-partitioned set split. Kafka gets the offset of its parked key anyway, and a merge
// would give the bad record to a member whose revocation the return waits for.
func (g *common) returnsParked(cp *copartitioned) bool {
	return layout.ReturnsToKafka(g.group) && len(g.parksOf(cp, keyrange.Whole())) > 0
}

// keepsLanes reports whether a merge is that of a return, in a group whose lanes must not be merged. The return may still be called off,
// and an application that stores its own offsets would then go on in the whole partition from before the split. So the lanes are only
// levelled: Kafka needs no more than one offset for all of them.
func (mg *merger) keepsLanes(m *merge) bool {
	return m.level != nil && m.phase != decided && layout.ReturnsToKafka(mg.group) && mg.lanes.ConfiguredMode(mg.group.Name) == lane.NoMerge
}

// levelApart advances released lanes to the highest offset, and ends the merge's work once the image has that. Lanes that no wait would
// make level stay as they are.
func (mg *merger) levelApart(m *merge, level bool) {
	done := true
	for _, key := range m.keys {
		if pi := mg.partitionOf(key); level && mg.hasLanes(key) && !mg.group.Image.Uncommitted(pi) && !mg.host.ShowsLoss(key) && pi.Spread() > 0 {
			mg.levelLanes(key, pi)
			done = false
		}
	}
	if done {
		m.phase = levelled
	}
}

// Levelled reports whether the lanes of a partition are ready for a return without a merge. pl may be nil.
func (pl *Planner) Levelled(key layout.Key) bool {
	return pl != nil && pl.merger.merges[key] != nil && pl.merger.merges[key].phase == levelled
}

// markTransactional stores with a split partition that the group commits in transactions. A return needs that after the last member has left.
func (pl *Planner) markTransactional(key layout.Key, pi *image.PartitionImage) {
	if pl.transacts && pi.Lanes != nil && !pi.Lanes.Transactional {
		pl.host.QueueChange(layout.ChangeOf(image.ChangeTransactional, key, keyrange.Whole(), 0, 0))
	}
}
