package gateway_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// consume reads n records of topics through the gateway.
func (s *stand) consume(n int, opts ...kgo.Opt) []*kgo.Record {
	s.t.Helper()
	cl := s.client(append(opts, kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxWait(100*time.Millisecond))...)
	ctx, cancel := context.WithTimeout(s.t.Context(), testTimeout)
	defer cancel()
	var records []*kgo.Record
	for len(records) < n {
		fetches := cl.PollFetches(ctx)
		require.NoError(s.t, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

// inOrder checks that records are where the rule has them, in order, and that there are as many as were written.
func inOrder(t *testing.T, v *view.View, records []*kgo.Record, written int) {
	t.Helper()
	require.Len(t, records, written)
	last := map[int32]int64{}
	for _, r := range records {
		p := v.Real(r.Partition)
		require.Equal(t, v.Virtual(p, v.RuleOf(p).Bucket(r.Key, r.Offset)), r.Partition)
		before, seen := last[r.Partition]
		require.True(t, !seen || before < r.Offset)
		last[r.Partition] = r.Offset
	}
}

func TestAViewIsRead(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 3, localFunc(echo), nil, kfake.SeedTopics(3, "orders"))
		v := s.show("orders.x4", "orders", 3, 4)
		producer := s.client()
		const n = 5000
		for i := range n {
			r := &kgo.Record{Topic: "orders", Key: fmt.Appendf(nil, "key-%d", i%97), Value: fmt.Appendf(nil, "value-%d", i)}
			if i%50 == 0 {
				r.Key = nil
			}
			producer.Produce(t.Context(), r, nil)
		}
		require.NoError(t, producer.Flush(t.Context()))
		inOrder(t, v, s.consume(n, kgo.ConsumeTopics("orders.x4")), n)
	})
}

// TestAViewBesideATopic: one fetch names both.
func TestAViewBesideATopic(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders", "other"))
		s.show("orders.x2", "orders", 1, 2)
		producer := s.client()
		for i := range 300 {
			for _, topic := range []string{"orders", "other"} {
				require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: fmt.Append(nil, i), Value: []byte("v")}).FirstErr())
			}
		}
		count := map[string]int{}
		for _, r := range s.consume(600, kgo.ConsumeTopics("orders.x2", "other")) {
			count[r.Topic]++
		}
		require.Equal(t, map[string]int{"orders.x2": 300, "other": 300}, count)
	})
}

// TestSilentKeysReachTheEnd: a consumer whose partition has no record comes to the end of the log nevertheless.
func TestSilentKeysReachTheEnd(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders"))
		v := s.show("orders.x8", "orders", 1, 8)
		producer := s.client()
		key := []byte("the only one")
		for range 100 {
			require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: key, Value: []byte("v")}).FirstErr())
		}
		silent := v.Virtual(0, (v.RuleOf(0).Bucket(key, 0)+1)%8)
		c := dialRaw(t, s.port(0))
		for _, version := range []int16{4, 11, 13, 15} {
			req := newFetch(version, "orders.x8")
			req.Topics[0].TopicID = v.ID
			req.Topics[0].Partitions[0].Partition = silent
			p := kmsg.FetchResponseTopicPartition{HighWatermark: -1}
			for try := 0; p.HighWatermark < 0 && try < 100; try++ { // a fetch may end before the cache has heard from Kafka
				p = c.ask(int32(version), req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
				require.Zero(t, p.ErrorCode)
			}
			require.NotNil(t, p.RecordBatches)
			require.Empty(t, p.RecordBatches)
			require.Equal(t, int64(100), p.HighWatermark)
		}
		for name, attributes := range map[string]byte{
			"kgo": 0,
			// After ten answers without a record librdkafka tells its application that one is too large to fetch, but for control batches.
			"librdkafka": 0x20,
			"my-service": 0x30,
		} {
			vers := newAPIVersions(3)
			vers.ClientSoftwareName = name
			c.ask(1, vers)
			req := newFetch(11, "orders.x8")
			req.Topics[0].Partitions[0].Partition, req.MinBytes, req.MaxWaitMillis = silent, 1, 600_000
			p := c.ask(2, req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
			require.Equal(t, int(attributes>>4&1), recordsIn(t, p.RecordBatches), "a commit marker has a record")
			require.Equal(t, byte(99), p.RecordBatches[7], "the marker stands at the last offset")
			require.Equal(t, attributes, p.RecordBatches[22], name)
		}
	})
}

