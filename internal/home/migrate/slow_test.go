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
	"github.com/coordinatord/coordinatord/internal/test/bubble"
)

type bubbleClock struct{ coordinator.Clock }

func (bubbleClock) Now() time.Time { return time.Now() }

func TestTheFirstBatchOfANewLeaderSucceedsAtSlowBrokers(t *testing.T) {
	const roundTrip = 1200 * time.Millisecond
	bubble.Run(t, func(t *testing.T) {
		ctx, network, brake := t.Context(), new(bubble.Network), new(bubble.Brake)
		cluster, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(1, "t"), kfake.ListenFn(func(kind, addr string) (net.Listener, error) {
			l, err := network.Listen(ctx, kind, addr)
			return brake.Listener(l), err
		}))
		require.NoError(t, err)
		defer cluster.Close()
		directory, err := kafka.NewDirectory(kafka.DirectoryConfig{
			Seeds: cluster.ListenAddrs(), Ports: kafka.Ports{Host: "127.0.0.1", First: 1, Last: 3}, Security: kafka.Security{}.WithDial(network.DialContext),
		}, zap.NewNop())
		require.NoError(t, err)
		directory.Start(ctx)
		defer directory.Close()
		pool, err := guardmember.New(guardmember.Config{Directory: directory, Logger: zap.NewNop()})
		require.NoError(t, err)
		defer pool.Close()
		m := New(Config{Directory: directory, Clock: bubbleClock{}, Metrics: prometheus.NewRegistry(), Logger: zap.NewNop()}).Mirror(nil)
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
