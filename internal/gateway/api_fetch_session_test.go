package gateway_test

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// fetcher sends Fetch v12 on one connection, and continues the session of each response.
type fetcher struct {
	*rawClient
	id, epoch   int32
	maxBytes    int32
	rack        string
	leaderEpoch int32 // 0: none
}

// at is a partition with a fetch offset.
type at struct {
	topic     string
	partition int32
	offset    int64
}

func (s *stand) fetcher() *fetcher {
	return &fetcher{rawClient: dialRaw(s.t, s.port(0)), maxBytes: 1 << 20}
}

func (f *fetcher) request(partitions ...at) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MinBytes, req.MaxWaitMillis, req.MaxBytes = 12, 1, 200, f.maxBytes
	req.SessionID, req.SessionEpoch, req.Rack = f.id, f.epoch, f.rack
	for _, a := range partitions {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = a.partition, a.offset, 1<<20
		p.CurrentLeaderEpoch = cmp.Or(f.leaderEpoch, -1)
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: a.topic, Partitions: []kmsg.FetchRequestTopicPartition{p}})
	}
	return req
}

func (f *fetcher) do(req *kmsg.FetchRequest) *kmsg.FetchResponse {
	f.t.Helper()
	resp := f.ask(1, req).(*kmsg.FetchResponse)
	if f.id, f.epoch = resp.SessionID, f.epoch+1; f.id == 0 {
		f.epoch = 0
	}
	return resp
}

// fetch returns the partitions of a successful response by "topic-partition".
func (f *fetcher) fetch(partitions ...at) map[string]kmsg.FetchResponseTopicPartition {
	f.t.Helper()
	resp := f.do(f.request(partitions...))
	require.Zero(f.t, resp.ErrorCode)
	listed := map[string]kmsg.FetchResponseTopicPartition{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			listed[fmt.Sprint(t.Topic, "-", p.Partition)] = p
		}
	}
	return listed
}

func (f *fetcher) listed(partitions ...at) []string {
	f.t.Helper()
	return slices.Sorted(maps.Keys(f.fetch(partitions...)))
}

// write produces one batch of one record with an incompressible value, directly at the brokers.
func (s *stand) write(topic string, partition int32, key []byte, size int) {
	s.t.Helper()
	value := make([]byte, size)
	var seed [32]byte // differs for each record, or merged batches would compress
	binary.BigEndian.PutUint64(seed[:], uint64(s.cluster.PartitionInfo(topic, partition).HighWatermark))
	_, _ = rand.NewChaCha8(seed).Read(value)
	cl := gateway.NewClient(s.t, append([]kgo.Opt{kgo.SeedBrokers(s.cluster.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner())}, s.access...)...)
	defer cl.Close()
	require.NoError(s.t, cl.ProduceSync(s.t.Context(), &kgo.Record{Topic: topic, Partition: partition, Key: key, Value: value}).FirstErr())
}

// keyIn returns a key of a virtual partition.
func keyIn(v *view.View, partition int32) []byte {
	for i, b := 0, v.Bucket(partition); ; i++ {
		if key := fmt.Append(nil, i); b.Rule.Bucket(key, 0) == b.Index {
			return key
		}
	}
}

// brokerFetches records the Fetch requests that name a topic and reach the brokers from now on.
func (s *stand) brokerFetches(topic string) func() []kmsg.FetchRequest {
	var mu sync.Mutex
	var seen []kmsg.FetchRequest
	s.cluster.ControlKey(int16(kmsg.Fetch), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		mu.Lock()
		defer mu.Unlock()
		if req := kreq.(*kmsg.FetchRequest); req.Version == 12 && (len(req.Topics) == 0 || req.Topics[0].Topic == topic) {
			seen = append(seen, *req)
		}
		return nil, nil, false
	})
	return func() []kmsg.FetchRequest {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(seen)
	}
}