// TestEveryFetchVersionGetsTheRecords reads the same virtual partitions with all versions that clients may use.
func TestEveryFetchVersionGetsTheRecords(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders", "other"))
		v := s.show("orders.x2", "orders", 1, 2)
		producer := s.client()
		want := map[int32]int{}
		for i := range 500 {
			key := fmt.Append(nil, i)
			want[v.RuleOf(0).Bucket(key, 0)]++
			for _, topic := range []string{"orders", "other"} {
				producer.Produce(t.Context(), &kgo.Record{Topic: topic, Key: key, Value: make([]byte, 100)}, nil)
			}
		}
		require.NoError(t, producer.Flush(t.Context()))
		c := dialRaw(t, s.port(0))
		check := func(version int16, topics []string, isolation int8, partitions ...int32) {
			what := fmt.Sprintf("version %d, topics %v, isolation level %d, partitions %v", version, topics, isolation, partitions)
			req := newFetch(version, topics[0])
			req.IsolationLevel, req.SessionEpoch, req.MinBytes = isolation, -1, 1
			req.MaxWaitMillis = 60_000 // there are records, and the machine may be slow
			if len(topics) > 1 {
				req.Topics[0].TopicID = s.topicID("other")
				req.Topics = append(req.Topics, newFetch(version, "orders.x2").Topics...)
			}
			asked := &req.Topics[len(req.Topics)-1]
			asked.TopicID = v.ID
			asked.Partitions = slices.Repeat(asked.Partitions, len(partitions))
			for i, number := range partitions {
				asked.Partitions[i].Partition = number
			}
			resp := c.ask(1, req).(*kmsg.FetchResponse)
			require.Zero(t, resp.ErrorCode, what)
			require.Len(t, resp.Topics, len(topics), what)
			got := resp.Topics[len(topics)-1]
			require.Len(t, got.Partitions, len(partitions), what)
			for i, p := range got.Partitions {
				require.Equal(t, partitions[i], p.Partition, what)
				require.Zero(t, p.ErrorCode, what)
				require.Equal(t, int64(500), p.HighWatermark, what)
				require.Equal(t, isolation == 1, p.AbortedTransactions != nil, what)
				require.Equal(t, want[p.Partition], recordsIn(t, p.RecordBatches), what)
			}
			if len(topics) > 1 {
				require.Positive(t, recordsIn(t, resp.Topics[0].Partitions[0].RecordBatches), what)
			}
		}
		for version := int16(4); version <= 15; version++ {
			for _, topics := range [][]string{{"orders.x2"}, {"other", "orders.x2"}} {
				for isolation := range int8(2) {
					// Each alone first: a response with records does not wait for a partition that is not cached yet.
					check(version, topics, isolation, 0)
					check(version, topics, isolation, 1)
					check(version, topics, isolation, 0, 1)
				}
			}
		}
	})
}

// recordsIn counts the records in a record set.
func recordsIn(t *testing.T, b []byte) (n int) {
	t.Helper()
	for len(b) > 0 {
		var batch kmsg.RecordBatch
		size := 12 + int(binary.BigEndian.Uint32(b[8:]))
		require.NoError(t, batch.ReadFrom(b[:size]))
		n += int(batch.NumRecords)
		b = b[size:]
	}
	return n
}

// TestAViewIsReadWithTheRightToItsTopic: the daemon reads for everybody, and each client gets what Kafka would give it.
func TestAViewIsReadWithTheRightToItsTopic(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		user := func(name string, op kmsg.ACLOperation) kfake.Opt {
			return kfake.User("PLAIN", name, "p", kfake.ACL{
				Resource: kmsg.ACLResourceTypeTopic, Name: "t", Pattern: kmsg.ACLResourcePatternTypeLiteral, Operation: op, Allow: true,
			})
		}
		s := newSASLStand(t, localFunc(echo), kfake.EnableACLs(), user("reader", kmsg.ACLOperationRead), user("describer", kmsg.ACLOperationDescribe))
		s.access = []kgo.Opt{login}
		s.show("t.x2", "t", 1, 2)
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
		defer cancel()
		require.NoError(t, s.client(login).ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr())
		for name, want := range map[string]error{"reader": nil, "describer": kerr.TopicAuthorizationFailed} {
			as := kgo.SASL(plain.Auth{User: name, Pass: "p"}.AsMechanism())
			fetches := s.client(as, kgo.ConsumeTopics("t.x2"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())).PollFetches(ctx)
			require.ErrorIs(t, fetches.Err(), want, name)
			require.Equal(t, want == nil, fetches.NumRecords() == 1, name)
		}
	})
}

