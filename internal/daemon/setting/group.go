// Package setting holds the one table of group settings. The flags, the validation and the comparison between the daemons of a
// cluster come from it, and a test holds the docs against it. The defaults come from [group.DefaultConfig].
package setting

import (
	"fmt"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// Setting is one row of the table.
type Setting struct {
	Key   string // the flag's name and the key in the file
	Value Value
	Usage string
}

// minLogCheck is in milliseconds. Each check costs every partition leader a request.
const minLogCheck = 100

const (
	laneScope    = "group.lanes.scope"
	lanesShownTo = "group.lanes.shown.to"
	splitBy      = "group.keyrange.split.by"
)

// Announced reports whether a daemon tells the others its value. The daemons never compare the other settings.
func (s Setting) Announced() bool {
	return s.Key != laneScope && s.Key != lanesShownTo && s.Key != splitBy
}

// Group returns the table in the order of the help text. Its values read and write the fields of g.
func Group(g *group.Config) []Setting {
	return append([]Setting{
		{
			"group.initial.rebalance.delay.ms", Millis(&g.InitialRebalanceDelay, 0),
			"milliseconds that an empty group waits for more members at its first rebalance",
		},
		{
			"group.min.session.timeout.ms", Millis(&g.MinSessionTimeout, 1),
			"minimum session timeout of a member, in milliseconds",
		},
		{
			"group.max.session.timeout.ms", Millis(&g.MaxSessionTimeout, 1),
			"maximum session timeout of a member, in milliseconds",
		},
		{
			"group.max.size", count(&g.MaxSize, 1, unbounded),
			"maximum number of members in a group",
		},
		{
			"offset.metadata.max.bytes", Bytes(&g.OffsetMetadataMaxBytes),
			"maximum size of a committed offset's metadata",
		},
		{
			"offsets.retention.minutes", minutes(&g.OffsetsRetention, 1),
			"minutes that offsets are kept after their group becomes empty",
		},
		{
			"offsets.retention.check.interval.ms", Millis(&g.RetentionCheckInterval, 1),
			"milliseconds between checks for expired offsets",
		},
		{
			"offsets.commit.timeout.ms", Millis(&g.OffsetCommitTimeout, 1),
			"milliseconds after which a commit that is not yet stored fails with a retriable error",
		},
		{
			"group.keyrange.drain.timeout.ms", Millis(&g.DrainTimeout, 1),
			"milliseconds that a worker may take to release a key range",
		},
		{
			"group.keyrange.drain.policy", Word(&g.DrainPolicy, group.DrainWait, group.DrainSteal),
			"for a key range that is not released in time: wait leaves it with its worker, steal reassigns it (duplicates and a short overlap are possible)",
		},
		{
			"group.keyrange.plain.join", Word(&g.PlainJoin, group.PlainAlign, group.PlainLW, group.PlainReject, group.PlainTake),
			"how a plain member gets a partition that workers share: align (nothing is repeated), lw (at once, from the low watermark), take (as align, also the last partition) or reject",
		},
		{
			"group.keyrange.align.timeout.ms", Millis(&g.AlignTimeout, 1),
			"milliseconds that the alignment for a plain member may take before the workers get their ranges back",
		},
		{
			"group.keyrange.max.steps", count(&g.MaxSteps, 1, krframe.MaxSteps),
			"maximum steps in a partition's frontier, at most 1024 and at least group.keyrange.max.ranges; beyond it, adjacent steps are merged to the lower offset",
		},
		{
			"group.keyrange.max.ranges", count(&g.MaxRanges, 1, krframe.MaxRanges),
			"maximum key ranges per partition, at most 1024",
		},
		{
			"group.keyrange.max.owners.per.partition", count(&g.MaxOwners, 1, krframe.MaxRanges),
			"maximum workers per partition; a process without filtered fetch reads the whole partition",
		},
		{
			"group.keyrange.isolation", either(&g.ReadCommitted, "read_uncommitted", "read_committed"),
			"isolation level of workers: read_uncommitted or read_committed",
		},
		{
			"group.keyrange.hot.slot.permille", count(&g.HotSlotPerMille, 0, 1000),
			"a slot that takes more than this many thousandths of its worker's time gets its own key range; 0 disables this",
		},
		{
			"group.keyrange.rebalance.pause.ms", Millis(&g.RebalancePause, 0),
			"minimum milliseconds between rebalances that take key ranges from live workers",
		},
		{
			"group.keyrange.log.check.ms", Millis(&g.LogCheck, minLogCheck),
			"milliseconds between checks of the start and end offsets of the partitions that range groups read",
		},
		{
			splitBy, either(&g.SplitByCounts, "work", "counts"),
			"work: members share a partition that has a backlog; counts: only the numbers of members and partitions decide",
		},
		{
			laneScope, either(&g.Lanes.AnyHost, "client-and-host", "client-id"),
			"which clients are shown a member's lanes: client-and-host (those with its client id and address), or client-id if a client's address varies",
		},
		{
			lanesShownTo, either(&g.Lanes.AllRequests, "consumers", "all"),
			"which clients with a member's client id are shown its lanes: consumers, or all; with all, a member gets none while a producer of the topic has its id and host",
		},
	}, append(consumer(&g.Consumer), streams(&g.Streams)...)...)
}

func consumer(c *group.ConsumerConfig) []Setting {
	return []Setting{
		{
			"group.consumer.session.timeout.ms", Millis(&c.SessionTimeout, 1),
			"milliseconds without a heartbeat after which a member with group.protocol=consumer is removed",
		},
		{
			"group.consumer.heartbeat.interval.ms", Millis(&c.HeartbeatInterval, 1),
			"milliseconds between the heartbeats of a member with group.protocol=consumer",
		},
		{
			"group.consumer.rebalance.heartbeat.interval.ms", Millis(&c.RebalanceInterval, 0),
			"milliseconds between heartbeats while a member revokes or awaits partitions; 0 keeps the usual interval",
		},
		{
			"group.consumer.assignment.interval.ms", Millis(&c.AssignmentInterval, 0),
			"minimum milliseconds between two target assignments of a consumer group",
		},
		{
			"group.consumer.max.size", count(&c.MaxSize, 1, unbounded),
			"maximum number of members in a consumer group",
		},
		{
			"group.consumer.migration.policy", Word(&c.Migration, group.MigrateBoth, group.MigrateUpgrade, group.MigrateDowngrade, group.MigrateNever),
			"which conversions between classic and consumer groups are made while members are present: bidirectional, upgrade, downgrade or disabled",
		},
		{
			"group.consumer.static.rejoin.enable", either(&c.StaticRejoin, "false", "true"),
			"true lets a static member whose join got no response join again under its member id, also in streams groups; false refuses it, as Kafka does",
		},
	}
}

// CheckGroup returns the first fault of g, and the keys of the settings that cause it.
func CheckGroup(g *group.Config) (keys []string, err error) {
	for _, s := range Group(g) {
		if err := s.Value.Check(); err != nil {
			return []string{s.Key}, err
		}
	}
	switch {
	case g.MinSessionTimeout > g.MaxSessionTimeout:
		return []string{"group.min.session.timeout.ms", "group.max.session.timeout.ms"},
			fmt.Errorf("the minimum of %d ms exceeds the maximum of %d ms", g.MinSessionTimeout.Milliseconds(), g.MaxSessionTimeout.Milliseconds())
	case g.Consumer.HeartbeatInterval >= g.Consumer.SessionTimeout:
		return []string{"group.consumer.heartbeat.interval.ms", "group.consumer.session.timeout.ms"},
			fmt.Errorf("a heartbeat every %d ms cannot keep a session of %d ms", g.Consumer.HeartbeatInterval.Milliseconds(), g.Consumer.SessionTimeout.Milliseconds())
	case g.Streams.HeartbeatInterval >= g.Streams.SessionTimeout:
		return []string{"group.streams.heartbeat.interval.ms", "group.streams.session.timeout.ms"},
			fmt.Errorf("a heartbeat every %d ms cannot keep a session of %d ms", g.Streams.HeartbeatInterval.Milliseconds(), g.Streams.SessionTimeout.Milliseconds())
	case g.MaxOwners > g.MaxRanges:
		return []string{"group.keyrange.max.owners.per.partition", "group.keyrange.max.ranges"},
			fmt.Errorf("%d workers do not fit into %d ranges", g.MaxOwners, g.MaxRanges)
	case g.MaxSteps < g.MaxRanges:
		// Workers never commit at the same instant, so merging steps would undo each commit and stop the low watermark for ever.
		return []string{"group.keyrange.max.steps", "group.keyrange.max.ranges"},
			fmt.Errorf("%d steps are too few for the frontiers of %d ranges", g.MaxSteps, g.MaxRanges)
	}
	return nil, nil
}
