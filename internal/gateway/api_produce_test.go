package gateway_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestProducersGiveUpAtOnce: a view is read only, and they are not left to try until their time is over.
func TestProducersGiveUpAtOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders"))
		v := s.show("orders.x2", "orders", 1, 2)
		for _, opts := range [][]kgo.Opt{nil, {kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck())}} {
			err := s.client(opts...).ProduceSync(t.Context(), &kgo.Record{Topic: "orders.x2", Value: []byte("v")}).FirstErr()
			require.ErrorIs(t, err, kerr.TopicAuthorizationFailed)
			require.NoError(t, s.client(opts...).ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("v")}).FirstErr())
		}
		c := dialRaw(t, s.port(0))
		for _, version := range []int16{3, 7, 9, 12, 13} {
			req := newProduce(version, 1, "orders.x2")
			req.Topics[0].TopicID = v.ID
			require.Equal(t, int16(29), c.ask(int32(version), req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode, version)
		}
		txn := kmsg.NewPtrAddPartitionsToTxnRequest()
		txn.Version, txn.TransactionalID = 3, "t"
		for _, name := range []string{"orders", "orders.x2"} {
			asked := kmsg.NewAddPartitionsToTxnRequestTopic()
			asked.Topic, asked.Partitions = name, []int32{0}
			txn.Topics = append(txn.Topics, asked)
		}
		resp := c.ask(99, txn).(*kmsg.AddPartitionsToTxnResponse)
		require.Equal(t, int16(55), resp.Topics[0].Partitions[0].ErrorCode)
		require.Equal(t, int16(29), resp.Topics[1].Partitions[0].ErrorCode)
	})
}

func TestDescribeTopicPartitionsInPages(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(3, "orders"), kfake.SeedTopics(5, "another"))
		s.show("orders.x4", "orders", 3, 4)
		c := dialRaw(t, s.port(0))
		for _, limit := range []int32{1, 4, 100} {
			var got []int32
			names := map[string]int{}
			var cursor *kmsg.DescribeTopicPartitionsRequestCursor
			for page := range int32(30) {
				req := kmsg.NewPtrDescribeTopicPartitionsRequest()
				req.ResponsePartitionLimit, req.Cursor = limit, cursor
				for _, name := range []string{"orders.x4", "another"} {
					asked := kmsg.NewDescribeTopicPartitionsRequestTopic()
					asked.Topic = name
					req.Topics = append(req.Topics, asked)
				}
				resp := c.ask(page, req).(*kmsg.DescribeTopicPartitionsResponse)
				n := 0
				for _, topic := range resp.Topics {
					require.Zero(t, topic.ErrorCode)
					names[*topic.Topic] += len(topic.Partitions)
					n += len(topic.Partitions)
					if *topic.Topic == "orders.x4" {
						for _, p := range topic.Partitions {
							got = append(got, p.Partition)
							require.Zero(t, p.ErrorCode)
						}
					}
				}
				require.LessOrEqual(t, n, int(limit))
				if resp.NextCursor == nil {
					break
				}
				cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: resp.NextCursor.Topic, Partition: resp.NextCursor.Partition}
			}
			require.Equal(t, map[string]int{"orders.x4": 12, "another": 5}, names)
			require.Equal(t, []int32{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11}, got)
		}
		// Kafka's own tools ask like this.
		topics, err := kadm.NewClient(s.client()).ListTopics(t.Context(), "orders.x4")
		require.NoError(t, err)
		require.Len(t, topics["orders.x4"].Partitions, 12)
	})
}
