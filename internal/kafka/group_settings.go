package kafka

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// BrokerSettings has the distinct values that the brokers have for some settings, sorted, by key. A setting that they hide is missing.
type BrokerSettings map[string][]string

// ReadSettings asks all brokers, which needs DESCRIBE_CONFIGS on the cluster. After an error the result still has the other brokers'.
func ReadSettings(ctx context.Context, client *kgo.Client, keys ...string) (BrokerSettings, error) {
	cluster, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, b := range cluster.Brokers {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(b.NodeID)), ConfigNames: keys,
		})
	}
	resp, err := req.RequestWith(ctx, client)
	if resp == nil {
		return nil, err
	}
	settings := make(BrokerSettings)
	for _, r := range resp.Resources {
		for _, c := range r.Configs {
			if c.Value != nil && slices.Contains(keys, c.Name) && !slices.Contains(settings[c.Name], *c.Value) {
				settings[c.Name] = append(settings[c.Name], *c.Value)
				slices.Sort(settings[c.Name])
			}
		}
	}
	return settings, err
}

func (s BrokerSettings) millis(key string) (values []time.Duration) {
	for _, text := range s[key] {
		if ms, err := strconv.ParseInt(text, 10, 32); err == nil && ms >= 0 {
			values = append(values, time.Duration(ms)*time.Millisecond)
		}
	}
	return values
}

// NearestSession returns the session timeout closest to wanted that all brokers grant a classic member, as far as that is known.
func (s BrokerSettings) NearestSession(wanted time.Duration) time.Duration {
	wanted = slices.Max(append(s.millis("group.min.session.timeout.ms"), wanted))
	return slices.Min(append(s.millis("group.max.session.timeout.ms"), wanted))
}

// InitialDelay returns the longest time for which a broker holds the first join of an empty classic group.
func (s BrokerSettings) InitialDelay() (delay time.Duration, known bool) {
	delays := s.millis("group.initial.rebalance.delay.ms")
	return slices.Max(append(delays, 0)), len(delays) > 0
}

// Retention returns the shortest time for which a broker keeps offsets; 0 if that is not known.
func (s BrokerSettings) Retention() (shortest time.Duration) {
	const maxMinutes = 100 * 365 * 24 * 60 // Kafka's maximum would overflow a Duration
	for _, text := range s["offsets.retention.minutes"] {
		if minutes, err := strconv.Atoi(text); err == nil && minutes > 0 {
			retention := time.Duration(min(minutes, maxMinutes)) * time.Minute
			shortest = min(cmp.Or(shortest, retention), retention)
		}
	}
	return shortest
}

// Connections returns how many connections each broker allows the daemon and its clients together. Only the brokers know the daemon's
// address, which is taken to have the highest limit of any address.
func (s BrokerSettings) Connections() int {
	perIP := s.lowest("max.connections.per.ip")
	for _, list := range s["max.connections.per.ip.overrides"] {
		for override := range strings.SplitSeq(list, ",") {
			if n, err := strconv.Atoi(strings.TrimSpace(override[strings.LastIndexByte(override, ':')+1:])); err == nil {
				perIP = max(perIP, n)
			}
		}
	}
	return min(perIP, s.lowest("max.connections"))
}

func (s BrokerSettings) lowest(key string) int {
	lowest := math.MaxInt32
	for _, text := range s[key] {
		if n, err := strconv.Atoi(text); err == nil {
			lowest = min(lowest, n)
		}
	}
	return lowest
}

// GroupSettings returns the last value of [Directory.SetGroupSettings], or nil. It must not be changed.
func (d *Directory) GroupSettings() BrokerSettings {
	if s := d.groupSettings.Load(); s != nil {
		return *s
	}
	return nil
}

// SetGroupSettings publishes the settings of the brokers' group coordinators.
func (d *Directory) SetGroupSettings(s BrokerSettings) { d.groupSettings.Store(&s) }
