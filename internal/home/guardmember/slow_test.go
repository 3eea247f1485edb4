package guardmember

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/test/bubble"
)

const roundTrip = 1200 * time.Millisecond

type brakedKafka struct {
	*kfake.Cluster
	network bubble.Network
	brake   bubble.Brake
}

func newBrakedKafka(t *testing.T) *brakedKafka {
	t.Helper()
	k := new(brakedKafka)
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.ApiVersions), 4) // older than the client's, as at most brokers
	listen := kfake.ListenFn(func(network, addr string) (net.Listener, error) {
		l, err := k.network.Listen(t.Context(), network, addr)
		return k.brake.Listener(l), err
	})
	cluster, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(2, "t"), kfake.MaxVersions(versions), listen)
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	k.Cluster = cluster
	return k
}

// newPool returns the pool of another daemon.
func (k *brakedKafka) newPool(t *testing.T) *Pool {
	t.Helper()
	directory, err := kafka.NewDirectory(kafka.DirectoryConfig{
		Seeds: k.ListenAddrs(), Ports: kafka.Ports{Host: "127.0.0.1", First: 1, Last: 3}, Security: kafka.Security{}.WithDial(k.network.DialContext),
	}, zap.NewNop())
	require.NoError(t, err)
	directory.Start(t.Context())
	t.Cleanup(directory.Close)
	bubble.Advance(time.Second)
	pool, err := New(Config{Directory: directory, Logger: zap.NewNop()})
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	return pool
}

// roundTripsOf calls f for groups of both protocols at once.
func roundTripsOf(t *testing.T, groups int, f func(group string, spec Spec) error) int {
	t.Helper()
	began := time.Now()
	var all errgroup.Group
	for i := range groups {
		all.Go(func() error { return f(fmt.Sprint("g", i), Spec{Consumer: i%2 == 0, Topics: []string{"t"}}) })
	}
	require.NoError(t, all.Wait())
	return int(time.Since(began) / roundTrip)
}

func TestRoundTripsAtSlowBrokersDoNotGrowWithTheGroups(t *testing.T) {
	for _, groups := range []int{10, 100} {
		for _, measured := range []bool{false, true} {
			t.Run(fmt.Sprintf("groups=%d,measured=%t", groups, measured), func(t *testing.T) {
				bubble.Run(t, func(t *testing.T) {
					k, ctx := newBrakedKafka(t), t.Context()
					old, next := k.newPool(t), k.newPool(t)
					roundTripsOf(t, groups, func(group string, spec Spec) error { return old.Join(ctx, group, spec, nil) })
					old.Close()
					k.brake.Set(roundTrip)
					if measured {
						require.NoError(t, next.cfg.Directory.RefreshTopics(ctx, []string{"t"}, nil))
					}

					resumed := roundTripsOf(t, groups, func(group string, spec Spec) error { return next.Resume(ctx, group, spec) })
					require.LessOrEqual(t, resumed, 12)
					var oldest time.Duration
					for range 20 {
						bubble.Advance(roundTrip)
						for i := range groups {
							oldest = max(oldest, DefaultSession-time.Until(next.Status(fmt.Sprint("g", i)).Until))
						}
					}
					require.Less(t, oldest, 8*roundTrip, "the age of a lease")
					left := roundTripsOf(t, groups, func(group string, _ Spec) error { return next.Leave(ctx, group) })
					require.LessOrEqual(t, left, 6)
					joined := roundTripsOf(t, groups, func(group string, spec Spec) error { return next.Join(ctx, "new-"+group, spec, nil) })
					require.LessOrEqual(t, joined, 15)
					t.Logf("round trips: %d to resume, %d to leave, %d to join; the oldest lease: %v", resumed, left, joined, oldest)
				})
			})
		}
	}
}

func TestAGuardMemberLeavesAtACoordinatorThatHasMoved(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		k, ctx := newBrakedKafka(t), t.Context()
		pool := k.newPool(t)
		classic := Spec{Topics: []string{"t"}} // the fake Kafka removes no other members
		roundTripsOf(t, 10, func(group string, _ Spec) error { return pool.Join(ctx, group, classic, nil) })
		require.NoError(t, k.RemoveNode(2))
		roundTripsOf(t, 10, func(group string, _ Spec) error { return pool.Leave(ctx, group) })
		for i := range 10 {
			require.ErrorIs(t, pool.Resume(ctx, fmt.Sprint("g", i), Spec{}), ErrLost)
		}
	})
}

func TestAHeartbeatWaitsInAQueueThatAdvances(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		k := newBrakedKafka(t)
		pool := k.newPool(t)
		k.brake.Set(50 * time.Millisecond) // too fast for further connections
		roundTripsOf(t, 300, func(group string, spec Spec) error {
			spec.Consumer = true
			return pool.Join(t.Context(), group, spec, nil)
		})
	})
}

func TestRequestsToASilentBrokerTimeOutTogether(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		k := newBrakedKafka(t)
		pool := k.newPool(t)
		silent, err := k.network.Listen(t.Context(), "tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer silent.Close()
		waited := roundTripsOf(t, 10, func(string, Spec) error {
			_, err := pool.heartbeats.To(silent.Addr().String()).Request(t.Context(), new(kmsg.HeartbeatRequest))
			assert.Error(t, err)
			return nil
		})
		require.LessOrEqual(t, waited, int(2*kafka.RequestTimeout/roundTrip))
	})
}
