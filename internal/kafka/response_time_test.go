package kafka

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/bubble"
)

func newBrakedDirectory(t *testing.T) (*Directory, *bubble.Brake) {
	n, brake := new(bubble.Network), new(bubble.Brake)
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "a"), kfake.ListenFn(func(network, addr string) (net.Listener, error) {
		l, err := n.Listen(t.Context(), network, addr)
		return brake.Listener(l), err
	}))
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return newDirectory(t, cluster{c, n}, nil), brake
}

func TestTimeoutsFollowTheResponseTime(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const delay = 2 * RequestTimeout
		d, brake := newBrakedDirectory(t)
		refresh := func() bool { return d.RefreshTopics(t.Context(), []string{"a"}, nil) == nil }
		brake.Set(delay)
		for range 4 { // which also opens all connections
			bubble.Await(t, "a response", refresh)
		}
		require.GreaterOrEqual(t, d.ResponseTime(0), delay)

		for range 3 {
			go d.Client().Broker(0).Request(t.Context(), kmsg.NewPtrListGroupsRequest())
		}
		time.Sleep(time.Millisecond)
		began := time.Now()
		require.True(t, refresh())
		require.LessOrEqual(t, time.Since(began), 2*delay, "a lookup does not queue behind other work")

		brake.Set(0)
		time.Sleep(defaultRefresh + 4*delay)
		require.Zero(t, d.Patience(0))
	})
}

func TestASilentBrokerExtendsNoTimeout(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		d, brake := newBrakedDirectory(t)
		brake.Set(time.Minute)
		for range 3 {
			require.Error(t, d.RefreshTopics(t.Context(), []string{"a"}, nil))
			require.Zero(t, d.Patience(0))
		}
		brake.Set(0)
	})
}
