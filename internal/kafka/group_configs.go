package kafka

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

// groupConfigMaxAge is the age up to which a cached group config is fresh.
const groupConfigMaxAge = 50 * time.Millisecond

// The group configs that consumer groups and streams groups both have, each behind the prefix of its type.
const (
	configSession    = "session.timeout.ms"
	configHeartbeat  = "heartbeat.interval.ms"
	configAssignment = "assignment.interval.ms"

	prefixConsumer = "consumer."
	prefixStreams  = "streams."
)

// groupConfigNames are the configs that are requested. A broker leaves out those that it does not know.
var groupConfigNames = []string{
	prefixConsumer + configSession, prefixConsumer + configHeartbeat, prefixConsumer + configAssignment,
	prefixStreams + configSession, prefixStreams + configHeartbeat, prefixStreams + configAssignment,
	configInitialDelay, configTaskOffsets, configStandbys, configWarmups, configAcceptableLag, configRackTags,
}

const (
	groupsPerRequest = 1000
	// deniedPause is how long the configs of a group are not requested after an authorization failure, which Kafka logs each time.
	deniedPause = time.Minute
	// alterDelay is the time that brokers get to learn of an altered config from their controller.
	alterDelay = 200 * time.Millisecond
)

var errConfigsDenied = errors.New("not allowed to describe the configs of a group")

// groupConfigs caches the configs of the groups whose members send heartbeats.
type groupConfigs struct {
	*poller
	groups  sync.Map    // name → *groupConfig
	altered atomic.Bool // the next round requests the configs of all groups
}

type groupConfig struct {
	value        atomic.Pointer[event.GroupConfig]
	streams      atomic.Pointer[event.StreamsConfig] // nil until Kafka has responded
	used, wanted atomic.Bool                         // since the last round: the config was read; it is to be requested
	read, denied LastTime
	usedAt       time.Time // only rounds touch it
}

// GroupConfig returns the values that Kafka's group configs set for a group; nil: none, or not known yet. The result must not be
// changed. With fresh it waits for Kafka, at most a second; otherwise it never blocks.
func (d *Directory) GroupConfig(group string, fresh bool) *event.GroupConfig {
	if c := d.useGroupConfig(group, fresh); c != nil {
		return c.value.Load()
	}
	return nil
}

// useGroupConfig returns a group's entry in the cache; nil for a name that cannot have configs.
func (d *Directory) useGroupConfig(group string, fresh bool) *groupConfig {
	entry, known := d.configs.groups.Load(group)
	if !known {
		if len(group) > math.MaxInt16 || !utf8.ValidString(group) {
			return nil // Kafka would fail the request that all groups share
		}
		entry, _ = d.configs.groups.LoadOrStore(strings.Clone(group), &groupConfig{usedAt: time.Now()})
	}
	c := entry.(*groupConfig)
	if !c.used.Load() {
		c.used.Store(true)
	}
	if !known || fresh && !c.read.Within(groupConfigMaxAge, time.Now()) {
		c.wanted.Store(true)
		d.configs.request(fresh)
	}
	return c
}

// hasGroupConfigs reports whether the brokers have group configs. They came with this version, in Kafka 4.0.
func (d *Directory) hasGroupConfigs() bool {
	return d.MaxVersion(int16(kmsg.ConsumerGroupHeartbeat), -1) >= 1
}

// GroupConfigsAltered schedules a refresh of all group configs.
func (d *Directory) GroupConfigsAltered() {
	time.AfterFunc(alterDelay, func() {
		d.configs.altered.Store(true)
		d.configs.request(false)
	})
}

// due returns the groups whose configs are to be requested, and evicts those that are no longer used.
func (g *groupConfigs) due(all bool, now time.Time) (due []kmsg.DescribeConfigsRequestResource) {
	for name, entry := range g.groups.Range {
		c := entry.(*groupConfig)
		if c.used.Swap(false) {
			c.usedAt = now
		}
		if now.Sub(c.usedAt) > pollIdle {
			g.groups.Delete(name)
		} else if (c.wanted.Swap(false) || all) && !c.denied.Within(deniedPause, now) {
			due = append(due, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name.(string), ConfigNames: groupConfigNames})
		}
	}
	return due
}

func (d *Directory) readGroupConfigs(ctx context.Context, regular bool) error {
	now := time.Now()
	due := d.configs.due(d.configs.altered.Swap(false) || regular, now)
	if len(due) == 0 || !d.hasGroupConfigs() {
		return nil
	}
	for piece := range slices.Chunk(due, groupsPerRequest) {
		resp, err := (&kmsg.DescribeConfigsRequest{Resources: piece}).RequestWith(ctx, d.client)
		if err != nil {
			return err
		}
		for i := range resp.Resources {
			if entry, ok := d.configs.groups.Load(resp.Resources[i].ResourceName); ok {
				d.storeGroupConfig(entry.(*groupConfig), &resp.Resources[i], now)
			}
		}
	}
	return nil
}

// storeGroupConfig keeps the last known configs after an error.
func (d *Directory) storeGroupConfig(c *groupConfig, r *kmsg.DescribeConfigsResponseResource, now time.Time) {
	c.read.Set(now)
	switch r.ErrorCode {
	case 0:
		set := ownConfigsOf(r.Configs)
		c.value.Store(consumerConfigOf(set))
		c.streams.Store(streamsConfigOf(set))
	case kerr.GroupAuthorizationFailed.Code:
		c.denied.Set(now)
		c.streams.CompareAndSwap(nil, &unsetStreamsConfig)
		if d.logDue(errConfigsDenied) {
			d.log.Warn("the configs of a group are ignored: the daemon's own user needs the operation DESCRIBE_CONFIGS on groups", zap.String("group", r.ResourceName))
		}
	}
}

func consumerConfigOf(set ownConfigs) *event.GroupConfig {
	if c := set.intervals(prefixConsumer); c != unsetStreamsConfig.GroupConfig {
		return &c
	}
	return nil
}

func ownConfigsOf(configs []kmsg.DescribeConfigsResponseResourceConfig) ownConfigs {
	set := ownConfigs{}
	for i := range configs {
		if entry := &configs[i]; entry.Source == kmsg.ConfigSourceGroupConfig && entry.Value != nil {
			set[entry.Name] = *entry.Value
		}
	}
	return set
}

// ownConfigs are the values that are set for a group itself, by name. The daemon's settings replace the broker's defaults.
type ownConfigs map[string]string

// number returns -1 unless the config is an integer of this many bits, and at least least.
func (c ownConfigs) number(name string, least int64, bits int) int64 {
	if n, err := strconv.ParseInt(strings.TrimSpace(c[name]), 10, bits); err == nil && n >= least {
		return n
	}
	return -1
}

func (c ownConfigs) millis(name string, least int64) time.Duration {
	if ms := c.number(name, least, 32); ms >= 0 {
		return time.Duration(ms) * time.Millisecond
	}
	return -1
}

// intervals returns the configs that both protocols have, each under its own prefix.
func (c ownConfigs) intervals(prefix string) event.GroupConfig {
	return event.GroupConfig{
		SessionTimeout: c.millis(prefix+configSession, 1), HeartbeatInterval: c.millis(prefix+configHeartbeat, 1), AssignmentInterval: c.millis(prefix+configAssignment, 0),
	}
}
