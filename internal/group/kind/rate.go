package kind

import (
	"math"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/balance"
	"github.com/coordinatord/coordinatord/keyrange"
)

// MaxRate returns the records a second to which a group is limited; 0 if it is not. The limit lasts while lanes are switched on, and so
// through a return to Kafka.
func (s *LaneState) MaxRate(group string) int32 {
	if rate := s.Options(group).MaxRate; rate > 0 && s.ConfiguredMode(group).Enabled() {
		return rate
	}
	return 0
}

// committedPart is the part of its limit that a group at that limit is sure to be seen committing.
const committedPart = 0.75

// RateUse returns the measurement of a limited group; nil if there is none. A client that fetches ahead is served the whole rate however
// slow its application is, so the group's commits overrule what the daemons have served.
func (g *Group) RateUse() *lane.RateUse {
	use, t := g.servedRate(), &g.Loads.Throughput
	if use != nil && use.Reached && g.Image != nil && t.Members == len(g.Image.Members) &&
		0 < t.Rate && t.Rate < committedPart*float64(g.LaneState.MaxRate(g.Name)) {
		use.Reached, use.Committed = false, math.Ceil(10*t.Rate)/10
	}
	return use
}

func (g *Group) servedRate() *lane.RateUse {
	if use := g.Leader.Config.Lanes.RateUse; use != nil && g.LaneState.MaxRate(g.Name) > 0 {
		return use(g.Name)
	}
	return nil
}

// meterThroughput follows the commits of a group for as long as it is served its limit. Most commits pay only for a comparison.
func (g *Group) meterThroughput() {
	if g.Leader.Now < g.Loads.throughputDue {
		return
	}
	g.Loads.throughputDue = g.Leader.Now + time.Second
	if use := g.servedRate(); use == nil || !use.Reached || g.Image == nil {
		g.Loads.Throughput = balance.Throughput[LoadKey]{}
		return
	}
	g.Loads.Throughput.Note(g.Leader.Now, len(g.Image.Members), g.Commits.Pace(g.Leader.Now, false).Interval, g.frontiers)
}

// frontiers returns a copy of the progress in each partition that has a committed offset.
func (g *Group) frontiers() map[LoadKey]keyrange.Frontier {
	all := make(map[LoadKey]keyrange.Frontier)
	for _, t := range g.Image.Topics {
		t.Each(func(partition int32, _ image.Offset) {
			all[LoadKey{Topic: t.Topic.Name, ID: t.Topic.ID, Partition: partition}] = g.Image.CopyOfProgress(t.Topic.Name, t.Topic.ID, partition)
		})
	}
	return all
}

// AtRate reports whether the group's limit may be what holds it back. A backlog then says nothing of its members or their shares.
func (g *Group) AtRate() bool {
	use := g.RateUse()
	return g.LaneState.MaxRate(g.Name) > 0 && (use == nil || use.Reached)
}
