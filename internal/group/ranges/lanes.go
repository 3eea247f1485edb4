package ranges

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/group/observe"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// planPause gathers the tables and surveys of a group's topics, which come one by one. It counts for each topic but the first.
const planPause = time.Millisecond

// LanesChanged makes the group plan again, after a change of its mode, of a lane table or of a survey's result.
func (g *Group) LanesChanged() {
	g.structure++
	g.version++
	if g.lanes != nil && g.active {
		if g.Leader.Now >= g.planAt {
			g.planAt = g.Leader.Now + min(g.LaneState.Tables.WakeDelay, layout.LookupInterval)
		}
		if g.Leader.Now < g.planAt && g.timer.Armed() {
			g.Leader.Timers.Arm(&g.timer, min(g.timer.Due(), g.planAt))
			return
		}
		g.planAt = g.Leader.Now + min(time.Duration(len(g.targetTopics)-1)*planPause, layout.LookupInterval/4)
	}
	g.Proceed()
}

// updateLaneState creates or drops the state of lanes, before the target is computed.
func (g *Group) updateLaneState() {
	if !lanes.InUse(g.Group, g.sharedMembers) {
		g.lanes = nil
		return
	}
	if g.lanes == nil {
		g.lanes, g.planAt = lanes.NewPlanner(g.Group, host{g}, &g.securing), 0
	}
	g.keepsKind = false
	g.lanes.Prepare()
	if g.hasRangeMember() {
		return
	}
	// Plain members start a partition without a commit by their own policy, unless the group sees it being added.
	for _, t := range g.targetTopics {
		if key := (layout.Key{Topic: t.name, ID: t.id}); g.sizes[key] == 0 {
			g.sizes[key] = t.partitions
		}
	}
}

// Interest returns how much depends on the inspections of the group.
func (g *Group) Interest() observe.Interest { return g.lanes.Interest() }

// Inspected plans again if an inspection has brought news.
func (g *Group) Inspected(accessChanged bool) {
	if g.active && g.lanes != nil && g.Image.IsRange() && (g.lanes.Inspected() || accessChanged) {
		g.LanesChanged()
	}
}

// LaneResumed notes that the offset of a lane was fetched. Clients do that after the application's handler of the assignment has returned.
func (g *Group) LaneResumed(topic string, id image.TopicID, l lane.Lane) {
	if g.active && g.lanes != nil && g.Image.IsRange() {
		g.lanes.Watchdog().LaneResumed(topic, id, l)
	}
}

// Challenge puts the chosen offsets of challenges into the response to an OffsetFetch, if that is their member's.
func (g *Group) Challenge(client image.Client, memberID *string, topics []event.FetchedTopic) {
	if g.active && g.Image.IsRange() {
		g.lanes.Challenge(client, memberID, topics)
	}
}

// DescribeLanes adds the reasons why lanes are withheld, or not merged.
func (g *Group) DescribeLanes(d *event.LaneDescription) { g.lanes.Describe(d) }

// LanesLevelled reports whether the lanes of a partition are ready for a return without a merge.
func (g *Group) LanesLevelled(pi *image.PartitionImage) bool {
	return g.lanes.Levelled(layout.KeyOf(pi))
}

func (g *Group) hasLanes(key layout.Key) bool {
	pi := g.partitionOf(key)
	return pi != nil && pi.Lanes != nil
}
