package kind

import "time"

// StreamsConfig holds the settings of streams groups (KIP-1071). Their names begin with group.streams. Its functions must not block.
type StreamsConfig struct {
	SessionTimeout     time.Duration // session.timeout.ms
	HeartbeatInterval  time.Duration // heartbeat.interval.ms
	RebalanceInterval  time.Duration // rebalance.heartbeat.interval.ms: for members that revoke or await tasks; 0: the usual one
	AssignmentInterval time.Duration // assignment.interval.ms: minimum time between two target assignments
	InitialDelay       time.Duration // initial.rebalance.delay.ms
	TaskOffsetInterval time.Duration // task.offset.interval.ms
	MaxSize            int           // max.size
	Standbys           int           // num.standby.replicas
	Warmups            int           // num.warmup.replicas; 0: a task moves at once, as in Kafka
	AcceptableLag      int           // acceptable.recovery.lag, in records

	Layout func(topic string) string // the config view.layout of a view, "" for any other topic; nil: there are no views
}

// The heartbeat and assignment intervals are those of consumer groups.
func defaultStreamsConfig() StreamsConfig {
	c := defaultConsumerConfig()
	return StreamsConfig{
		SessionTimeout:     c.SessionTimeout,
		HeartbeatInterval:  c.HeartbeatInterval,
		RebalanceInterval:  c.RebalanceInterval,
		AssignmentInterval: c.AssignmentInterval,
		InitialDelay:       3 * time.Second,
		TaskOffsetInterval: time.Minute,
		MaxSize:            c.MaxSize,
		Warmups:            2,
		AcceptableLag:      10_000,
	}
}
