package gateway_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/bubble"
)

func listLanes(c *rawClient, version int16, timestamp int64, numbers ...int32) []kmsg.ListOffsetsResponseTopicPartition {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.Topics = version, []kmsg.ListOffsetsRequestTopic{{Topic: "orders"}}
	for _, number := range numbers {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = number, timestamp
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	return c.ask(1, req).(*kmsg.ListOffsetsResponse).Topics[0].Partitions
}

func TestListOffsetsOfLanesAndBlanks(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, _ := newHalvedStand(t, 2, 2)
		s.writeKeys("orders", 1, "a", "b")
		bubble.Advance(time.Second)
		middle := time.Now().UnixMilli()
		s.writeKeys("orders", 1, "c")
		for port := range int32(2) { // broker 1 leads the lanes' partition
			c := dialRaw(t, s.port(port))
			for _, version := range []int16{1, 4, 7} {
				for timestamp, want := range map[int64][]int64{-2: {0, 0, 0, 0}, -1: {3, 3, 0, 0}, middle: {2, 2, -1, -1}, middle + 60_000: {-1, -1, -1, -1}} {
					got := listLanes(c, version, timestamp, 100, 101, 2, 127, 128, 1)
					for i, offset := range want {
						require.Equal(t, []any{int16(0), offset, int32(-1)}, []any{got[i].ErrorCode, got[i].Offset, got[i].LeaderEpoch}, "%d at %d", got[i].Partition, timestamp)
					}
					require.Equal(t, kerr.UnknownTopicOrPartition.Code, got[4].ErrorCode)
					require.Equal(t, port == 0, got[5].ErrorCode == kerr.NotLeaderForPartition.Code, "a real partition is the broker's")
				}
			}
		}
	})
}

func epochEndsOfLanes(c *rawClient, epoch int32, numbers ...int32) []kmsg.OffsetForLeaderEpochResponseTopicPartition {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.Version, req.ReplicaID, req.Topics = 3, -1, []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "orders"}}
	for _, number := range numbers {
		p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		p.Partition, p.LeaderEpoch = number, epoch
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	return c.ask(1, req).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions
}

func TestOffsetForLeaderEpochOfLanesAndBlanks(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, _ := newHalvedStand(t, 2, 2)
		s.writeKeys("orders", 1, "a", "b")
		epoch := s.cluster.PartitionInfo("orders", 1).Epoch
		for port := range int32(2) {
			c := dialRaw(t, s.port(port))
			for epoch, want := range map[int32][]int64{epoch: {2, 2, math.MaxInt64}, epoch + 5: {math.MaxInt64, math.MaxInt64, math.MaxInt64}} {
				for i, p := range epochEndsOfLanes(c, epoch, 100, 101, 2) {
					require.Equal(t, []any{int16(0), want[i]}, []any{p.ErrorCode, p.EndOffset}, "%d at port %d", p.Partition, port)
				}
			}
		}
	})
}
