package gateway_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// partitionCounts returns the partition count of each topic in the response to a Metadata request; without names, of all topics.
func (c *rawClient) partitionCounts(clientID string, version int16, names ...string) map[string]int {
	c.t.Helper()
	req := newMetadata(names...)
	if req.Version = version; names == nil {
		req.Topics = nil
	}
	counts := map[string]int{}
	for _, topic := range c.requestAs(clientID, req).(*kmsg.MetadataResponse).Topics {
		counts[*topic.Topic] = len(topic.Partitions)
	}
	return counts
}

// describedPartitions returns the partitions of all pages of DescribeTopicPartitions, by topic.
func (c *rawClient) describedPartitions(clientID string, limit int32, names ...string) map[string][]kmsg.DescribeTopicPartitionsResponseTopicPartition {
	c.t.Helper()
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.ResponsePartitionLimit = limit
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
	}
	all := map[string][]kmsg.DescribeTopicPartitionsResponseTopicPartition{}
	for {
		resp := c.requestAs(clientID, req).(*kmsg.DescribeTopicPartitionsResponse)
		for _, topic := range resp.Topics {
			all[*topic.Topic] = append(all[*topic.Topic], topic.Partitions...)
		}
		if resp.NextCursor == nil {
			return all
		}
		req.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: resp.NextCursor.Topic, Partition: resp.NextCursor.Partition}
	}
}

func TestMetadataShowsLanesToScopedClientsOnly(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScopeStand(t, 3, 3)
		c := dialRaw(t, s.port(0))
		for version := range int16(14) {
			for _, names := range [][]string{nil, {"other", "orders"}} {
				if version == 0 && names == nil {
					continue // the fake Kafka lists no topics then
				}
				require.Equal(t, map[string]int{"orders": 129, "other": 3}, c.partitionCounts(scopedID, version, names...), version)
				require.Equal(t, map[string]int{"orders": 3, "other": 3}, c.partitionCounts(outsiderID, version, names...), version)
			}
		}
		req := newMetadata()
		req.Version, req.Topics = 12, []kmsg.MetadataRequestTopic{{TopicID: s.table.ID}}
		inKafka := c.requestAs(outsiderID, req).(*kmsg.MetadataResponse).Topics[0].Partitions
		slices.SortFunc(inKafka, func(a, b kmsg.MetadataResponseTopicPartition) int { return int(a.Partition - b.Partition) })
		shown := c.requestAs(scopedID, req).(*kmsg.MetadataResponse).Topics[0].Partitions
		require.Len(t, shown, 129)
		for v, p := range shown {
			want := inKafka[v%3]
			require.GreaterOrEqual(t, want.LeaderEpoch, int32(0))
			if v >= 3 {
				want.Partition, want.LeaderEpoch = int32(v), -1
			}
			require.Equal(t, want, p)
		}
	})
}

// TestScopeHasTheHost runs on TCP, for the client's host.
func TestScopeHasTheHost(t *testing.T) {
	s := newScopeStand(t, 1, 1)
	c := dialRaw(t, s.port(0))
	for host, want := range map[string]int{"/127.0.0.1": 128, "/127.0.0.2": 1} {
		s.split(s.table.ID, 1, lane.Client{ID: scopedID, Host: host})
		require.Equal(t, want, c.partitionCounts(scopedID, 12, "orders")["orders"], host)
	}
}

func TestLanesBesideAViewAndWithoutKafka(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScopeStand(t, 1, 3)
		s.show("orders.x2", "orders", 3, 2)
		c := dialRaw(t, s.port(0))
		for range 2 {
			require.Equal(t, map[string]int{"orders": 129, "orders.x2": 6}, c.partitionCounts(scopedID, 9, "orders.x2", "orders"))
			require.Equal(t, map[string]int{"orders.x2": 6}, c.partitionCounts(scopedID, 9, "orders.x2"))
			require.Equal(t, map[string]int{"orders": 129}, c.partitionCounts(scopedID, 9, "orders"))
			s.cluster.Close()
			c = dialRaw(t, s.port(0))
		}
	})
}

func TestGrowthIsHiddenOnceItReachesTheLanes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScopeStand(t, 1, 3)
		c := dialRaw(t, s.port(0))
		shown := func(scopedClient, outsider int) {
			t.Helper()
			for id, want := range map[string]int{scopedID: scopedClient, outsiderID: outsider} {
				for _, version := range []int16{5, 12} {
					require.Equal(t, want, c.partitionCounts(id, version)["orders"], id)
				}
				require.Len(t, c.describedPartitions(id, 2000, "orders")["orders"], want, id)
				require.Len(t, c.describedPartitions(id, 2000)["orders"], want, id)
			}
		}
		s.grow(5)
		shown(130, 5)
		s.split(s.table.ID, 5, lane.Client{ID: scopedID}) // as the leader does
		s.grow(150)
		time.Sleep(2 * time.Second)
		shown(130, 5)
		s.split(s.table.ID, 150, lane.Client{ID: scopedID})
		shown(2100, 150)
		s.recreate(2)
		time.Sleep(2 * time.Second)
		shown(2, 2)
	})
}

func TestDescribeTopicPartitionsShowsLanesInPages(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScopeStand(t, 3, 3)
		c := dialRaw(t, s.port(0))
		for _, limit := range []int32{0, 2, 50, 2000} {
			for _, names := range [][]string{nil, {"other", "orders"}} {
				topics := c.describedPartitions(scopedID, limit, names...)
				require.Len(t, topics["other"], 3)
				require.Len(t, topics["orders"], 129)
				for v, p := range topics["orders"] {
					require.EqualValues(t, v, p.Partition)
					require.Equal(t, topics["orders"][v%3].LeaderID, p.LeaderID)
					require.Equal(t, v >= 3, p.LeaderEpoch == -1)
				}
			}
		}
		require.Len(t, c.describedPartitions(outsiderID, 2000, "orders")["orders"], 3)
	})
}

func TestAdminRequestsOfAScopedClientChangeNoRealPartition(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScopeStand(t, 1, 3)
		c := dialRaw(t, s.port(0))
		for p := range int32(3) {
			c.produceTo(s.request(12, -1, entry(p, batchOf(-1, 0, "v"))))
		}
		deletion := kmsg.NewPtrDeleteRecordsRequest()
		deletion.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "orders", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: 100, Offset: 1}, {Partition: 2, Offset: 1}}}}
		deleted := c.requestAs(scopedID, deletion).(*kmsg.DeleteRecordsResponse)
		require.Len(t, deleted.Topics, 1)
		require.Equal(t, []kmsg.DeleteRecordsResponseTopicPartition{
			{Partition: 2, LowWatermark: 1}, {Partition: 100, LowWatermark: -1, ErrorCode: kerr.PolicyViolation.Code},
		}, deleted.Topics[0].Partitions)
		require.Zero(t, s.cluster.PartitionInfo("orders", 100%3).LogStartOffset)

		grow := func(clientID string, count int32) kmsg.CreatePartitionsResponseTopic {
			req := kmsg.NewPtrCreatePartitionsRequest()
			req.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "orders", Count: count}}
			return c.requestAs(clientID, req).(*kmsg.CreatePartitionsResponse).Topics[0]
		}
		refused := grow(scopedID, 130)
		require.Equal(t, kerr.InvalidPartitions.Code, refused.ErrorCode)
		require.Contains(t, *refused.ErrorMessage, "client.id")
		require.Zero(t, grow(scopedID, 4).ErrorCode)
		require.Zero(t, grow(outsiderID, 130).ErrorCode)
	})
}
