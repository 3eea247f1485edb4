package gateway_test

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// fetchedLanes is the lane table of a stand's one topic with lanes.
type fetchedLanes struct {
	table atomic.Pointer[lane.Table]
}

func (l *fetchedLanes) LaneTables() (*lane.Tables, <-chan struct{}) {
	if t := l.table.Load(); t != nil {
		return lane.NewTables([]*lane.Table{t}), nil
	}
	return nil, nil
}

func (l *fetchedLanes) install(c *gateway.Config) { c.Lanes = l }

// cut divides a partition into n lanes from number 100 on.
func (l *fetchedLanes) cut(s *stand, topic string, partition int32, n int) {
	t := &lane.Table{Topic: topic, ID: s.topicID(topic), Partitions: int32(len(s.cluster.PartitionInfos(topic))), First: 100}
	for i, size := 0, 1<<32/n; i < n; i++ {
		t.Lanes = append(t.Lanes, lane.Lane{Partition: partition, Range: keyrange.Range{Lo: uint32(i * size), Hi: uint32((i+1)*size - 1)}})
	}
	l.table.Store(t)
}

func (l *fetchedLanes) change(edit func(*lane.Table)) {
	next := l.table.Load().Successor()
	edit(next)
	l.table.Store(next)
}

// key returns a key of a lane.
func (l *fetchedLanes) key(number int32) string {
	of, _ := l.table.Load().Lane(number)
	for i := 0; ; i++ {
		if key := fmt.Sprint(i); of.Range.Has(keyrange.Slot([]byte(key), 0)) {
			return key
		}
	}
}

// newHalvedStand has a topic "orders" whose last partition has the lanes 100 and 101, and a topic "other".
func newHalvedStand(t *testing.T, brokers int, partitions int32) (*stand, *fetchedLanes) {
	lanes := new(fetchedLanes)
	s := newStand(t, brokers, localFunc(echo), lanes.install, kfake.SeedTopics(partitions, "orders", "other"))
	for p := range partitions {
		require.NoError(t, s.cluster.MoveTopicPartition("orders", p, p%int32(brokers)))
	}
	lanes.cut(s, "orders", partitions-1, 2)
	return s, lanes
}

// writeMany writes n records of each key, in turn and in few batches.
func (s *stand) writeMany(topic string, partition int32, n int, keys ...string) {
	s.t.Helper()
	var records []*kgo.Record
	for i := range n * len(keys) {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Key: []byte(keys[i%len(keys)])})
	}
	cl := gateway.NewClient(s.t, append([]kgo.Opt{kgo.SeedBrokers(s.cluster.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner())}, s.access...)...)
	defer cl.Close()
	require.NoError(s.t, cl.ProduceSync(s.t.Context(), records...).FirstErr())
}

func recordOffsets(t *testing.T, p kmsg.FetchResponseTopicPartition) (offsets []int64) {
	t.Helper()
	require.Zero(t, p.ErrorCode)
	got, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &p, kgo.DefaultDecompressor(), nil)
	require.NoError(t, got.Err)
	for _, r := range got.Records {
		offsets = append(offsets, r.Offset)
	}
	return offsets
}

// offsetsAt fetches one number of "orders", without a session.
func (f *fetcher) offsetsAt(number int32, offset int64) []int64 {
	f.t.Helper()
	f.id, f.epoch = 0, -1
	return recordOffsets(f.t.(*testing.T), f.fetch(at{"orders", number, offset})[fmt.Sprint("orders-", number)])
}

func TestLanesBesideBlanksViewsAndPartitions(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newHalvedStand(t, 2, 2)
		v := s.show("other.x2", "other", 2, 2)
		s.writeMany("orders", 1, 2, lanes.key(100), lanes.key(101))
		s.writeKeys("orders", 0, "a")
		s.write("other", 0, keyIn(v, 0), 10)
		c, id := s.fetcher().opened().rawClient, s.topicID("orders") // broker 1 leads the lanes' partition
		for version := int16(4); version <= 15; version++ {
			for isolation := range int8(2) {
				req := newFetch(version, "orders")
				req.IsolationLevel, req.SessionEpoch, req.MinBytes, req.MaxWaitMillis = isolation, -1, 1<<20, 500
				req.Topics = append(req.Topics, newFetch(version, v.Name).Topics...)
				orders := &req.Topics[0]
				orders.TopicID, req.Topics[1].TopicID = id, v.ID
				for _, number := range []int32{100, 101, 102, 127, 128} {
					p := orders.Partitions[0]
					p.Partition, p.CurrentLeaderEpoch = number, 77
					orders.Partitions = append(orders.Partitions, p)
				}
				orders.Partitions[3].FetchOffset = 1 << 40
				got := map[string]any{}
				for i := range 3 { // the first two may end before the cache has read all: after an error, or with some records
					if i == 1 {
						orders.Partitions = orders.Partitions[:5]
						bubble.Advance(11 * time.Second) // blanks hold the lanes of their connection back for a while
					}
					bubble.Advance(10 * time.Millisecond)
					for _, topic := range c.ask(1, req).(*kmsg.FetchResponse).Topics {
						for _, p := range topic.Partitions {
							name := fmt.Sprint(topic.Topic == v.Name || topic.TopicID == v.ID, p.Partition)
							if got[name] = kerr.ErrorForCode(p.ErrorCode); p.ErrorCode == 0 {
								got[name] = recordOffsets(t, p)
							}
						}
					}
				}
				require.Equal(t, map[string]any{
					"false 0": []int64{0}, "false 100": []int64{0, 2}, "false 101": []int64{1, 3}, "false 102": []int64(nil), "false 127": []int64(nil),
					"false 128": kerr.UnknownTopicOrPartition, "true 0": []int64{0},
				}, got, "version %d", version)
			}
		}
		require.Zero(t, s.srv.FetchStats().FilteredBytes)
	})
}