// TestLeadersMoveBehindAView: a client may hear of a new leader before the daemon does. librdkafka tells its application of a leader epoch that
// is unknown, and kcat ends then, so it is never told one.
func TestLeadersMoveBehindAView(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 2, localFunc(echo), nil, kfake.SeedTopics(1, "orders"))
		v := s.show("orders.x2", "orders", 1, 2)
		require.NoError(t, s.client().ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: []byte("k"), Value: []byte("v")}).FirstErr())
		c := dialRaw(t, s.port(0))
		fetch := newFetch(11, "orders.x2")
		fetch.Topics[0].Partitions[0].Partition = v.Virtual(0, v.RuleOf(0).Bucket([]byte("k"), 0))
		epoch := int32(-1)
		for i := range 6 {
			require.NoError(t, s.cluster.MoveTopicPartition("orders", 0, 1-s.cluster.LeaderFor("orders", 0)))
			ask := newMetadata("orders.x2")
			ask.Version = 9
			told := c.ask(1, ask).(*kmsg.MetadataResponse).Topics[0].Partitions[0].LeaderEpoch
			require.Greater(t, told, epoch, "move %d", i)
			epoch = told
			fetch.Topics[0].Partitions[0].CurrentLeaderEpoch = epoch
			bubble.Await(t, "records from the new leader", func() bool {
				p := c.ask(2, fetch).(*kmsg.FetchResponse).Topics[0].Partitions[0]
				require.Contains(t, []int16{0, kerr.NotLeaderForPartition.Code}, p.ErrorCode)
				return p.ErrorCode == 0 && len(p.RecordBatches) > 0
			})
		}
	})
}

// TestAViewWaitsForALeader: clients are told nothing of a leader that is gone until there is another one, nor of a leader epoch that the daemon
// knew and Kafka refuses.
func TestAViewWaitsForALeader(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		for _, refusal := range []*kerr.Error{kerr.NotLeaderForPartition, kerr.UnknownLeaderEpoch, kerr.FencedLeaderEpoch} {
			s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders"))
			s.show("orders.x2", "orders", 1, 2)
			require.NoError(t, s.client().ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("v")}).FirstErr())
			var led atomic.Bool
			asked := make(chan struct{}, 1000)
			s.cluster.ControlKey(int16(kmsg.Fetch), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
				s.cluster.KeepControl()
				if led.Load() {
					return nil, nil, false
				}
				asked <- struct{}{}
				req := kreq.(*kmsg.FetchRequest)
				resp, topic, p := req.ResponseKind().(*kmsg.FetchResponse), kmsg.NewFetchResponseTopic(), kmsg.NewFetchResponseTopicPartition()
				topic.Topic, topic.TopicID, p.ErrorCode = req.Topics[0].Topic, req.Topics[0].TopicID, refusal.Code
				topic.Partitions = append(topic.Partitions, p)
				resp.Topics = append(resp.Topics, topic)
				return resp, nil, true
			})
			c, req := dialRaw(t, s.port(0)), newFetch(11, "orders.x2")
			for ; len(asked) < 3; bubble.Advance(10 * time.Millisecond) {
				p := c.ask(1, req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
				require.Zero(t, p.ErrorCode, refusal)
				require.Empty(t, p.RecordBatches)
			}
			led.Store(true)
			req.MinBytes, req.MaxWaitMillis = 1, 60_000
			p := c.ask(2, req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
			require.Zero(t, p.ErrorCode)
			require.Equal(t, 1, recordsIn(t, p.RecordBatches))
		}
	})
}
