package kind

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

// MigrationPolicy says which conversions between classic and consumer groups are made while members are present.
type MigrationPolicy string

// The migration policies.
const (
	MigrateBoth      MigrationPolicy = "bidirectional"
	MigrateUpgrade   MigrationPolicy = "upgrade"
	MigrateDowngrade MigrationPolicy = "downgrade"
	MigrateNever     MigrationPolicy = "disabled"
)

// ConsumerConfig holds the settings of the consumer protocol (KIP-848). Their names begin with group.consumer.
type ConsumerConfig struct {
	SessionTimeout     time.Duration   // session.timeout.ms
	HeartbeatInterval  time.Duration   // heartbeat.interval.ms
	AssignmentInterval time.Duration   // assignment.interval.ms: minimum time between two target assignments
	MaxSize            int             // max.size
	Migration          MigrationPolicy // migration.policy
	RebalanceInterval  time.Duration   // rebalance.heartbeat.interval.ms: for members that revoke or await partitions; 0: the usual one
	StaticRejoin       bool            // static.rejoin.enable: a static member may join again under its own member id
}

// A member learns of a rebalance by its next heartbeat, so both intervals are shorter than Kafka's (test/interop/differential/divergences.md).
func defaultConsumerConfig() ConsumerConfig {
	return ConsumerConfig{
		SessionTimeout:     45 * time.Second,
		HeartbeatInterval:  time.Second,
		AssignmentInterval: 100 * time.Millisecond,
		MaxSize:            1<<31 - 1,
		Migration:          MigrateBoth,
		RebalanceInterval:  200 * time.Millisecond,
		StaticRejoin:       true,
	}
}

// Complete fills the values that a group's own configs, which may be nil, leave unset.
func Complete(own *event.GroupConfig, usual event.GroupConfig) event.GroupConfig {
	if own == nil {
		return usual
	}
	return event.GroupConfig{
		SessionTimeout:     Or(own.SessionTimeout, usual.SessionTimeout),
		HeartbeatInterval:  Or(own.HeartbeatInterval, usual.HeartbeatInterval),
		AssignmentInterval: Or(own.AssignmentInterval, usual.AssignmentInterval),
	}
}

// Or returns the value of a group config, or the daemon's setting if that value is negative.
func Or[T ~int | ~int64](set, usual T) T {
	if set < 0 {
		return usual
	}
	return set
}