func TestAFetchWithoutALanePassesThrough(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newHalvedStand(t, 1, 1)
		s.writeKeys("orders", 0, lanes.key(100))
		atBroker, f := s.brokerFetches("orders"), s.fetcher()
		f.fetch(at{"orders", 0, 0})
		f.fetch(at{"orders", 0, 1})
		require.Len(t, atBroker(), 2)
		require.NotZero(t, atBroker()[1].SessionID, "the broker's own session")
		require.Zero(t, s.srv.FetchStats().Sessions)

		require.Equal(t, kerr.FetchSessionIDNotFound.Code, f.do(f.request(at{"orders", 100, 0})).ErrorCode)
		require.Equal(t, []string{"orders-100", "orders-101"}, f.listed(at{"orders", 100, 1}, at{"orders", 101, 1}))
		require.Empty(t, f.listed())
		s.writeKeys("orders", 0, lanes.key(101))
		require.Equal(t, []int64{1}, recordOffsets(t, f.fetch()["orders-101"]))
	})
}

// On a daemon that lags, a lane is blank or unknown. A session does not name it again.
func TestASessionLearnsOfNewLanes(t *testing.T) {
	for _, number := range []int32{102, 200} {
		inBubble(t, func(t *testing.T) {
			s, lanes := newHalvedStand(t, 1, 1)
			s.writeKeys("orders", 0, lanes.key(100))
			f := s.fetcher()
			require.Empty(t, f.fetch(at{"orders", number, 0})[fmt.Sprint("orders-", number)].RecordBatches)
			lanes.change(func(t *lane.Table) {
				for t.Next() <= number {
					t.Lanes = append(t.Lanes, t.Lanes[0])
				}
			})
			resp := f.do(f.request())
			if resp.ErrorCode == kerr.FetchSessionIDNotFound.Code {
				resp = f.do(f.request(at{"orders", number, 0}))
			}
			require.Equal(t, []int64{0}, recordOffsets(t, resp.Topics[0].Partitions[0]))
		})
	}
}

func TestNumbersOfATopicThatGrowsOrIsRecreated(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newHalvedStand(t, 1, 1)
		s.writeKeys("orders", 0, lanes.key(100))
		admin, f := kadm.NewClient(s.direct()), s.fetcher()
		require.Empty(t, f.offsetsAt(1, 0))

		_, err := admin.UpdatePartitions(t.Context(), 2, "orders")
		require.NoError(t, err)
		s.writeKeys("orders", 1, "a")
		bubble.Advance(time.Second)
		require.Equal(t, []int64{0}, f.offsetsAt(1, 0), "a blank has become a partition")

		lanes.change(func(t *lane.Table) { t.Partitions = 2 })
		_, err = admin.UpdatePartitions(t.Context(), 101, "orders")
		require.NoError(t, err)
		s.writeKeys("orders", 2, "a")
		s.writeKeys("orders", 100, "a")
		s.writeKeys("orders", 0, lanes.key(101))
		bubble.Advance(time.Second)
		require.Equal(t, [][]int64{nil, nil, {1}}, [][]int64{f.offsetsAt(100, 0), s.fetcher().offsetsAt(2, 0), f.offsetsAt(101, 0)},
			"the new partitions are hidden, and a number with two meanings has no records")

		_, err = admin.DeleteTopic(t.Context(), "orders")
		require.NoError(t, err)
		_, err = admin.CreateTopic(t.Context(), 1, 1, nil, "orders")
		require.NoError(t, err)
		bubble.Advance(time.Second)
		bubble.Await(t, "the table of the old topic is void", func() bool {
			f.epoch = -1
			p := f.fetch(at{"orders", 100, 0})["orders-100"]
			require.Empty(t, p.RecordBatches)
			return p.ErrorCode == kerr.UnknownTopicOrPartition.Code
		})
	})
}

