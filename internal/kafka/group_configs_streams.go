package kafka

import (
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

// The group configs that apply to streams groups only.
const (
	configInitialDelay  = "streams.initial.rebalance.delay.ms"
	configTaskOffsets   = "streams.task.offset.interval.ms"
	configStandbys      = "streams.num.standby.replicas"
	configWarmups       = "streams.num.warmup.replicas"
	configAcceptableLag = "streams.acceptable.recovery.lag"
	configRackTags      = "streams.rack.aware.assignment.tags"
)

// unsetStreamsConfig is shared by the groups that have no configs.
var unsetStreamsConfig = event.UnsetStreamsConfig()

// StreamsConfig is [Directory.GroupConfig] for a streams group. It returns nil only while the configs are not known: the number of
// standby tasks must not fall to the default because Kafka is away.
func (d *Directory) StreamsConfig(group string, fresh bool) *event.StreamsConfig {
	c := d.useGroupConfig(group, fresh)
	if c == nil {
		return &unsetStreamsConfig
	}
	value := c.streams.Load()
	if value == nil && d.Versions(-1) != nil && !d.hasGroupConfigs() {
		c.streams.CompareAndSwap(nil, &unsetStreamsConfig)
		return &unsetStreamsConfig
	}
	return value
}

func streamsConfigOf(set ownConfigs) *event.StreamsConfig {
	if len(set) == 0 {
		return &unsetStreamsConfig
	}
	c := &event.StreamsConfig{
		GroupConfig: set.intervals(prefixStreams), InitialDelay: set.millis(configInitialDelay, 0), TaskOffsetInterval: set.millis(configTaskOffsets, 1),
		Standbys: int(set.number(configStandbys, 0, 32)), Warmups: int(set.number(configWarmups, 0, 32)), AcceptableLag: set.number(configAcceptableLag, 0, 64),
	}
	for tag := range strings.SplitSeq(set[configRackTags], ",") {
		if tag = strings.TrimSpace(tag); tag != "" {
			c.RackTags = append(c.RackTags, tag)
		}
	}
	return c
}
