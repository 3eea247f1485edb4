package setting

import "github.com/coordinatord/coordinatord/internal/group"

func streams(c *group.StreamsConfig) []Setting {
	return []Setting{
		{
			"group.streams.session.timeout.ms", Millis(&c.SessionTimeout, 1),
			"milliseconds without a heartbeat after which a member with group.protocol=streams is removed",
		},
		{
			"group.streams.heartbeat.interval.ms", Millis(&c.HeartbeatInterval, 1),
			"milliseconds between the heartbeats of a member with group.protocol=streams",
		},
		{
			"group.streams.rebalance.heartbeat.interval.ms", Millis(&c.RebalanceInterval, 0),
			"milliseconds between heartbeats while a member revokes or awaits tasks; 0 keeps the usual interval",
		},
		{
			"group.streams.assignment.interval.ms", Millis(&c.AssignmentInterval, 0),
			"minimum milliseconds between two target assignments of a streams group",
		},
		{
			"group.streams.initial.rebalance.delay.ms", Millis(&c.InitialDelay, 0),
			"milliseconds for which an empty streams group waits for more members before it assigns tasks",
		},
		{
			"group.streams.task.offset.interval.ms", Millis(&c.TaskOffsetInterval, 1),
			"milliseconds between a member's reports of its state stores, unless it has warm-up tasks",
		},
		{
			"group.streams.max.size", count(&c.MaxSize, 1, unbounded),
			"maximum number of members in a streams group",
		},
		{
			"group.streams.num.standby.replicas", count(&c.Standbys, 0, unbounded),
			"standby tasks for each stateful task",
		},
		{
			"group.streams.num.warmup.replicas", count(&c.Warmups, 0, unbounded),
			"maximum number of warm-up tasks in a streams group; 0 moves stateful tasks at once",
		},
		{
			"group.streams.acceptable.recovery.lag", count(&c.AcceptableLag, 0, unbounded),
			"records that a warm-up task may have left to restore when it takes over",
		},
	}
}
