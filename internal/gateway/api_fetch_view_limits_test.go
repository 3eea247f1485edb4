package gateway_test

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// mixedFetch names partition 0 of a view and of the topic "other".
func mixedFetch(view string) *kmsg.FetchRequest {
	req := newFetch(11, view)
	req.Topics, req.SessionEpoch, req.MinBytes = append(req.Topics, newFetch(11, "other").Topics...), -1, 1
	return req
}

// TestMixedFetchKeepsMaxBytes: the broker and the view each have a first batch, and the response has room for one.
func TestMixedFetchKeepsMaxBytes(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders", "other"))
		s.show("orders.x2", "orders", 1, 2)
		for _, topic := range []string{"orders", "other"} {
			value := make([]byte, 600_000)
			_, _ = rand.NewChaCha8([32]byte{}).Read(value)
			require.NoError(t, s.client().ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: value}).FirstErr())
		}
		c, alone := dialRaw(t, s.port(0)), newFetch(11, "orders.x2")
		alone.MinBytes, alone.MaxWaitMillis = 1, 60_000
		req := mixedFetch("orders.x2")
		req.MaxBytes, req.MaxWaitMillis = 1_000_000, 60_000
		for range 2 {
			c.ask(1, alone) // fills the cache
			var with []string
			for _, topic := range c.ask(2, req).(*kmsg.FetchResponse).Topics {
				if len(topic.Partitions[0].RecordBatches) > 0 {
					with = append(with, topic.Topic)
				}
			}
			require.Equal(t, []string{req.Topics[0].Topic}, with)
			slices.Reverse(req.Topics)
		}
	})
}

// TestMixedFetchDoesNotSpin: the broker answers at once, without records.
func TestMixedFetchDoesNotSpin(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		const waitMillis, turnMillis = 500, 50
		for replica, most := range map[int32]int32{0: 1, -1: waitMillis/turnMillis + 2} {
			s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders", "other"))
			s.show("orders.x2", "orders", 1, 2)
			var asked atomic.Int32
			s.cluster.ControlKey(int16(kmsg.Fetch), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
				s.cluster.KeepControl()
				req := kreq.(*kmsg.FetchRequest)
				if len(req.Topics) == 0 || req.Topics[0].Topic != "other" { // the daemon's own fetch session names no topic
					return nil, nil, false
				}
				asked.Add(1)
				resp, p := req.ResponseKind().(*kmsg.FetchResponse), kmsg.NewFetchResponseTopicPartition()
				p.PreferredReadReplica = replica
				resp.Topics = []kmsg.FetchResponseTopic{{Topic: "other", Partitions: []kmsg.FetchResponseTopicPartition{p}}}
				return resp, nil, true
			})
			req := mixedFetch("orders.x2")
			req.MaxWaitMillis = waitMillis
			resp := dialRaw(t, s.port(0)).ask(1, req).(*kmsg.FetchResponse)
			require.Equal(t, replica, resp.Topics[0].Partitions[0].PreferredReadReplica)
			require.LessOrEqual(t, asked.Load(), most)
		}
	})
}
