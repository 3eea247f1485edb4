package migrate

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/test/bubble"
)

type bubbleClock struct{ coordinator.Clock }

func (bubbleClock) Now() time.Time { return time.Now() }

// brakedBridge returns a bridge to three brokers, which are fast until the brake is set.
func brakedBridge(t *testing.T) (*Bridge, *guardmember.Pool, *bubble.Brake) {
	brake := new(bubble.Brake)
	b, pool, _ := bridgeToCluster(t, brake)
	return b, pool, brake
}

func bridgeToCluster(t *testing.T, brake *bubble.Brake) (*Bridge, *guardmember.Pool, *kfake.Cluster) {
	ctx, network := t.Context(), new(bubble.Network)
	cluster, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(1, "t"), kfake.ListenFn(func(kind, addr string) (net.Listener, error) {
		l, err := network.Listen(ctx, kind, addr)
		return brake.Listener(l), err
	}))
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	directory, err := kafka.NewDirectory(kafka.DirectoryConfig{
		Seeds: cluster.ListenAddrs(), Ports: kafka.Ports{Host: "127.0.0.1", First: 1, Last: 3}, Security: kafka.Security{}.WithDial(network.DialContext),
	}, zap.NewNop())
	require.NoError(t, err)
	directory.Start(ctx)
	t.Cleanup(directory.Close)
	pool, err := guardmember.New(guardmember.Config{Directory: directory, Logger: zap.NewNop()})
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	return New(Config{Directory: directory, Clock: bubbleClock{}, Metrics: prometheus.NewRegistry(), Logger: zap.NewNop()}), pool, cluster
}

func TestTheFirstBatchOfANewLeaderSucceedsAtSlowBrokers(t *testing.T) {
	const roundTrip = 1200 * time.Millisecond
	bubble.Run(t, func(t *testing.T) {
		b, pool, brake := brakedBridge(t)
		ctx, m := t.Context(), b.Mirror(nil)
		var jobs []*job
		for i := range 60 {
			j := &job{LinkedGroup: new(coordinator.LinkedGroup), writing: true, final: true, standing: handingOver, want: Offsets{{"t", 0}: {At: 7}}}
			j.Name, j.Exists = fmt.Sprint("g", i), true
			require.NoError(t, pool.Join(ctx, j.Name, guardmember.Spec{Consumer: true, Topics: []string{"t"}}, nil))
			j.sender, _ = pool.Identity(j.Name)
			if i%2 == 0 {
				j.want.keepPresent(m.topicID)
			}
			jobs = append(jobs, j)
		}

		brake.Set(roundTrip)
		began := time.Now()
		m.decide(ctx, jobs)
		m.inParallel(ctx, jobs, m.write)
		roundTrips := int(time.Since(began) / roundTrip)
		brake.Set(0)
		for _, j := range jobs {
			require.NoError(t, j.err)
			require.EqualValues(t, 7, m.client().Read(ctx, j.Name)[j.Name].Offsets[Partition{"t", 0}].At)
		}
		require.LessOrEqual(t, roundTrips, 12)
	})
}

func TestTheFirstLookSucceedsAtSlowBrokers(t *testing.T) {
	for _, roundTrip := range []time.Duration{1200 * time.Millisecond, 2500 * time.Millisecond} {
		for _, use := range []coordinator.Use{coordinator.ToJoin, coordinator.ToCommit, coordinator.ToRead} {
			bubble.Run(t, func(t *testing.T) {
				b, pool, brake := brakedBridge(t)
				ctx := t.Context()
				require.NoError(t, pool.Join(ctx, "g", guardmember.Spec{Consumer: true, Topics: []string{"t"}}, nil))
				brake.Set(roundTrip)
				defer brake.Set(0)
				require.NoError(t, b.cfg.Directory.RefreshTopics(ctx, []string{"t"}, nil))
				l := &look{Bridge: b, use: use}
				g := l.read(ctx, []coordinator.Standing{{Name: "g"}})["g"]
				require.NoError(t, g.Err, "at %v", roundTrip)
				require.True(t, g.Guarded)
			})
		}
	}
}
