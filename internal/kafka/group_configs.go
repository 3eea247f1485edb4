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

	"github.com/coordinatord/coordinatord/group/event"
)

// groupConfigMaxAge is the age up to which a cached group config is fresh.
const groupConfigMaxAge = 50 * time.Millisecond

// The group configs that apply to consumer groups.
const (
	configSession    = "consumer.session.timeout.ms"
	configHeartbeat  = "consumer.heartbeat.interval.ms"
	configAssignment = "consumer.assignment.interval.ms"
)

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
	used, wanted atomic.Bool // since the last round: the config was read; it is to be requested
	read, denied LastTime
	usedAt       time.Time // only rounds touch it
}

// GroupConfig returns the values that Kafka's group configs set for a group; nil: none, or not known yet. The result must not be
// changed. With fresh it waits for Kafka, at most a second; otherwise it never blocks.
func (d *Directory) GroupConfig(group string, fresh bool) *event.GroupConfig {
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
	return c.value.Load()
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
	keys := []string{configSession, configHeartbeat, configAssignment}
	for name, entry := range g.groups.Range {
		c := entry.(*groupConfig)
		if c.used.Swap(false) {
			c.usedAt = now
		}
		if now.Sub(c.usedAt) > pollIdle {
			g.groups.Delete(name)
		} else if (c.wanted.Swap(false) || all) && !c.denied.Within(deniedPause, now) {
			due = append(due, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name.(string), ConfigNames: keys})
		}
	}
	return due
}

func (d *Directory) readGroupConfigs(ctx context.Context, regular bool) error {
	now := time.Now()
	due := d.configs.due(d.configs.altered.Swap(false) || regular, now)
	if len(due) == 0 || d.MaxVersion(int16(kmsg.ConsumerGroupHeartbeat), -1) < 1 { // group configs came with that version, in Kafka 4.0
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
		c.value.Store(groupConfigOf(r.Configs))
	case kerr.GroupAuthorizationFailed.Code:
		c.denied.Set(now)
		if d.logDue(errConfigsDenied) {
			d.log.Warn("the configs of a group are ignored: the daemon's own user needs the operation DESCRIBE_CONFIGS on groups", zap.String("group", r.ResourceName))
		}
	}
}

// groupConfigOf takes the values that are set for the group itself. The daemon's settings replace the broker's defaults.
func groupConfigOf(configs []kmsg.DescribeConfigsResponseResourceConfig) (set *event.GroupConfig) {
	c := &event.GroupConfig{SessionTimeout: -1, HeartbeatInterval: -1, AssignmentInterval: -1}
	for i := range configs {
		entry := &configs[i]
		if entry.Source != kmsg.ConfigSourceGroupConfig || entry.Value == nil {
			continue
		}
		ms, err := strconv.ParseInt(strings.TrimSpace(*entry.Value), 10, 32)
		switch value := time.Duration(ms) * time.Millisecond; {
		case err != nil:
		case entry.Name == configSession && ms > 0:
			c.SessionTimeout, set = value, c
		case entry.Name == configHeartbeat && ms > 0:
			c.HeartbeatInterval, set = value, c
		case entry.Name == configAssignment:
			c.AssignmentInterval, set = value, c
		}
	}
	return set
}
