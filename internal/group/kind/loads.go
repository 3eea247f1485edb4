package kind

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane/balance"
)

// LoadKey names a real partition.
type LoadKey struct {
	Topic     string
	ID        image.TopicID
	Partition int32
}

// Loads is the leader's knowledge of the work in a group's partitions. It outlives a change of kind, since a backlog causes one.
type Loads struct {
	Logs map[LoadKey]*balance.Log
	// UnevenUntil is the time up to which the group counts as having a backlog that its members do not share.
	UnevenUntil time.Duration
	ListedAt    time.Duration // when a group that is no range group last asked for log ends
	// Throughput is measured only while the group is served its rate limit.
	Throughput    balance.Throughput[LoadKey]
	throughputDue time.Duration
}

// Of returns the log of a partition, and adds it if it is missing.
func (l *Loads) Of(key LoadKey) *balance.Log {
	if l.Logs == nil {
		l.Logs = make(map[LoadKey]*balance.Log)
	}
	if l.Logs[key] == nil {
		l.Logs[key] = new(balance.Log)
	}
	return l.Logs[key]
}

// Balances reports whether the load may begin a rebalance of the group.
func (g *Group) Balances() bool { return !g.LaneState.Options(g.Name).NoBalance }

// SplitsByCounts reports whether a backlog splits none of the group's partitions, and its workers get shares by their declared weights.
func (g *Group) SplitsByCounts() bool { return g.Leader.Config.SplitByCounts || !g.Balances() }
