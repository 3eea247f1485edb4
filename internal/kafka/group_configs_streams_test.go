package kafka

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

func TestStreamsConfigsAreUnknownUntilKafkaResponds(t *testing.T) {
	d, unset := idleDirectory(t, testPorts), event.UnsetStreamsConfig()
	respond := func(group string, code int16, own map[string]string) *event.StreamsConfig {
		d.StreamsConfig(group, false)
		r := kmsg.DescribeConfigsResponseResource{ErrorCode: code, Configs: []kmsg.DescribeConfigsResponseResourceConfig{
			{Name: configInitialDelay, Value: new("3000"), Source: kmsg.ConfigSourceDefaultConfig},
		}}
		for name, value := range own {
			r.Configs = append(r.Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value, Source: kmsg.ConfigSourceGroupConfig})
		}
		entry, _ := d.configs.groups.Load(group)
		d.storeGroupConfig(entry.(*groupConfig), &r, time.Now())
		return d.StreamsConfig(group, false)
	}
	require.Nil(t, respond("g", kerr.UnknownServerError.Code, nil))
	require.Equal(t, &unset, respond("denied", kerr.GroupAuthorizationFailed.Code, nil))
	require.Equal(t, &unset, respond("g", 0, map[string]string{"consumer.session.timeout.ms": "50000", configStandbys: "many"}))

	want := &event.StreamsConfig{
		SessionTimeout: 50 * time.Second, HeartbeatInterval: 6 * time.Second,
		InitialDelay: -1, TaskOffsetInterval: 20 * time.Second, Standbys: 2, AcceptableLag: 1 << 40, RackTags: []string{"zone", "rack"},
	}
	require.Equal(t, want, respond("g", 0, map[string]string{
		"streams.session.timeout.ms": "50000", "streams.heartbeat.interval.ms": "6000", "streams.assignment.interval.ms": "0",
		"streams.task.offset.interval.ms": "20000", "streams.num.standby.replicas": " 2", "streams.num.warmup.replicas": "0",
		"streams.acceptable.recovery.lag": "1099511627776", "streams.rack.aware.assignment.tags": "zone, rack,",
	}))
	require.Nil(t, d.GroupConfig("g", false), "a consumer group of this name has none")
	require.Equal(t, want, respond("g", kerr.GroupAuthorizationFailed.Code, nil))
}
