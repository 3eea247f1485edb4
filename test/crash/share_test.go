package crash

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/lab"
)

// A client may send all its lookups to a daemon that never sees its heartbeats.
func TestEveryDaemonLearnsAShareGroupsCoordinator(t *testing.T) {
	t.Parallel()
	c := lab.StartForTest(t, lab.Options{StandIn: []kfake.Opt{kfake.NumBrokers(3)}})
	connect := func(addr string) *kgo.Client {
		client, err := kgo.NewClient(kgo.SeedBrokers(addr))
		require.NoError(t, err)
		t.Cleanup(client.Close)
		return client
	}
	lookUp := func(at *kgo.Client, group string) int32 {
		resp, err := (&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{group}}).RequestWith(t.Context(), at.SeedBrokers()[0])
		require.NoError(t, err)
		return resp.Coordinators[0].NodeID
	}
	for broker := range int32(3) {
		_, err := c.Advertised(t.Context(), broker)
		require.NoError(t, err)
	}
	kafka := connect(strings.Split(c.Kafka, ",")[0])
	for _, addr := range c.Addrs() {
		client, group := connect(addr), ""
		for i := 0; group == "" || lookUp(client, group) != 0 || lookUp(kafka, group) == 0; i++ {
			require.Less(t, i, 1000)
			group = fmt.Sprint(addr, "-", i)
		}
		for begin := time.Now(); lookUp(client, group) != lookUp(kafka, group); lab.Pause(t.Context(), 20*time.Millisecond) {
			require.Less(t, time.Since(begin), time.Minute, "the daemon at %s does not name Kafka's coordinator", addr)
			_, err := client.Broker(0).Request(t.Context(), &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: "m"})
			require.NoError(t, err)
		}
	}
}