func TestASessionListsOnlyChanges(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(2, "orders", "other"))
		v := s.show("orders.x2", "orders", 2, 2)
		a, b := v.Virtual(0, 0), v.Virtual(1, 0)
		name := func(p int32) string { return fmt.Sprint("orders.x2-", p) }
		f := s.fetcher()
		require.Len(t, f.listed(at{v.Name, a, 0}, at{v.Name, b, 0}, at{"other", 0, 0}, at{"other", 1, 0}), 4)
		require.NotZero(t, f.id)
		require.Empty(t, f.listed())

		s.write("orders", 1, keyIn(v, b), 10)
		require.Equal(t, []string{name(b)}, f.listed())
		require.Equal(t, []string{name(b)}, f.listed(), "records are repeated until the client moves on")
		require.Empty(t, f.listed(at{v.Name, b, 1}))

		s.write("other", 1, nil, 10)
		require.Equal(t, []string{"other-1"}, f.listed())
		require.Empty(t, f.listed(at{"other", 1, 1}))

		req := f.request()
		req.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: "other", Partitions: []int32{0, 1}}, {Topic: v.Name, Partitions: []int32{b}}}
		require.Empty(t, f.do(req).Topics)
		s.write("other", 0, nil, 10)
		s.write("orders", 1, keyIn(v, b), 10)
		require.Empty(t, f.listed())

		s.write("orders", 0, keyIn(v, v.Virtual(0, 1)), 10)
		bubble.Await(t, "the new high watermark of a partition without records", func() bool { return f.fetch()[name(a)].HighWatermark == 1 })

		require.EqualValues(t, 1, s.srv.FetchStats().Sessions)
		require.NoError(t, f.nc.Close())
		synctest.Wait()
		require.Zero(t, s.srv.FetchStats().Sessions)
	})
}

// TestASessionRotates: each response has room for one batch, and all partitions have one.
func TestASessionRotates(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders", "other"))
		v := s.show("orders.x3", "orders", 1, 3)
		s.write("other", 0, nil, 1000)
		for p := range v.Size() {
			s.write("orders", 0, keyIn(v, p), 1000)
		}
		f := s.fetcher()
		f.maxBytes = 1500
		f.fetch(at{v.Name, 0, 0}, at{"other", 0, 0}, at{v.Name, 1, 0}, at{v.Name, 2, 0})
		served := map[string]int{}
		for range 8 {
			for name, p := range f.fetch() {
				if len(p.RecordBatches) > 0 {
					served[name]++
				}
			}
		}
		require.Equal(t, map[string]int{"other-0": 2, "orders.x3-0": 2, "orders.x3-1": 2, "orders.x3-2": 2}, served)
	})
}

// TestSessionsOfDaemonAndBrokerStayApart also shows that a session cannot be used on another connection.
func TestSessionsOfDaemonAndBrokerStayApart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders", "other"))
		v := s.show("orders.x2", "orders", 1, 2)
		atBroker, notFound := s.brokerFetches("other"), kerr.FetchSessionIDNotFound.Code
		f := s.fetcher()
		f.fetch(at{"other", 0, 0})
		require.NotZero(t, f.id)
		require.Empty(t, f.listed())
		require.Zero(t, s.srv.FetchStats().Sessions, "the session is the broker's")
		require.Equal(t, notFound, f.do(f.request(at{v.Name, 0, 0})).ErrorCode, "the first view ends it")

		f.fetch(at{"other", 0, 0}, at{v.Name, 0, 0})
		own := f.id
		stranger := func(epoch int32, partitions ...at) *kmsg.FetchResponse {
			other := s.fetcher()
			other.id, other.epoch = own, epoch
			return other.do(other.request(partitions...))
		}
		require.Equal(t, notFound, stranger(f.epoch).ErrorCode)
		require.Zero(t, stranger(-1, at{"other", 0, 0}).ErrorCode)
		require.Empty(t, f.listed(), "the other connections have not disturbed it")

		req := f.request()
		req.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: v.Name, Partitions: []int32{0}}}
		require.Equal(t, notFound, f.do(req).ErrorCode, "without a view the client returns to the broker")
		require.Zero(t, s.srv.FetchStats().Sessions)

		s.dir.Known().SetViews(s.dir.Known().Views().Without(v.Name))
		require.Equal(t, notFound, stranger(5).ErrorCode, "also while requests are streamed")
		require.Zero(t, stranger(0, at{"other", 0, 0}).ErrorCode)
		require.NotEmpty(t, atBroker())
		for _, req := range atBroker() {
			require.NotEqual(t, own, req.SessionID)
		}
	})
}

