package gateway_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// takeOffline has Kafka report a partition of "orders" without a leader.
func (s *stand) takeOffline(partition int32) {
	ask := newMetadata("orders")
	ask.IncludeTopicAuthorizedOperations = true
	described, err := ask.RequestWith(s.t.Context(), s.direct())
	require.NoError(s.t, err)
	for i, p := range described.Topics[0].Partitions {
		if p.Partition == partition {
			p.ErrorCode, p.Leader = kerr.LeaderNotAvailable.Code, -1
			p.LeaderEpoch++
			described.Topics[0].Partitions[i] = p
		}
	}
	s.cluster.ControlKey(int16(kmsg.Metadata), func(req kmsg.Request) (kmsg.Response, error, bool) {
		s.cluster.KeepControl()
		resp := *described
		resp.Version = req.GetVersion()
		return &resp, nil, true
	})
}

func TestALaneKeepsALeaderWhileAnotherPartitionIsOffline(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScopeStand(t, 2, 2)
		s.takeOffline(1)
		req := newMetadata("orders")
		req.Version = 12
		shown := dialRaw(t, s.port(0)).requestAs(scopedID, req).(*kmsg.MetadataResponse).Topics[0].Partitions
		for _, number := range []int{100, 101} {
			require.Zero(t, shown[number].ErrorCode)
			require.Equal(t, shown[0].Leader, shown[number].Leader)
		}
		require.EqualValues(t, -1, shown[103].Leader, "a producer must avoid this blank")
	})
}

func TestALaneOfAnOfflinePartitionDoesNotSlowTheOthers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newHalvedStand(t, 2, 2)
		lanes.change(func(t *lane.Table) { t.Lanes[0].Partition = 0 })
		s.takeOffline(1)
		f, key, until := s.fetcher(), lanes.key(100), time.Now().Add(20*time.Second)
		var written atomic.Int64
		go func() {
			for ; time.Until(until) > time.Second; time.Sleep(700 * time.Millisecond) {
				s.writeKeys("orders", 0, key)
				written.Add(1)
			}
		}()
		const wait = 500 * time.Millisecond
		late, n := f.follow(time.Time{}, until, wait, 0, at{"orders", 100, 0}, at{"orders", 101, 0})
		require.EqualValues(t, written.Load(), n)
		require.Less(t, late, wait/10)
	})
}

// The log shrinks under the same leader epoch, and regrows past the reader before its lane is revoked.
func TestALaneBeyondAShrunkenLogGetsNoRecords(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newHalvedStand(t, 1, 1)
		s.writeMany("orders", 0, 10, lanes.key(100))
		f := s.fetcher().opened()
		require.Len(t, f.offsetsAt(100, 0), 10)
		var regrown atomic.Bool
		s.cluster.ControlKey(int16(kmsg.ListOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
			s.cluster.KeepControl()
			resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
			resp.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: "orders", Partitions: make([]kmsg.ListOffsetsResponseTopicPartition, 1)}}
			return resp, nil, !regrown.Load()
		})
		bubble.Advance(10 * time.Second)
		require.Empty(t, f.offsetsAt(100, 10))
		regrown.Store(true)
		s.writeMany("orders", 0, 5, lanes.key(100))
		bubble.Advance(time.Second)
		require.Empty(t, f.offsetsAt(100, 10), "they would overtake the records below")
		require.NotEmpty(t, f.offsetsAt(100, 0))
		require.Len(t, f.offsetsAt(100, 10), 5)
	})
}
