package ranges

import (
	"slices"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/balance"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A member applies its reset policy at each assignment of a partition without a commit, and latest then skips the records that have come
// meanwhile. Kafka would not rebalance for a backlog. So before the group does, it commits the offsets at which such partitions were begun.

// maxPinnedLag bounds the offsets after such a start in a topic without any commit, which the application may never commit.
const maxPinnedLag = 1000

// pinStarts does that for the classes that are divided by work, or about to be.
func (g *Group) pinStarts() {
	for _, c := range g.lanes.classes {
		if c.balance.State() == balance.BySlots && !slices.ContainsFunc(c.columns, func(col *column) bool { return col.hot }) {
			continue
		}
		for _, col := range c.columns {
			for _, key := range col.keys {
				if offset, ok := g.startToPin(c, key); ok {
					open := changeOf(image.ChangeOpen, key, keyrange.Whole(), 0, 0)
					open.Position = keyrange.Position{Offset: offset, LeaderEpoch: keyrange.NoLeaderEpoch}
					g.dueChanges = append(g.dueChanges, open)
				}
			}
		}
	}
}

// startToPin returns where the owner of a whole partition without a commit has begun, if that is known and safe to commit.
func (g *Group) startToPin(c *class, key partKey) (offset int64, ok bool) {
	pi, l := g.partitionOf(key), g.logs[key]
	if pi == nil || pi.Lanes != nil || !g.Image.Uncommitted(pi) || l == nil || l.start < 0 {
		return 0, false
	}
	owner := g.workers[pi.SoleOwner(keyrange.Whole()).Worker]
	known := func(topic string) bool { return g.Tables.Of(topic).KnowsLibrary(g.LaneClient(owner.Client)) }
	if owner == nil || !slices.ContainsFunc(c.laneTopics, known) { // another library may resume after the committed offset
		return 0, false
	}
	r := g.Observed.Reading(pi, keyrange.Whole())
	if !r.FirstKnown {
		return l.start, l.start == l.end
	}
	offset = max(r.First, l.start)
	committed := func(col *column) bool {
		return slices.ContainsFunc(col.keys, func(k partKey) bool { return k.topic == key.topic && g.hasCommit(k) })
	}
	return offset, offset <= l.end && (l.end-offset <= maxPinnedLag || slices.ContainsFunc(c.columns, committed))
}