func TestASessionFollowsItsViews(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders"))
		v, kept := s.show("orders.x2", "orders", 1, 2), s.show("kept", "orders", 1, 2)
		f := s.fetcher()
		require.Equal(t, kerr.UnknownTopicOrPartition.Code, f.fetch(at{v.Name, 2, 0}, at{kept.Name, 0, 0})["orders.x2-2"].ErrorCode)
		require.Equal(t, kerr.UnknownTopicOrPartition.Code, f.fetch()["orders.x2-2"].ErrorCode, "an error is repeated")

		v = s.show("orders.x2", "orders", 1, 4)
		require.Contains(t, f.listed(), "orders.x2-2", "the view has that partition now")
		s.write("orders", 0, keyIn(v, 2), 10)
		bubble.Await(t, "its record", func() bool { return recordsIn(t, f.fetch()["orders.x2-2"].RecordBatches) == 1 })

		s.dir.Known().SetViews(s.dir.Known().Views().Without(v.Name))
		require.Equal(t, kerr.UnknownTopicOrPartition.Code, f.fetch()["orders.x2-2"].ErrorCode)
		s.dir.Known().SetViews(s.dir.Known().Views().Without(kept.Name))
		require.Equal(t, kerr.FetchSessionIDNotFound.Code, f.do(f.request()).ErrorCode)
	})
}

func TestASessionDoesNotOutliveItsACL(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newACLStand(t, "u")
		v := s.show("t.x2", "t", 1, 2)
		s.write("t", 0, keyIn(v, 0), 10)
		f := s.fetcher().as("reader")
		require.NotEmpty(t, f.fetch(at{v.Name, 0, 0})["t.x2-0"].RecordBatches)
		revoke := kmsg.NewPtrDeleteACLsRequest()
		revoke.Filters = []kmsg.DeleteACLsRequestFilter{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Principal: new("User:reader"),
			Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAny,
		}}
		_, err := revoke.RequestWith(t.Context(), s.direct())
		require.NoError(t, err)
		p := f.fetch()["t.x2-0"]
		require.Equal(t, kerr.TopicAuthorizationFailed.Code, p.ErrorCode)
		require.Empty(t, p.RecordBatches)
	})
}

// TestOnlyAPollingSessionAlwaysRequestsTheLogEnd counts the ListOffsets requests that idle fetches cause.
func TestOnlyAPollingSessionAlwaysRequestsTheLogEnd(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders"))
		v := s.show("orders.x2", "orders", 1, 2)
		requests := make(chan struct{}, math.MaxInt16)
		s.cluster.ControlKey(int16(kmsg.ListOffsets), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
			if kreq.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp == -1 {
				requests <- struct{}{}
			}
			return nil, nil, false
		})
		f := s.fetcher()
		f.fetch(at{v.Name, 0, 0})
		const fetches = 40
		count := func(waitMillis int32) int {
			before := len(requests)
			for range fetches {
				time.Sleep(time.Millisecond)
				req := f.request()
				req.MaxWaitMillis = waitMillis
				require.Empty(t, f.do(req).Topics)
			}
			return len(requests) - before
		}
		require.GreaterOrEqual(t, count(99), fetches*3/4)
		require.Less(t, count(100), fetches/2)
	})
}
