package gateway_test

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/test/bubble"
)

const slowResponse = 1200 * time.Millisecond

// newSlowStand returns a daemon beside a slow broker. Kafka has the group "kafka".
func newSlowStand(t *testing.T) *stand {
	brake, h := new(bubble.Brake), new(homes)
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"),
		kfake.ListenFn(func(_, addr string) (net.Listener, error) { return brake.Listener(gateway.Listen(t, addr)), nil }))
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	s := newStandAt(t, cluster.ListenAddrs(), 1, localFunc(echo), func(c *gateway.Config) { c.Homes = h })
	waitForVersions(t, s)
	h.Store("kafka", transit.Route{Kafka: true})
	brake.Set(slowResponse)
	t.Cleanup(func() { brake.Set(0) })
	return s
}

// lastGap sends requests at once, and returns the time between the last two responses. The last must name a coordinator.
func (c *rawClient) lastGap(requests ...kmsg.Request) (gap time.Duration) {
	for i, req := range requests {
		c.send(int32(i), req)
	}
	var resp kmsg.Response
	for i, req := range requests {
		began := time.Now()
		resp = c.receive(int32(i), req)
		gap = time.Since(began)
	}
	require.Zero(c.t, resp.(*kmsg.FindCoordinatorResponse).ErrorCode)
	require.Positive(c.t, resp.(*kmsg.FindCoordinatorResponse).Port)
	return gap
}

func lookupOf(group string) kmsg.Request {
	return &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: group}
}

func TestTheSecondOfTwoLookupsIsAnsweredWithinLibrdkafkasRetryBackoff(t *testing.T) {
	for _, home := range []string{"daemon", "kafka"} {
		t.Run(home, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := dialAs(t, newSlowStand(t), "librdkafka")
				for range 2 {
					gap := c.lastGap(newMetadata("t"), lookupOf(home), lookupOf(home))
					require.Greater(t, gap, 20*time.Millisecond, "the first response has to fail the commit")
					require.Less(t, gap, 80*time.Millisecond, "the shortest backoff")
				}
			})
		})
	}
}

func TestOtherLookupsAreAnsweredAfresh(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSlowStand(t)
		require.Zero(t, dialAs(t, s, "kgo").lastGap(newMetadata("t"), lookupOf("daemon"), lookupOf("daemon")))

		c := dialAs(t, s, "librdkafka")
		require.GreaterOrEqual(t, c.lastGap(lookupOf("daemon"), lookupOf("kafka")), slowResponse)
		time.Sleep(time.Second)
		require.GreaterOrEqual(t, c.lastGap(lookupOf("kafka")), slowResponse)
		require.GreaterOrEqual(t, c.lastGap(newMetadata("t"), lookupOf("kafka")), slowResponse)
	})
}
