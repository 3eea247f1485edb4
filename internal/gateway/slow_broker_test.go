package gateway_test

import (
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// follow fetches without a session until a time, and returns the mean age of the records that were written from a time on, and their
// number. Records have the time of their writing.
func (f *fetcher) follow(from, until time.Time, wait time.Duration, isolation int8, partitions ...at) (late time.Duration, n int) {
	for time.Now().Before(until) {
		f.epoch = -1
		req := f.request(partitions...)
		req.MaxWaitMillis, req.IsolationLevel = int32(wait.Milliseconds()), isolation
		require.NoError(f.t, f.nc.SetDeadline(time.Now().Add(30*time.Second)))
		for _, topic := range f.do(req).Topics {
			for _, p := range topic.Partitions {
				a := &partitions[0]
				if a.partition != p.Partition {
					a = &partitions[1]
				}
				got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: a.offset}, &p, kgo.DefaultDecompressor(), nil)
				a.offset = next
				for _, r := range got.Records {
					if !r.Timestamp.Before(from) {
						late, n = late+time.Since(r.Timestamp), n+1
					}
				}
			}
		}
		time.Sleep(time.Millisecond)
	}
	return late / time.Duration(max(n, 1)), n
}

func TestASlowBrokerSlowsViewsAndLanesLikePartitions(t *testing.T) {
	for _, delay := range []time.Duration{1200 * time.Millisecond, 3 * time.Second} {
		for isolation, pause := range []time.Duration{110 * time.Millisecond, 470 * time.Millisecond} {
			t.Run(fmt.Sprint(delay, "/", isolation), func(t *testing.T) {
				inBubble(t, func(t *testing.T) { compareOnSlowBroker(t, delay, pause, int8(isolation)) })
			})
		}
	}
}

// compareOnSlowBroker has each consumer read a busy partition and a silent one. The broker becomes slow under a running daemon.
func compareOnSlowBroker(t *testing.T, delay, pause time.Duration, isolation int8) {
	brake, lanes := new(bubble.Brake), new(fetchedLanes)
	scaled := new(scaledApps)
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "orders", "plain"),
		kfake.ListenFn(func(_, addr string) (net.Listener, error) { return brake.Listener(gateway.Listen(t, addr)), nil }))
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	s := newStandAt(t, cluster.ListenAddrs(), 1, localFunc(echo), func(c *gateway.Config) {
		lanes.install(c)
		c.Scaling = scaled
		c.Rights.Cache = 30 * time.Second // the daemon's default
	})
	s.cluster = cluster
	lanes.cut(s, "orders", 0, 2)
	v, key := s.show("orders.x2", "orders", 2, 2), []byte(lanes.key(100))
	producer := gateway.NewClient(t, kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	produce := func() {
		require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: key}, &kgo.Record{Topic: "plain", Key: key}).FirstErr())
	}
	produce()
	scaled.set(s.app("app", 2, "orders"))
	brake.Set(delay)
	defer brake.Set(0)

	from, until := time.Now().Add(10*delay), time.Now().Add(30*delay)
	consumers := [][]at{
		{{"plain", 0, 0}, {"plain", 1, 0}},
		{{"orders", 100, 0}, {"orders", 101, 0}},
		{{v.Name, v.Virtual(0, v.RuleOf(0).Bucket(key, 0)), 0}, {v.Name, v.Virtual(1, 0), 0}},
		{{"orders", 100, 0}, {"plain", 1, 0}},
		{{"plain", 0, 0}, {"orders", 101, 0}},
		{{"orders", v.PartitionFor(0, key, 0), 0}, {"orders", 1, 0}},
	}
	late, records := make([]time.Duration, len(consumers)), make([]int, len(consumers))
	var running sync.WaitGroup
	for i, partitions := range consumers {
		f := s.fetcher()
		if i == len(consumers)-1 {
			f = s.task("app", 2)
		}
		running.Go(func() { late[i], records[i] = f.follow(from, until, 500*time.Millisecond, isolation, partitions...) })
	}
	for time.Now().Before(until) {
		time.Sleep(pause)
		produce()
	}
	running.Wait()
	t.Logf("partitions, lanes, view, a lane beside a partition and the reverse, scaled input: %v records, %v late", records, late)
	require.NotZero(t, records[0])
	for i := 1; i < len(consumers); i++ {
		assert.GreaterOrEqual(t, records[i], records[0]*8/10)
		assert.LessOrEqual(t, late[i], late[0]+2*delay, "a record waits for the request for the end that is in flight, and for the next")
		if delay < 2*time.Second {
			assert.LessOrEqual(t, late[i], 3*late[0])
		}
	}
}

func TestTenIdleReadersCostKafkaAsMuchAsOne(t *testing.T) {
	count := func(readers int, wait time.Duration) int64 {
		var requests atomic.Int64
		inBubble(t, func(t *testing.T) {
			s, _ := newHalvedStand(t, 1, 1)
			from, until := time.Now().Add(3*wait+2*time.Second), time.Now().Add(23*wait+2*time.Second)
			s.cluster.ControlKey(int16(kmsg.ListOffsets), func(kmsg.Request) (kmsg.Response, error, bool) {
				if now := time.Now(); now.After(from) && now.Before(until) {
					requests.Add(1)
				}
				return nil, nil, false
			})
			var running sync.WaitGroup
			for range readers {
				f := s.fetcher()
				running.Go(func() { f.follow(from, until, wait, 0, at{"orders", 100, 0}) })
				time.Sleep(wait / 11)
			}
			running.Wait()
		})
		return requests.Load()
	}
	for _, wait := range []time.Duration{500 * time.Millisecond, 5 * time.Second} {
		one, ten := count(1, wait), count(10, wait)
		t.Logf("fetch.max.wait.ms %v: %d ListOffsets requests for one reader, %d for ten", wait, one, ten)
		assert.LessOrEqual(t, ten, one+one/10)
	}
}

// Before KIP-1018, max_wait_ms is also the timeout of a read from the remote store.
func TestAPartitionBesideALaneIsReadFromTieredStorage(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const remoteMillis = 100
		s, lanes := newHalvedStand(t, 1, 1)
		s.writeKeys("other", 0, "a")
		s.writeKeys("orders", 0, lanes.key(100))
		s.cluster.ControlKey(int16(kmsg.Fetch), func(msg kmsg.Request) (kmsg.Response, error, bool) {
			s.cluster.KeepControl()
			req := msg.(*kmsg.FetchRequest)
			return req.ResponseKind(), nil, len(req.Topics) > 0 && req.Topics[0].Topic == "other" && req.MaxWaitMillis < remoteMillis
		})
		for _, number := range []int32{100, 101} {
			require.NotEmpty(t, s.fetcher().fetch(at{"orders", number, 0}, at{"other", 0, 0})["other-0"].RecordBatches)
		}
	})
}