func TestAHoldStopsTheLanesOfItsClients(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newHalvedStand(t, 1, 1)
		s.writeMany("orders", 0, 4, lanes.key(100))
		hold := func(client string, offset int64) {
			lanes.change(func(t *lane.Table) {
				t.Holds = []lane.Hold{{Offset: offset, Until: time.Now().Add(time.Minute).UnixMilli(), Clients: []lane.Client{{ID: client}}}}
			})
		}
		f := s.fetcher().opened()
		hold("somebody else", 2)
		require.Equal(t, []int64{0, 1, 2, 3}, f.offsetsAt(100, 0))
		hold("load", 2)
		require.Equal(t, []int64{0, 1}, f.offsetsAt(100, 0))
		require.Empty(t, f.offsetsAt(100, 2))
		bubble.Advance(time.Minute)
		require.Equal(t, []int64{2, 3}, f.offsetsAt(100, 2))

		written := make(chan struct{})
		time.AfterFunc(time.Second, func() {
			defer close(written)
			hold("load", 4)
			s.writeKeys("orders", 0, lanes.key(100))
		})
		req := f.request(at{"orders", 100, 4})
		req.MaxWaitMillis = 10_000
		require.Empty(t, f.do(req).Topics[0].Partitions[0].RecordBatches, "the hold began while the fetch waited")
		<-written
	})
}

func TestALaneOfOneSlotIsServedAndHeldByItself(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newHalvedStand(t, 1, 1)
		s.writeMany("orders", 0, 3, lanes.key(100), lanes.key(101))
		slot := keyrange.Slot([]byte(lanes.key(100)), 0)
		one, above := keyrange.Range{Lo: slot, Hi: slot}, keyrange.Range{Lo: slot + 1, Hi: 1<<32 - 1}
		lanes.change(func(t *lane.Table) {
			t.Add([]lane.Numbered{{Number: 175, Range: one}, {Number: 176, Range: above}})
			t.Holds = []lane.Hold{{Ranges: []keyrange.Range{one}, Offset: 3, Until: time.Now().Add(time.Minute).UnixMilli(), Clients: []lane.Client{{ID: "load"}}}}
		})
		for number, want := range map[int32][]int64{100: {0, 2, 4}, 150: nil, 175: {0, 2}, 176: {1, 3, 5}} {
			require.Equal(t, want, s.fetcher().opened().offsetsAt(number, 0), "number %d", number)
		}
	})
}

func TestLanesAreWithheldAfterATruncation(t *testing.T) {
	for end, withheld := range map[int64]bool{2: true, 4: false} {
		inBubble(t, func(t *testing.T) {
			s, lanes := newHalvedStand(t, 2, 1)
			s.writeMany("orders", 0, 4, lanes.key(100))
			f := s.fetcher().opened()
			require.Len(t, f.offsetsAt(100, 0), 4)
			s.cluster.ControlKey(int16(kmsg.OffsetForLeaderEpoch), func(req kmsg.Request) (kmsg.Response, error, bool) {
				s.cluster.KeepControl()
				resp := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
				resp.Topics = []kmsg.OffsetForLeaderEpochResponseTopic{{Topic: "orders", Partitions: []kmsg.OffsetForLeaderEpochResponseTopicPartition{{EndOffset: end}}}}
				return resp, nil, true
			})
			elected := make(chan struct{})
			time.AfterFunc(time.Second, func() {
				defer close(elected)
				require.NoError(t, s.cluster.MoveTopicPartition("orders", 0, 1))
				s.writeKeys("orders", 0, lanes.key(100))
			})
			req := f.request(at{"orders", 100, 4})
			req.MaxWaitMillis = 10_000
			require.Equal(t, withheld, recordOffsets(t, f.do(req).Topics[0].Partitions[0]) == nil, "the election was while the fetch waited")
			<-elected
			require.Equal(t, withheld, s.fetcher().offsetsAt(100, 4) == nil, "another connection")
			s.writeKeys("orders", 0, lanes.key(101))
			require.Equal(t, []int64{5}, f.offsetsAt(101, 4), "this position skips no record of its lane")
			require.Equal(t, []int64{2, 3, 4}, f.offsetsAt(100, 2))
			require.Equal(t, []int64{4}, f.offsetsAt(100, 4))
		})
	}
}

func TestResponsesFollowTheReadersPace(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newHalvedStand(t, 1, 1)
		s.writeMany("orders", 0, 5000, lanes.key(100))
		f, offset := s.fetcher(), int64(0)
		next := func(work time.Duration) int {
			n := len(f.offsetsAt(100, offset))
			offset += int64(n)
			bubble.Advance(time.Duration(n) * work)
			return n
		}
		require.Equal(t, []int{1, 1, 16, 64, 256, 1000}, []int{next(0), next(0), next(0), next(0), next(0), next(100 * time.Millisecond)})
		require.Less(t, next(0), 16)
	})
}

