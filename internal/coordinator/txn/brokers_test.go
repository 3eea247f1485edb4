package txn

import (
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/kafka/source"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func startBrokers(t *testing.T, n int, opts ...kfake.Opt) (*kfake.Cluster, *Brokers) {
	t.Helper()
	memory := new(bubble.Network)
	listen := func(network, addr string) (net.Listener, error) { return memory.Listen(t.Context(), network, addr) }
	cluster, err := kfake.NewCluster(append(opts, kfake.NumBrokers(n), kfake.ListenFn(listen))...)
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	dir, err := kafka.NewDirectory(kafka.DirectoryConfig{
		Seeds: cluster.ListenAddrs(), Ports: kafka.Ports{Host: "localhost", First: 1, Last: 9}, Security: kafka.Security{}.WithDial(memory.DialContext),
	}, zap.NewNop())
	require.NoError(t, err)
	t.Cleanup(dir.Close)
	_, err = dir.RefreshBrokers(t.Context())
	require.NoError(t, err)
	from := source.New(dir, source.Config{})
	t.Cleanup(from.Close)
	b := NewBrokers(dir, from)
	t.Cleanup(b.Close)
	return cluster, b
}

// observe shows each request of a key to see before the cluster answers it.
func observe(cluster *kfake.Cluster, key kmsg.Key, see func(kmsg.Request)) {
	cluster.ControlKey(int16(key), func(req kmsg.Request) (kmsg.Response, error, bool) {
		see(req)
		return nil, nil, false
	})
}

func TestT2MissingTopicIsCreatedByALookup(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cluster, b := startBrokers(t, 1)
		_, err := b.Partitions(t.Context())
		require.ErrorIs(t, err, ErrNoTopic)
		observe(cluster, kmsg.FindCoordinator, func(req kmsg.Request) {
			assert.EqualValues(t, ofGroup, req.(*kmsg.FindCoordinatorRequest).CoordinatorType)
			cluster.SleepControl(func() { assert.NoError(t, cluster.CreateTopic(OffsetsTopic, 3, nil)) })
		})
		require.NoError(t, ProbeMarkers(t.Context(), b))
	})
}

func TestR14LogEndIsAskedWithTheLeaderEpoch(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cluster, b := startBrokers(t, 2)
		require.NoError(t, cluster.CreateTopic(OffsetsTopic, 1, nil))
		require.NoError(t, ProbeMarkers(t.Context(), b))
		var epoch atomic.Int32
		observe(cluster, kmsg.ListOffsets, func(req kmsg.Request) {
			epoch.Store(req.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].CurrentLeaderEpoch)
		})
		require.NoError(t, cluster.MoveTopicPartition(OffsetsTopic, 0, 1-cluster.LeaderFor(OffsetsTopic, 0)))
		require.NoError(t, ProbeMarkers(t.Context(), b))
		require.Equal(t, int32(1), epoch.Load())
	})
}

func TestQuestionsGatherWhileOneIsUnderWay(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const producers = 16
		cluster, b := startBrokers(t, 1)
		var sizes [producers + 1]atomic.Int32
		observe(cluster, kmsg.DescribeTransactions, func(req kmsg.Request) {
			sizes[len(req.(*kmsg.DescribeTransactionsRequest).TransactionalIDs)].Add(1)
		})
		b.queues[0] = nil // as if a request were under way
		var asked sync.WaitGroup
		for i := range producers {
			asked.Go(func() {
				_, err := b.Describe(t.Context(), strconv.Itoa(i), AnyBroker)
				assert.ErrorIs(t, err, kerr.TransactionalIDNotFound)
			})
		}
		synctest.Wait() // all producers have joined the next batch
		b.serve(0)
		asked.Wait()
		require.Equal(t, int32(1), sizes[producers].Load())
	})
}

func TestCoordinatorThatHasMovedIsLookedUpAgain(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cluster, b := startBrokers(t, 2)
		b.coordinators["a"] = 1 - cluster.CoordinatorFor("a")
		_, err := b.Describe(t.Context(), "a", AnyBroker)
		require.ErrorIs(t, err, kerr.NotCoordinator)
		_, err = b.Describe(t.Context(), "a", AnyBroker)
		require.ErrorIs(t, err, kerr.TransactionalIDNotFound)
	})
}

