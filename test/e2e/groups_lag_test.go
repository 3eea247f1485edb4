package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/lab"
)

// Lists, gauges and autoscalers are served from one measurement of all groups.
func TestLagOfManyGroups(t *testing.T) {
	t.Parallel()
	const groups, gauges, interval = 60, 5, 500 * time.Millisecond
	kafka := runKafka(t, freePort(t), "c", kfake.SeedTopics(1, "t"))
	var requests atomic.Int64
	for _, key := range []kmsg.Key{kmsg.ListOffsets, kmsg.Fetch} {
		kafka.ControlKey(int16(key), func(kmsg.Request) (kmsg.Response, error, bool) {
			kafka.KeepControl()
			requests.Add(1)
			return nil, nil, false
		})
	}
	d := start(t, serveBeside(t, kafka.ListenAddrs()[0], "--lag-interval", interval.String(), "--lag-max-gauges", fmt.Sprint(gauges))...)
	produce(t, d.Bootstrap, "t", 0, 100)
	admin := kadm.NewClient(kafkaClient(t, d.Bootstrap))
	for i := range groups {
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, int64(i), -1)
		require.NoError(t, admin.CommitAllOffsets(testContext(t), fmt.Sprint("g", i), offsets))
	}
	lab.Await(t, func(c *lab.Attempt) {
		_, list := d.get("/v1/groups")
		require.Equal(c, groups, strings.Count(list, "lag_records"))
		require.NotContains(c, list, "lag_estimated")
		_, metrics := d.get("/metrics")
		require.Equal(c, gauges, strings.Count(metrics, "\ncoordinatord_group_lag_records{"))
		require.Contains(c, metrics, `coordinatord_group_lag_records{group="g0",topic="t"} 100`)
		require.Contains(c, metrics, fmt.Sprint("\ncoordinatord_lag_omitted ", groups-gauges))

		began, before := time.Now(), requests.Load()
		for i := range groups {
			status, body := d.get(fmt.Sprintf("/v1/groups/g%d/lag?topic=t", i))
			require.Equal(c, http.StatusOK, status)
			require.Contains(c, body, fmt.Sprintf(`"lag_records":%d,`, 100-i))
		}
		require.LessOrEqual(c, requests.Load()-before, 3*int64(2+time.Since(began)/interval))
	})
	for _, path := range []string{"/v1/groups/none/lag", "/v1/groups/g0/lag?topic=none", "/v1/views/none"} {
		status, _ := d.get(path)
		require.Equal(t, http.StatusNotFound, status, path)
	}
}

// Alerts need the gauges of the oldest records, whatever their number and whichever group they belong to.
func TestTheOldestLagKeepsItsGauge(t *testing.T) {
	t.Parallel()
	kafka := runKafka(t, freePort(t), "c", kfake.SeedTopics(1, "a-idle", "busy", "stuck"))
	d := start(t, serveBeside(t, kafka.ListenAddrs()[0], "--lag-interval", "200ms", "--lag-max-gauges", "2")...)
	client := kafkaClient(t, d.Bootstrap)
	require.NoError(t, client.ProduceSync(testContext(t), &kgo.Record{Topic: "stuck", Timestamp: time.Now().Add(-time.Hour)}).FirstErr())
	produce(t, d.Bootstrap, "busy", 0, 100)
	for group, topics := range map[string][]string{"large": {"a-idle", "busy"}, "small": {"stuck"}} {
		var offsets kadm.Offsets
		for _, topic := range topics {
			offsets.AddOffset(topic, 0, 0, -1)
		}
		require.NoError(t, kadm.NewClient(client).CommitAllOffsets(testContext(t), group, offsets))
	}
	lab.Await(t, func(c *lab.Attempt) {
		_, metrics := d.get("/metrics")
		require.Contains(c, metrics, `coordinatord_group_lag_records{group="small",topic="stuck"} 1`)
		require.Contains(c, metrics, `coordinatord_group_lag_records{group="large",topic="busy"} 100`)
		require.Contains(c, metrics, "\ncoordinatord_lag_omitted 1")
	})
}
