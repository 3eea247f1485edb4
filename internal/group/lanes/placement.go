package lanes

import (
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

// This file keeps lanes from a topic whose producer chooses partitions itself, until an operator has named an order.
//
// For example, a producer partitions by customer, and its keys are event ids. Lanes by key would let a customer's records overtake each
// other. So the lookups that precede a split also bring the topic's [lane.Placement], and no partition is split without one.
//
// A topic may be split while it is empty, and a new leader knows no placement. So the lookups of a split partition ask too, until the answer
// is ByKey. If it is Chosen, the lanes are levelled and merged. Nothing is stored, since every leader can read the same records.

// reviewPlacements is a source of [Planner.collectFindings]. It also decides whether the group needs placements at all.
func (pl *Planner) reviewPlacements() {
	ws, options := pl.watcher, pl.lanes.Options(pl.group.Name)
	// Workers share keys out whatever the partitioner. And lanes under their rule that nobody has asked for are those of v0.5.0.
	exempt := slices.ContainsFunc(pl.host.Members(), func(mb *Member) bool { return !mb.Plain }) ||
		len(ws.placements) == 0 && layout.HasSplit(pl.group.Image) && pl.group.Image.Order == order.Rule{} && !options.KeylessSpread
	ws.samples = pl.leader.Config.Lanes.Inspects && pl.mode.Enabled() && options.OrderBy == "" && !exempt
	maps.DeleteFunc(ws.placements, func(t topicKey, _ lane.Placement) bool {
		return !ws.samples || pl.leader.Durable.PresentID(t.name, t.id) != t.id || pl.lacksSubscriber(t.name)
	})
	var chosen []string
	for t, placement := range ws.placements { // the order is not seen
		if placement == lane.Chosen {
			chosen = append(chosen, t.name)
		}
	}
	slices.Sort(chosen)
	for _, topic := range chosen {
		pl.watchdog.find(lane.ChosenPartitions(topic))
	}
}

func (pl *Planner) lacksSubscriber(topic string) bool {
	return !slices.ContainsFunc(pl.host.Members(), func(mb *Member) bool { return slices.Contains(mb.Topics, topic) })
}

// WantsPlacement reports whether the lookup of a watched partition has to bring the placement of its topic.
func (ws *Watcher) WantsPlacement(key layout.Key) bool {
	placement, known := ws.placements[topicKey{key.Topic, key.ID}]
	return ws.samples && (!known || placement != lane.ByKey || !ws.hasLanes(key))
}

// takePlacement lets only ample evidence end a finding.
func (ws *Watcher) takePlacement(b *event.Backlog) (news bool) {
	topic := topicKey{b.Topic, b.ID}
	was, known := ws.placements[topic]
	if !b.WantsPlacement || !ws.samples || b.Placement == lane.Unsampled || was == lane.Chosen && b.Placement == lane.TooFew {
		return false
	}
	ws.placements[topic] = b.Placement
	if known && (was == lane.Chosen) == (b.Placement == lane.Chosen) {
		return false
	}
	ws.host.Replan()
	return true
}

// awaitsPlacement reports whether the topic of a partition has not been sampled.
func (ws *Watcher) awaitsPlacement(key layout.Key) bool {
	_, known := ws.placements[topicKey{key.Topic, key.ID}]
	return ws.samples && !known
}
