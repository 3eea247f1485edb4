package homes

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/handover"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/kafka/source"
	"github.com/coordinatord/coordinatord/test/bubble"
)

const roundTrip = 1200 * time.Millisecond

// oneTopic is the loop's Kafka.
type oneTopic struct{ coordinator.Topic }

func (o oneTopic) ByName(name string) (coordinator.Topic, bool) { return o.Topic, name == o.Name }

func (o oneTopic) ByID(id image.TopicID) (coordinator.Topic, bool)        { return o.Topic, id == o.ID }
func (oneTopic) Fresh(string, time.Duration) bool                         { return true }
func (oneTopic) Refresh(context.Context, []string, []image.TopicID) error { return nil }
func (oneTopic) Gone(context.Context, image.TopicID) (bool, error)        { return false, nil }
func (oneTopic) Patience(base time.Duration) time.Duration                { return base }
func (oneTopic) KnownEnd(string, image.TopicID, int32) int64              { return image.EndUnknown }
func (oneTopic) List(context.Context, []event.Ask) []event.ListedOffset   { return nil }

// instantLog commits each proposal at once, unless it is held.
type instantLog struct {
	loop *coordinator.Loop

	mu      sync.Mutex
	index   uint64
	held    bool
	waiting []coordinator.Batch
}

func (*instantLog) Confirm(done func(error)) { done(nil) }

func (l *instantLog) Propose(ref uint64, cmd []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.index++
	l.waiting = append(l.waiting, coordinator.Batch{Index: l.index, Commands: [][]byte{slices.Clone(cmd)}, Refs: []uint64{ref}})
	l.commit()
	return nil
}

func (l *instantLog) hold(held bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = held
	l.commit()
}

func (l *instantLog) commit() {
	for ; !l.held && len(l.waiting) > 0; l.waiting = l.waiting[1:] {
		l.loop.Apply(l.waiting[0])
	}
}

// busyLeader is a leader whose mirror and shared client always have work.
type busyLeader struct {
	*Driver
	t       *testing.T
	cluster *kfake.Cluster
	log     instantLog
	brake   bubble.Brake
	topic   oneTopic
}

func newBusyLeader(t *testing.T) *busyLeader {
	t.Helper()
	l, ctx, network, log := &busyLeader{t: t}, t.Context(), new(bubble.Network), zap.NewNop()
	var err error
	l.cluster, err = kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(2, "t"), kfake.ListenFn(func(kind, addr string) (net.Listener, error) {
		listener, err := network.Listen(ctx, kind, addr)
		return l.brake.Listener(listener), err
	}))
	require.NoError(t, err)
	t.Cleanup(l.cluster.Close)
	directory, err := kafka.NewDirectory(kafka.DirectoryConfig{
		Seeds: l.cluster.ListenAddrs(), Ports: kafka.Ports{Host: "127.0.0.1", First: 1, Last: 3}, Security: kafka.Security{}.WithDial(network.DialContext),
	}, log)
	require.NoError(t, err)
	directory.Start(ctx)
	t.Cleanup(directory.Close)
	require.NoError(t, directory.RefreshTopics(ctx, []string{"t"}, nil))
	l.topic.Name = "t"
	l.topic.ID, l.topic.Partitions, _ = directory.LookupName("t")

	loop := coordinator.New(coordinator.Config{
		Group: group.DefaultConfig(), Topics: l.topic, Offsets: l.topic, Logger: log, Metrics: coordinator.NewMetrics(prometheus.NewRegistry()),
	})
	l.log.loop = loop
	loop.Attach(&l.log)
	t.Cleanup(loop.Close)
	loop.Lead(1)
	brokers := source.New(directory, source.Config{Log: log})
	t.Cleanup(brokers.Close)
	logs := watch.New(brokers)
	t.Cleanup(logs.Close)
	yes := func() bool { return true }
	l.Driver, err = New(Config{
		Directory: directory, Logger: log, Metrics: prometheus.NewRegistry(), Mirrors: yes,
		Starts: func(ctx context.Context, q StartQuery) ([]Start, error) {
			return nil, directory.RefreshTopics(ctx, q.Spec.Topics, nil)
		},
	})
	require.NoError(t, err)
	t.Cleanup(l.Close)
	l.Attach(loop, migrate.New(migrate.Config{
		Directory: directory, Watch: logs, Clock: coordinator.SystemClock{}, Adopts: yes, Mirrors: yes, FollowsAll: yes, Guard: l.Guard, Owns: l.Owns,
		AtKafka: func(string) bool { return false }, Retention: func() time.Duration { return time.Hour },
		Interval: time.Second, Metrics: prometheus.NewRegistry(), Logger: log,
	}).Mirror(loop))
	go l.mirror.Run(ctx)
	for i := range 9 {
		r := &runner{Driver: l.Driver, group: fmt.Sprint("busy", i)}
		require.NoError(t, l.pool.Join(ctx, r.group, kind{}.guardSpec(home.Spec{Consumer: true, Topics: []string{"t"}}), nil))
		go func() {
			for at := int64(1); await.Sleep(ctx, time.Second); at++ { // errors only end the load
				_ = r.commit(ctx, l.offset(at).ByTopic())
				_, _ = directory.Client().Broker(i%3).Request(ctx, new(kmsg.ListGroupsRequest))
			}
		}()
	}
	return l
}