func TestNoneOfManyLanesStarves(t *testing.T) {
	for _, withSession := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			s, lanes := newHalvedStand(t, 1, 1)
			lanes.cut(s, "orders", 0, 256)
			var keys []string
			var all []at
			waiting := map[string]bool{}
			for number := int32(100); number < 356; number++ {
				keys, all, waiting[fmt.Sprint("orders-", number)] = append(keys, lanes.key(number)), append(all, at{"orders", number, 0}), true
			}
			s.writeMany("orders", 0, 20, keys...)
			f := s.fetcher()
			for i := 0; i < 256 && len(waiting) > 0; i++ { // the reader is slow, and never moves on
				if !withSession {
					f.epoch = -1
				}
				for name, p := range f.fetch(all...) {
					if len(p.RecordBatches) > 0 {
						delete(waiting, name)
						bubble.Advance(time.Duration(len(recordOffsets(t, p))) * 200 * time.Millisecond)
					}
				}
			}
			require.Empty(t, slices.Sorted(maps.Keys(waiting)))
		})
	}
}

func newLanesACLStand(t *testing.T, daemonUser string, changes ...func(*gateway.Config)) (*stand, *fetchedLanes) {
	user := func(name string, op kmsg.ACLOperation) kfake.Opt {
		return kfake.User("PLAIN", name, "p", kfake.ACL{
			Resource: kmsg.ACLResourceTypeTopic, Name: "orders", Pattern: kmsg.ACLResourcePatternTypeLiteral, Operation: op, Allow: true,
		})
	}
	cluster := gateway.NewCluster(t, kfake.NumBrokers(2), kfake.EnableSASL(), kfake.EnableACLs(), kfake.SeedTopics(1, "orders"), kfake.Superuser("PLAIN", "u", "p"),
		user("reader", kmsg.ACLOperationRead), user("describer", kmsg.ACLOperationDescribe), kfake.User("PLAIN", "nobody", "p"))
	require.NoError(t, cluster.MoveTopicPartition("orders", 0, 1))
	lanes := new(fetchedLanes)
	configure := func(c *gateway.Config) {
		c.SASL, c.Lanes = true, lanes
		for _, change := range changes {
			change(c)
		}
	}
	s := newStandAt(t, cluster.ListenAddrs(), 2, localFunc(echo), configure,
		gateway.Security{Protocol: "SASL_PLAINTEXT", Mechanism: "PLAIN", Username: daemonUser, Password: "p"})
	s.cluster, s.access = cluster, []kgo.Opt{login}
	waitForVersions(t, s)
	lanes.cut(s, "orders", 0, 2)
	return s, lanes
}

func TestLanesNeedTheClientsOwnACLs(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newLanesACLStand(t, "u")
		s.writeKeys("orders", 0, lanes.key(100))
		require.Equal(t, []int64{0}, s.fetcher().as("reader").offsetsAt(100, 0))
		denied := kerr.TopicAuthorizationFailed.Code
		for _, number := range []int32{100, 110} {
			p := s.fetcher().as("describer").fetch(at{"orders", number, 0})[fmt.Sprint("orders-", number)]
			require.Equal(t, []any{denied, 0}, []any{p.ErrorCode, len(p.RecordBatches)})
			require.Zero(t, listLanes(s.fetcher().as("describer").rawClient, 4, -1, number)[0].ErrorCode)
			require.Equal(t, denied, listLanes(s.fetcher().as("nobody").rawClient, 4, -1, number)[0].ErrorCode)
			require.Equal(t, denied, epochEndsOfLanes(s.fetcher().as("nobody").rawClient, 0, number)[0].ErrorCode)
		}
	})
}

func TestAQuotaThrottlesLanes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newLanesACLStand(t, "u")
		s.write("orders", 0, []byte(lanes.key(100)), 6000)
		s.setQuota("user", new("reader"), 1000)
		f := s.fetcher().as("reader")
		require.NotEmpty(t, f.fetch(at{"orders", 100, 0})["orders-100"].RecordBatches)
		require.Positive(t, f.do(f.request()).ThrottleMillis)
	})
}

func TestLanesHaveAPreferredReadReplica(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		lanes := new(fetchedLanes)
		s := rackStand(t, lanes.install)
		lanes.cut(s, "orders", 0, 8)
		f := s.fetcher()
		f.rack = "b"
		var all []at
		for number := range int32(8) {
			all = append(all, at{"orders", 100 + number, 0})
		}
		for range 2 { // the redirects of each lane are counted apart
			for name, p := range f.fetch(all...) {
				require.EqualValues(t, 1, p.PreferredReadReplica, name)
			}
		}
	})
}
