package lanes

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/build"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// provideLanes asks for the numbers, scoped clients and holds that the target needs.
func (pl *Planner) provideLanes() {
	var unshown []*Member
	for _, ts := range pl.topicSets {
		needs := make(map[string]*kind.LaneNeeds, len(ts.topics))
		demand := pl.demandOf(ts)
		for _, t := range ts.topics {
			needs[t.Name] = &kind.LaneNeeds{Members: demand.members, Lanes: demand.lanes[t.Name]}
			if pl.serves() && slices.Contains(ts.laneTopics, t.Name) {
				needs[t.Name].Scope = demand.scoped
			}
		}
		for _, cp := range ts.copartitions {
			for _, key := range cp.keys {
				pl.addHolds(needs[key.Topic], key, demand.scoped)
			}
		}
		pl.addProbeHolds(needs)
		for _, t := range ts.topics {
			if n := needs[t.Name]; len(n.Scope) > 0 || pl.leader.Durable.LaneTable(t.Name) != nil {
				unshown = append(unshown, pl.tendScope(ts, t.Name)...)
				pl.lanes.Tables.Of(t.Name).Provide(pl.group.Name, n)
			} else if pl.mode.Enabled() {
				pl.lanes.Tables.Of(t.Name).Poll(namedDeadLetters(pl.group, t.Name), false)
			}
			if pl.serves() {
				provideDeadLetters(pl.group, t.Name, demand.members)
			}
		}
	}
	pl.provideStrayHolds()
	pl.delayRejoins(unshown)
}

// demand is the part of a topic set's needs that changes only with the target.
type demand struct {
	members, scoped []lane.Client
	lanes           map[string][]lane.Lane // by topic
}

// demandOf computes the demand once for each target. Under the build tag invariants, it checks that this is enough.
func (pl *Planner) demandOf(ts *topicSet) *demand {
	if ts.demand == nil {
		ts.demand = pl.newDemand(ts)
	} else if build.Invariants && !ts.demand.equal(pl.newDemand(ts)) {
		panic("the lanes or clients of group " + pl.group.Name + " have changed without a new target")
	}
	return ts.demand
}

func (d *demand) equal(other *demand) bool {
	return slices.Equal(d.members, other.members) && slices.Equal(d.scoped, other.scoped) && maps.EqualFunc(d.lanes, other.lanes, slices.Equal)
}

func (pl *Planner) newDemand(ts *topicSet) *demand {
	d := &demand{lanes: make(map[string][]lane.Lane, len(ts.topics))}
	for _, mb := range ts.members {
		d.members = append(d.members, pl.lanes.Client(mb.Client))
	}
	for _, mb := range ts.admitted {
		d.scoped = append(d.scoped, pl.lanes.Client(mb.Client))
	}
	slices.SortFunc(d.scoped, lane.Compare)
	d.scoped = slices.Compact(d.scoped)
	for _, cp := range ts.copartitions {
		for _, key := range cp.keys {
			d.lanes[key.Topic] = pl.appendLanes(d.lanes[key.Topic], cp, key.Partition)
		}
	}
	return d
}

// appendLanes appends the lanes of a partition that need a number.
func (pl *Planner) appendLanes(all []lane.Lane, cp *copartitioned, partition int32) []lane.Lane {
	for _, p := range cp.expected {
		all = append(all, lane.Lane{Partition: partition, Range: p.Range})
	}
	for _, p := range cp.pieces {
		if mb := pl.host.Owner(p.Owner); mb != nil && mb.Plain && len(cp.pieces) > 1 || cp.isParked(p.Range) { // a retry must not lack a number
			all = append(all, lane.Lane{Partition: partition, Range: p.Range})
		}
	}
	return all
}

func (pl *Planner) addHolds(n *kind.LaneNeeds, key layout.Key, scoped []lane.Client) {
	pl.challenges.running[key].addHolds(pl, n, key)
	n.Holds = append(n.Holds, pl.deliveryHolds(key, scoped)...)
	if m := pl.merger.merges[key]; m != nil && m.holdUntil > pl.leader.Wall {
		if offset, held := m.holds[key]; held && pl.hasLanes(key) {
			hold := lane.Hold{
				Group: pl.group.Name, Partition: key.Partition, Ranges: slices.Collect(pl.partitionOf(key).Cut()),
				Offset: offset, Until: m.holdUntil, Clients: scoped,
			}
			if m.level != nil {
				n.SharedHolds = append(n.SharedHolds, hold)
			} else {
				n.Holds = append(n.Holds, hold)
			}
		}
	}
}

// NumberOf returns the partition number under which a plain member knows a range of the cut.
func NumberOf(g *kind.Group, key layout.Key, r keyrange.Range) (int32, bool) {
	if r == keyrange.Whole() {
		return key.Partition, true
	}
	if table := g.Leader.Durable.LaneTable(key.Topic); table == nil || table.ID != key.ID {
		return 0, false
	}
	return g.LaneState.Tables.Of(key.Topic).Numbering(g.Name).Known(lane.Lane{Partition: key.Partition, Range: r})
}

// A hold is renewed once in holdRenewal, and lasts up to three times as long: it ends even if no leader is left to end it.
const holdRenewal = 20 * time.Second

// renewedUntil returns the end of such a hold. Both times are Unix milliseconds.
func renewedUntil(now int64) int64 {
	return (now/holdRenewal.Milliseconds() + 3) * holdRenewal.Milliseconds()
}