func (l *busyLeader) offset(at int64) migrate.Offsets {
	return migrate.Offsets{{Topic: "t"}: {At: at, LeaderEpoch: -1, TopicID: l.topic.ID}}
}

// roundTrips performs steps for all groups at once, and returns the round trips of the slowest, with its waits.
func (l *busyLeader) roundTrips(runners []*runner, record home.Record, steps ...handover.Op) int {
	began := time.Now()
	var running sync.WaitGroup
	for _, r := range runners {
		running.Go(func() {
			var each []float64
			for _, op := range steps {
				at := time.Now()
				result := r.perform(l.t.Context(), record, &handover.Action{Op: op, Timeout: time.Minute, Spec: record.Spec})
				assert.Empty(l.t, result.Error, "step %d", len(each))
				each = append(each, float64(time.Since(at))/float64(roundTrip))
			}
			l.t.Logf("round trips by step: %.0f", each)
		})
	}
	running.Wait()
	n := int(time.Since(began) / roundTrip)
	l.t.Logf("%v: %d round trips", record.Phase, n)
	return n
}

func TestHandOversAtSlowBrokersDoNotQueueBehindOtherGroups(t *testing.T) {
	for _, groups := range []int{1, 10} {
		for _, consumer := range []bool{false, true} {
			t.Run(fmt.Sprintf("groups=%d,consumer=%t", groups, consumer), func(t *testing.T) {
				bubble.Run(t, func(t *testing.T) { handOver(t, groups, consumer) })
			})
		}
	}
}

func handOver(t *testing.T, groups int, consumer bool) {
	t.Helper()
	l, ctx := newBusyLeader(t), t.Context()
	var runners []*runner
	for i := range groups {
		r := &runner{Driver: l.Driver, group: fmt.Sprint("g", i)}
		require.NoError(t, r.client().Commit(ctx, r.group, l.offset(7)))
		runners = append(runners, r)
	}
	l.brake.Set(roundTrip)
	bubble.Advance(10 * roundTrip)

	record := home.Record{Phase: home.TakingOver, Spec: home.Spec{Consumer: consumer, Topics: []string{"t"}, ClientIDs: []string{"app"}}}
	assert.LessOrEqual(t, l.roundTrips(runners, record, handover.Describe, handover.Join, handover.Copy, handover.Pin, handover.Write), 32)
	for _, r := range runners {
		copied, err := r.ownOffsets(ctx)
		require.NoError(t, err)
		require.Equal(t, migrate.Offsets{{Topic: "t"}: {At: 7}}, copied)
	}

	const last = 20
	for at := int64(8); at <= last; at++ { // so that the mirror's present batch has an older offset
		bubble.Advance(roundTrip)
		for _, r := range runners {
			require.NoError(t, r.commit(ctx, l.offset(at).ByTopic()))
		}
	}
	for _, r := range runners {
		require.NoError(t, r.storePositions(ctx, image.Positions{Awaited: 1, List: []image.Position{{Topic: "t", ID: l.topic.ID, Partition: 1, Resume: 3, Start: 3}}}))
	}
	record.Phase = home.Returning
	assert.LessOrEqual(t, l.roundTrips(runners, record, handover.Write, handover.PinAtKafka), 14)

	l.brake.Set(0)
	for _, r := range runners {
		commits, pins, err := r.client().Positions(ctx, r.group, record.Spec.Topics)
		require.NoError(t, err)
		require.Equal(t, l.offset(last), commits)
		require.EqualValues(t, 3, pins[migrate.Partition{Topic: "t", Number: 1}].At)
	}
}

func TestACopyAtSlowBrokersAwaitsATransactionAndFollowsTheCoordinator(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		l, ctx, spec := newBusyLeader(t), t.Context(), home.Spec{Topics: []string{"t"}, ClientIDs: []string{"app"}}
		r := &runner{Driver: l.Driver, group: "g"}
		require.NoError(t, r.client().Commit(ctx, r.group, l.offset(7)))
		l.brake.Set(roundTrip)
		bubble.Advance(10 * roundTrip)

		// Kafka reports a partition's first offset, while it is in a transaction, only to a request that names the partition.
		l.cluster.ControlKey(int16(kmsg.OffsetFetch), func(msg kmsg.Request) (kmsg.Response, error, bool) {
			req, resp := msg.(*kmsg.OffsetFetchRequest), msg.ResponseKind().(*kmsg.OffsetFetchResponse)
			resp.Groups = []kmsg.OffsetFetchResponseGroup{{Group: r.group, Topics: []kmsg.OffsetFetchResponseGroupTopic{{
				Topic: "t", Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{{Partition: 1, Offset: -1, ErrorCode: kerr.UnstableOffsetCommit.Code}},
			}}}}
			topics := req.Groups[0].Topics
			return resp, nil, req.RequireStable && len(topics) == 1 && slices.Contains(topics[0].Partitions, 1)
		})
		require.ErrorIs(t, r.copyOffsets(ctx, spec), kerr.UnstableOffsetCommit)

		for old := l.cluster.CoordinatorFor(r.group); l.cluster.CoordinatorFor(r.group) == old; {
			l.cluster.RehashCoordinators()
		}
		require.NoError(t, r.copyOffsets(ctx, spec))
		copied, err := r.ownOffsets(ctx)
		require.NoError(t, err)
		require.Equal(t, migrate.Offsets{{Topic: "t"}: {At: 7}}, copied)
	})
}
