package gateway_test

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// An authorization error would stop a Java application, which gets the whole partition a moment later.
func TestALaneThatTheDaemonMayNotReadFailsRetriably(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newLanesACLStand(t, "describer")
		s.writeKeys("orders", 0, lanes.key(100))
		p := s.fetcher().as("reader").fetch(at{"orders", 100, 0})["orders-100"]
		require.Equal(t, kerr.NotLeaderForPartition.Code, p.ErrorCode)
	})
}

// revocable returns a stand whose user reader may read orders, as lane 100 and as the view orders.x2, until revoke is called.
func revocable(t *testing.T) (s *stand, key string, sources map[string]at, revoke func()) {
	s, lanes := newLanesACLStand(t, "u", func(c *gateway.Config) { c.Rights.Cache = 30 * time.Second })
	key = lanes.key(100)
	v := s.show("orders.x2", "orders", 1, 2)
	sources = map[string]at{"lane": {"orders", 100, 0}, "view": {"orders.x2", v.Virtual(0, v.RuleOf(0).Bucket([]byte(key), 0)), 0}}
	return s, key, sources, func() {
		deny := kadm.NewACLs().Deny("User:reader").Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)
		created, err := kadm.NewClient(s.direct()).CreateACLs(t.Context(), deny)
		require.NoError(t, err)
		require.NoError(t, created[0].Err)
	}
}

func TestRecordsStopASecondAfterReadIsRevoked(t *testing.T) {
	for _, name := range []string{"lane", "view"} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s, key, sources, revoke := revocable(t)
				s.writeKeys("orders", 0, key)
				f := s.fetcher().as("reader")
				fetch := func() kmsg.FetchResponseTopicPartition { return f.do(f.request(sources[name])).Topics[0].Partitions[0] }
				for range 30 {
					require.NotEmpty(t, fetch().RecordBatches)
					time.Sleep(100 * time.Millisecond)
				}
				revoke()
				for revoked := time.Now(); fetch().ErrorCode != kerr.TopicAuthorizationFailed.Code; time.Sleep(100 * time.Millisecond) {
					require.LessOrEqual(t, time.Since(revoked), time.Second)
				}
			})
		})
	}
}

func TestAWaitingFetchGetsNoRecordsAfterReadIsRevoked(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, key, sources, revoke := revocable(t)
		f := s.fetcher().as("reader")
		req := f.request(sources["view"])
		req.MinBytes, req.MaxWaitMillis = 1, 20_000
		var meanwhile sync.WaitGroup
		defer meanwhile.Wait()
		meanwhile.Go(func() {
			time.Sleep(time.Second)
			revoke()
			time.Sleep(3 * time.Second)
			s.writeKeys("orders", 0, key)
		})
		p := f.do(req).Topics[0].Partitions[0]
		require.Equal(t, []any{kerr.TopicAuthorizationFailed.Code, 0}, []any{p.ErrorCode, len(p.RecordBatches)})
	})
}

// holdProbes makes the broker respond to each probe of a topic after a delay, and returns their count.
func (s *stand) holdProbes(delay time.Duration) *atomic.Int32 {
	var probes atomic.Int32
	s.cluster.ControlKey(kmsg.Metadata.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		s.cluster.KeepControl()
		if req.(*kmsg.MetadataRequest).IncludeTopicAuthorizedOperations {
			probes.Add(1)
			s.cluster.SleepControl(func() { time.Sleep(delay) })
		}
		return nil, nil, false
	})
	return &probes
}

func TestRecordsNeedAVerdictButNotAQuickOne(t *testing.T) {
	for delay, want := range map[time.Duration]error{2 * time.Second: nil, 10 * time.Second: kerr.NotLeaderForPartition} {
		inBubble(t, func(t *testing.T) {
			s, key, sources, _ := revocable(t)
			s.writeKeys("orders", 0, key)
			f := s.fetcher().as("reader")
			require.NotEmpty(t, f.fetch(sources["lane"])["orders-100"].RecordBatches)
			s.holdProbes(delay)
			time.Sleep(2 * time.Second)
			p := f.fetch(sources["lane"])["orders-100"]
			require.Equal(t, want, kerr.ErrorForCode(p.ErrorCode), delay)
			require.Equal(t, want == nil, len(p.RecordBatches) > 0, delay)
			time.Sleep(delay)
		})
	}
}

func TestABusyConsumerCostsTwoProbesASecond(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, key, sources, _ := revocable(t)
		s.writeKeys("orders", 0, key)
		probes := s.holdProbes(0)
		f := s.fetcher().as("reader")
		for range 500 {
			require.NotEmpty(t, f.fetch(sources["lane"])["orders-100"].RecordBatches)
			time.Sleep(10 * time.Millisecond)
		}
		require.InDelta(t, 10, probes.Load(), 1)
	})
}

// Clients without a login share the probes of the daemon, which may ask any broker.
func TestABrokerThatHangsStopsNoRecordsOfAnother(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		brake, lanes := new(bubble.Brake), new(fetchedLanes)
		var listeners int
		cluster, err := kfake.NewCluster(kfake.NumBrokers(2), kfake.SeedTopics(1, "orders"), kfake.ListenFn(func(_, addr string) (net.Listener, error) {
			listeners++
			if listeners == 1 {
				return brake.Listener(gateway.Listen(t, addr)), nil
			}
			return gateway.Listen(t, addr), nil
		}))
		require.NoError(t, err)
		t.Cleanup(cluster.Close)
		require.NoError(t, cluster.MoveTopicPartition("orders", 0, 1))
		s := newStandAt(t, cluster.ListenAddrs(), 2, localFunc(echo), func(c *gateway.Config) {
			lanes.install(c)
			c.Rights.Cache = 30 * time.Second
		})
		s.cluster = cluster
		lanes.cut(s, "orders", 0, 2)
		s.writeKeys("orders", 0, lanes.key(100))
		f := s.fetcher()
		require.NotEmpty(t, f.fetch(at{"orders", 100, 0})["orders-100"].RecordBatches)

		const hang = 20 * time.Second
		brake.Set(hang)
		defer time.Sleep(hang)
		defer brake.Set(0)
		for range 100 {
			time.Sleep(100 * time.Millisecond)
			asked := time.Now()
			require.NotEmpty(t, f.fetch(at{"orders", 100, 0})["orders-100"].RecordBatches)
			require.Less(t, time.Since(asked), time.Second)
		}
	})
}
