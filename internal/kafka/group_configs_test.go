package kafka

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

// Kafka fails a whole request for a string that it cannot read or repeat, and all groups share one request.
func TestUnfitGroupNamesAreNotAskedFor(t *testing.T) {
	d := idleDirectory(t, testPorts)
	for _, name := range []string{"g", strings.Repeat("x", 1<<15), "\xff"} {
		d.GroupConfig(name, false)
	}
	require.Len(t, d.configs.due(true, time.Now()), 1)
}

func TestGroupConfigsOutlastErrorsButNotTheirUse(t *testing.T) {
	d, now := idleDirectory(t, testPorts), time.Now()
	require.Nil(t, d.GroupConfig("g", false))
	entry, _ := d.configs.groups.Load("g")
	for _, answer := range []kmsg.DescribeConfigsResponseResource{
		{Configs: []kmsg.DescribeConfigsResponseResourceConfig{
			{Name: prefixConsumer + configSession, Value: new("50000"), Source: kmsg.ConfigSourceGroupConfig},
			{Name: prefixConsumer + configHeartbeat, Value: new("5000"), Source: kmsg.ConfigSourceDefaultConfig},
			{Name: prefixConsumer + configAssignment, Value: new("0"), Source: kmsg.ConfigSourceGroupConfig},
		}},
		{ErrorCode: kerr.GroupAuthorizationFailed.Code},
	} {
		d.storeGroupConfig(entry.(*groupConfig), &answer, now)
		require.Equal(t, &event.GroupConfig{SessionTimeout: 50 * time.Second, HeartbeatInterval: -1}, d.GroupConfig("g", false))
	}
	require.Empty(t, d.configs.due(true, now))
	require.Len(t, d.configs.due(true, now.Add(deniedPause)), 1)
	require.Empty(t, d.configs.due(true, now.Add(2*pollIdle)))
	require.Nil(t, d.GroupConfig("g", false))
}
