package gateway_test

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

func TestAliases(t *testing.T) {
	s := newStand(t, 1, localFunc(echo), nil)
	waitForVersions(t, s)
	var dead, noticed atomic.Bool
	s.dir.Known().Advertise(kafka.Advertised{
		Check: func() { noticed.Store(dead.Load()) },
		Stale: func(int32) bool { return noticed.Load() },
	})
	// listed returns the brokers that a client sees, and requires that all its lookups name the last.
	listed := func(software string) []kmsg.MetadataResponseBroker {
		c, hello := dialRaw(t, s.port(0)), newAPIVersions(3)
		hello.ClientSoftwareName = software
		c.ask(1, hello)
		brokers := c.ask(2, newMetadata()).(*kmsg.MetadataResponse).Brokers
		want := brokers[len(brokers)-1]
		require.Equal(t, brokers[0].Port, want.Port)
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
	require.Len(t, listed("apache-kafka-java"), 1)

	dead.Store(false)
	require.Len(t, listed("kgo"), 1)
	cluster := s.dir.Known().Table().ClusterID()
	for id, code := range map[int32]int16{brokers[1].NodeID: 0, brokers[1].NodeID + 1: kerr.RebootstrapRequired.Code} {
		hello := newAPIVersions(5)
		hello.ClusterID, hello.NodeID = &cluster, id
		require.Equal(t, code, dialRaw(t, s.port(0)).ask(1, hello).(*kmsg.ApiVersionsResponse).ErrorCode)
	}
}
