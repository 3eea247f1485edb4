package gateway_test

import (
	"iter"
	"maps"
	"net"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/wire"
)

func TestAliases(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil)
		waitForVersions(t, s)
		var dead, noticed atomic.Bool
		s.dir.Known().Advertise(kafka.Advertised{
			Check:   func() { noticed.Store(dead.Load()) },
			Stale:   func(int32) bool { return noticed.Load() },
			Address: func(int32) (string, int32, bool) { return "other.invalid", 1, true },
			Serving: twoDaemons(s),
		})
		// listed returns the brokers that a client sees, and requires that all its lookups name the last.
		listed := func(software string) []kmsg.MetadataResponseBroker {
			c := dialAs(t, s, software)
			brokers := c.ask(2, newMetadata()).(*kmsg.MetadataResponse).Brokers
			want := brokers[len(brokers)-1]
			for kind := range int8(2) { // groups, transactions
				one := c.ask(3, &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorType: kind, CoordinatorKey: "k"}).(*kmsg.FindCoordinatorResponse)
				many := c.ask(4, &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorType: kind, CoordinatorKeys: []string{"k"}}).(*kmsg.FindCoordinatorResponse)
				require.Equal(t, []int32{want.NodeID, want.Port}, []int32{one.NodeID, one.Port})
				require.Equal(t, want.NodeID, many.Coordinators[0].NodeID)
			}
			require.Len(t, c.ask(5, kmsg.NewPtrDescribeClusterRequest()).(*kmsg.DescribeClusterResponse).Brokers, 1)
			return brokers
		}
		require.Len(t, listed("kgo"), 1)

		dead.Store(true)
		brokers := listed("kgo")
		require.Len(t, brokers, 2)
		require.Equal(t, brokers, listed("librdkafka"))
		require.NotEqual(t, brokers[0].Host, brokers[1].Host, "librdkafka 2.0 keeps only one id for an address")
		require.Len(t, listed("apache-kafka-java"), 1)

		dead.Store(false)
		require.Len(t, listed("kgo"), 1)
		cluster := s.dir.Known().Table().ClusterID()
		for id, code := range map[int32]int16{brokers[1].NodeID: 0, brokers[1].NodeID + 1: kerr.RebootstrapRequired.Code} {
			hello := newAPIVersions(5)
			hello.ClusterID, hello.NodeID = &cluster, id
			require.Equal(t, code, dialRaw(t, s.port(0)).ask(1, hello).(*kmsg.ApiVersionsResponse).ErrorCode)
		}
	})
}

func twoDaemons(s *stand) func(int32) iter.Seq2[string, int32] {
	return func(int32) iter.Seq2[string, int32] {
		return maps.All(map[string]int32{s.ports.Host: s.ports.First, "other.invalid": 1})
	}
}

func dialAs(t *testing.T, s *stand, software string) *rawClient {
	c, hello := dialRaw(t, s.port(0)), newAPIVersions(3)
	hello.ClientSoftwareName = software
	c.ask(1, hello)
	return c
}

func TestClientsLearnOfOtherDaemonsBesideOneBroker(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil)
		waitForVersions(t, s)
		s.dir.Known().Advertise(kafka.Advertised{Serving: twoDaemons(s)})
		listed := func(software string, topics ...string) []kmsg.MetadataResponseBroker {
			return dialAs(t, s, software).ask(2, newMetadata(topics...)).(*kmsg.MetadataResponse).Brokers
		}
		for _, software := range []string{"apache-kafka-java", "kgo"} {
			brokers := listed(software, "orders")
			require.Len(t, brokers, 2, software)
			require.Equal(t, "other.invalid", brokers[1].Host, software)
			require.Len(t, listed(software), 1, "the admin client of %s", software)
		}
		require.Len(t, listed("librdkafka", "orders"), 1)

		before := listed("kgo", "orders")
		s.dir.Known().Advertise(kafka.Advertised{Serving: twoDaemons(s), Stale: func(int32) bool { return true }})
		require.Equal(t, before, listed("kgo", "orders"), "a standby alias that is also the broker's alias is listed once")
	})
}

func TestPollsAreShortDuringACoordinatorLookup(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		fetches := make(chan frame, 1)
		broker := newFakeBroker(t, func(nc net.Conn, f frame) bool {
			fetches <- f
			respond(nc, f, &kmsg.FetchResponse{Version: f.h.Version})
			return true
		})
		s := newStandAt(t, []string{broker.addr()}, 1, localFunc(echo), nil)
		waitForVersions(t, s)
		c := dialAs(t, s, "librdkafka")
		wait := func(version int16) int32 {
			c.ask(3, newFetch(version, "orders"))
			f := <-fetches
			req, err := wire.Decode(f.h.Key, f.h.Version, f.body)
			require.NoError(t, err)
			return req.(*kmsg.FetchRequest).MaxWaitMillis
		}
		c.ask(2, newMetadata())
		asked := wait(11)
		s.dir.Known().Advertise(kafka.Advertised{Stale: func(int32) bool { return true }})
		require.Less(t, wait(11), asked, "a lookup may follow on any connection")
		bubble.Await(t, "long polls", func() bool { return wait(11) == asked })
		s.dir.Known().Advertise(kafka.Advertised{Stale: func(int32) bool { return true }})
		require.Equal(t, asked, wait(11), "the alias is no news")
		for _, version := range []int16{11, 15} {
			c.ask(2, newMetadata())
			require.Less(t, wait(version), asked)
		}
		bubble.Await(t, "the end of the lookup", func() bool { return wait(11) == asked })
		c = dialAs(t, s, "kgo")
		require.Equal(t, asked, wait(11), "franz-go's lookups do not wait behind its fetches")
	})
}
