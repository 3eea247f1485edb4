package gateway_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// rackStand has a view of one partition that broker 0 leads, with one record for each virtual partition. Brokers 0 to 3 and their daemons
// are in the racks a to d. Broker 2 is out of sync, and the daemon of broker 3 is in another rack than its broker.
func rackStand(t *testing.T, edit func(*gateway.Config)) *stand {
	s := newStand(t, 4, localFunc(echo), edit, kfake.SeedTopics(1, "orders"))
	require.NoError(t, s.cluster.MoveTopicPartition("orders", 0, 0))
	direct := s.direct()
	require.NoError(t, direct.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}, &kgo.Record{Topic: "orders"}).FirstErr())
	metadata, err := newMetadata("orders").RequestWith(t.Context(), direct)
	require.NoError(t, err)
	for i := range metadata.Brokers {
		metadata.Brokers[i].Rack = new(string('a' + metadata.Brokers[i].NodeID))
	}
	p := &metadata.Topics[0].Partitions[0]
	p.Replicas, p.ISR = []int32{0, 1, 2, 3}, []int32{0, 1, 3}
	s.cluster.ControlKey(int16(kmsg.Metadata), func(req kmsg.Request) (kmsg.Response, error, bool) {
		s.cluster.KeepControl()
		resp := *metadata
		resp.Version = req.GetVersion()
		return &resp, nil, true
	})
	known := s.dir.Known()
	_, err = known.RefreshBrokers(t.Context())
	require.NoError(t, err)
	known.Advertise(kafka.Advertised{Rack: func(id int32) string { return []string{"a", "b", "c", "a"}[id] }})
	s.show("orders.x2", "orders", 1, 2)
	return s
}

func fetchInRack(rack string, offset int64) *kmsg.FetchRequest {
	req := newFetch(11, "orders.x2")
	req.Rack, req.MinBytes, req.MaxWaitMillis, req.Topics[0].Partitions[0].FetchOffset = rack, 1, 60_000, offset
	return req
}

func TestPreferredReadReplica(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := rackStand(t, nil)
		began := time.Now()
		p := dialRaw(t, s.port(0)).ask(1, fetchInRack("b", 0)).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		require.Zero(t, p.ErrorCode)
		require.EqualValues(t, 1, p.PreferredReadReplica)
		require.Empty(t, p.RecordBatches, "no record crosses racks first")
		require.Less(t, time.Since(began), time.Second, "the fetch does not wait")

		for _, served := range []struct {
			port      int32
			rack, why string
		}{
			{1, "b", "at the replica"},
			{0, "", "no rack"},
			{0, "a", "the leader's rack"},
			{0, "c", "the replica is out of sync"},
			{0, "d", "the replica's daemon is elsewhere"},
			{0, "e", "no replica"},
			{1, "a", "only the leader redirects"},
			{2, "b", "only the leader redirects"},
		} {
			p := dialRaw(t, s.port(served.port)).ask(1, fetchInRack(served.rack, 0)).(*kmsg.FetchResponse).Topics[0].Partitions[0]
			require.EqualValues(t, -1, p.PreferredReadReplica, served.why)
			require.Equal(t, 1, recordsIn(t, p.RecordBatches), served.why)
		}
	})
}

// The Java client returns to the leader after OFFSET_OUT_OF_RANGE at a replica, and resets its position only on the leader's error.
func TestRedirectsToAReplicaEnd(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		c := dialRaw(t, rackStand(t, nil).port(0))
		fetch := func(offset int64) kmsg.FetchResponseTopicPartition {
			return c.ask(1, fetchInRack("b", offset)).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		}
		for range 3 {
			require.EqualValues(t, 1, fetch(100).PreferredReadReplica)
		}
		require.Equal(t, kerr.OffsetOutOfRange.Code, fetch(100).ErrorCode)
		require.EqualValues(t, 1, fetch(0).PreferredReadReplica)
	})
}