func TestR15LatestStatusOfAllBrokersCounts(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const deposed, current, other = 0, 1, 2
		cluster, b := startBrokers(t, 3)
		var healed atomic.Bool
		cluster.ControlKey(int16(kmsg.DescribeTransactions), func(kmsg.Request) (kmsg.Response, error, bool) {
			cluster.KeepControl()
			s := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: "a", State: StateOngoing, StartTimestamp: 10}
			switch node := cluster.CurrentNode(); {
			case node == current:
				s.State = StateCompleteCommit
			case node == other || healed.Load():
				s.ErrorCode = kerr.NotCoordinator.Code
			}
			return &kmsg.DescribeTransactionsResponse{TransactionStates: []kmsg.DescribeTransactionsResponseTransactionState{s}}, nil, true
		})
		shows := func(broker int32, state string, sole bool) {
			t.Helper()
			b.remember("a", deposed, nil)
			status, err := b.Describe(t.Context(), "a", broker)
			require.NoError(t, err)
			require.Equal(t, state, status.State)
			require.Equal(t, sole, status.Sole)
			require.Equal(t, state == StateCompleteCommit, status.Complete)
			require.Equal(t, state == StateCompleteCommit, status.Broker == current)
		}
		shows(AnyBroker, StateOngoing, false)
		shows(deposed, StateOngoing, false)
		shows(current, StateCompleteCommit, false)
		shows(AllBrokers, StateCompleteCommit, false)
		require.Equal(t, int32(current), b.coordinators["a"])
		healed.Store(true)
		shows(AllBrokers, StateCompleteCommit, true)
	})
}

func TestSurveyDoesNotWaitForASilentBroker(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cluster, b := startBrokers(t, 2)
		b.queues[1-cluster.CoordinatorFor("a")] = nil // as if a request hung there
		status, err := b.Describe(t.Context(), "a", AllBrokers)
		require.ErrorIs(t, err, kerr.TransactionalIDNotFound)
		require.False(t, status.Complete)
	})
}

// slowDescribes makes each DescribeTransactions take a while, and returns the most that were in flight at once.
func slowDescribes(cluster *kfake.Cluster, each time.Duration) (most *atomic.Int32) {
	most = new(atomic.Int32)
	var inFlight atomic.Int32
	observe(cluster, kmsg.DescribeTransactions, func(kmsg.Request) {
		most.Store(max(most.Load(), inFlight.Add(1)))
		cluster.SleepControl(func() { time.Sleep(each) })
		inFlight.Add(-1)
	})
	return most
}

func TestDescribeDoesNotQueueAtASlowBroker(t *testing.T) {
	const roundTrip = 1200 * time.Millisecond
	bubble.Run(t, func(t *testing.T) {
		cluster, b := startBrokers(t, 1, kfake.SleepOutOfOrder())
		most := slowDescribes(cluster, roundTrip)
		var asked sync.WaitGroup
		for i := range 100 {
			asked.Go(func() {
				began := time.Now()
				_, err := b.Describe(t.Context(), strconv.Itoa(i), AllBrokers)
				assert.Less(t, time.Since(began), roundTrip*3/2)
				assert.ErrorIs(t, err, kerr.TransactionalIDNotFound)
			})
			time.Sleep(30 * time.Millisecond)
		}
		asked.Wait()
		require.LessOrEqual(t, most.Load(), int32(8), "connections are bounded")
	})
}

func TestDescribeDoesNotWaitBehindOtherRequestsOfTheDaemon(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cluster, b := startBrokers(t, 1)
		observe(cluster, kmsg.ListGroups, func(kmsg.Request) { cluster.SleepControl(func() { time.Sleep(time.Second) }) })
		var listed sync.WaitGroup
		defer listed.Wait()
		listed.Go(func() {
			_, err := b.dir.Client().Broker(0).Request(t.Context(), kmsg.NewPtrListGroupsRequest())
			assert.NoError(t, err)
		})
		synctest.Wait()
		began := time.Now()
		_, err := b.Describe(t.Context(), "a", AllBrokers)
		require.ErrorIs(t, err, kerr.TransactionalIDNotFound)
		require.Zero(t, time.Since(began))
	})
}
