package gateway_test

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
)

const (
	streamsProcess  = "-0b6cf1f2-5d3c-4c11-9f0e-7a1d2c3b4e5f"
	streamsConsumer = streamsProcess + "-StreamThread-1-consumer"
	streamsAdmin    = streamsProcess + "-admin"
	repartition     = "app-words-repartition"
	changelog       = "app-counts-changelog"
)

// scaledApps implements gateway.Scaling.
type scaledApps struct {
	known atomic.Value
	stale atomic.Bool
}

func (a *scaledApps) Knowledge() fence.Knowledge {
	known, _ := a.known.Load().(fence.Knowledge)
	return known
}

func (a *scaledApps) Current(context.Context, *scale.App) bool { return !a.stale.Load() }
func (*scaledApps) Processed(*scale.App, *scale.Input) []int64 { return []int64{3, 5} }

func (a *scaledApps) set(app *scale.App) {
	a.known.Store(fence.Knowledge{Apps: a.Knowledge().Apps.With(app.Clone())})
}

func newScaledStand(t *testing.T) (*stand, *scaledApps) {
	apps := new(scaledApps)
	install := func(c *gateway.Config) { c.Scaling = apps }
	return newStand(t, 1, localFunc(echo), install, kfake.SeedTopics(2, "orders", repartition), kfake.SeedTopics(8, changelog)), apps
}

// app returns a record whose inputs, which are sorted, have two partitions.
func (s *stand) app(name string, factor int32, inputs ...string) *scale.App {
	a := &scale.App{Name: name, Phase: scale.Open, Factor: factor, Target: factor}
	for _, topic := range inputs {
		a.Inputs = append(a.Inputs, scale.Input{Topic: topic, ID: s.topicID(topic), Partitions: 2})
	}
	return a
}

func (s *stand) clientNamed(id string) *fetcher {
	f := s.fetcher()
	f.clientID = id
	return f
}

// task returns a consumer of an application that has the metadata of a factor.
func (s *stand) task(app string, factor int32) *fetcher {
	f := s.clientNamed(app + streamsConsumer)
	f.leaderEpoch = scale.Mark(s.cluster.PartitionInfo("orders", 0).Epoch, factor)
	return f
}

func (f *fetcher) partitionsOf(topic string) []kmsg.MetadataResponseTopicPartition {
	req := newMetadata(topic)
	req.Version = 12
	return f.ask(1, req).(*kmsg.MetadataResponse).Topics[0].Partitions
}

func (f *fetcher) requireCount(topic string, want int) {
	f.t.Helper()
	require.Len(f.t, f.partitionsOf(topic), want, f.clientID)
	req := &kmsg.DescribeTopicPartitionsRequest{Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: topic}}, ResponsePartitionLimit: 100}
	require.Len(f.t, f.ask(1, req).(*kmsg.DescribeTopicPartitionsResponse).Topics[0].Partitions, want, f.clientID)
}

func (f *fetcher) refusal(topic string, partition int32) error {
	return kerr.ErrorForCode(f.do(f.request(at{topic, partition, 0})).Topics[0].Partitions[0].ErrorCode)
}

func (f *fetcher) validate(partition, position int32) kmsg.OffsetForLeaderEpochResponseTopicPartition {
	req := &kmsg.OffsetForLeaderEpochRequest{Version: 4, ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
		Topic: "orders", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{Partition: partition, CurrentLeaderEpoch: f.leaderEpoch, LeaderEpoch: position}},
	}}}
	return f.ask(1, req).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]
}

func TestOnlyTheScopeIsShownAScaledInput(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, apps := newScaledStand(t)
		app := s.app("app", 4, "orders")
		app.ClientIDs = []string{"own"}
		apps.set(app)
		for id, want := range map[string]int{
			"app" + streamsConsumer: 8, "app" + streamsAdmin: 8, "own-7-StateUpdater-12-restore-consumer": 8, "own-StreamThread-1-restore-consumer": 8,
			"own-StreamThread-1-producer": 2, "own-global-consumer": 2, "own-StreamThread--consumer": 2, "app-2" + streamsConsumer: 2, "app-admin": 2,
		} {
			s.clientNamed(id).requireCount("orders", want)
		}
	})
}

func TestApplicationsAndLanesShareAnInput(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		apps, lanes := new(scaledApps), new(fetchedLanes)
		s := newStand(t, 2, localFunc(echo), func(c *gateway.Config) { c.Scaling, c.Lanes = apps, lanes }, kfake.SeedTopics(2, "orders"))
		for p := range int32(2) {
			require.NoError(t, s.cluster.MoveTopicPartition("orders", p, p))
		}
		lanes.cut(s, "orders", 0, 2)
		keys := []string{lanes.key(100), lanes.key(101)}
		s.writeMany("orders", 0, 20, keys...)
		s.writeMany("orders", 1, 20, "a", "b", "c")
		apps.set(s.app("few", 2, "orders"))
		apps.set(s.app("many", 64, "orders")) // its numbers include those of the lanes
		for app, factor := range map[string]int32{"few": 2, "many": 64, "plain": 1} {
			records := s.consume(100, kgo.ConsumeTopics("orders"), kgo.ClientID(app+streamsConsumer))
			inOrder(t, &view.View{Partitions: 2, Factor: factor}, records, 100)
			for _, r := range records {
				require.Equal(t, scale.Mark(s.cluster.PartitionInfo("orders", r.Partition%2).Epoch, factor), r.LeaderEpoch)
			}
		}
		require.NotEmpty(t, recordOffsets(t, s.fetcher().fetch(at{"orders", 100, 0})["orders-100"]))
		s.show("orders.x2", "orders", 2, 2)
		for _, r := range s.consume(100, kgo.ConsumeTopics("orders.x2")) {
			require.Less(t, r.LeaderEpoch, int32(scale.MaxEpoch), "the cached batches have no mark")
		}
	})
}

func TestAFetchOfAnotherFactorIsFenced(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, apps := newScaledStand(t)
		apps.set(s.app("app", 4, "orders"))
		for _, factor := range []int32{1, 2, 8} {
			require.ErrorIs(t, s.task("app", factor).refusal("orders", 0), kerr.FencedLeaderEpoch)
		}
		require.NoError(t, s.task("app", 4).refusal("orders", 7))
		require.ErrorIs(t, s.task("app", 4).refusal("orders", 8), kerr.UnknownTopicOrPartition)
		require.ErrorIs(t, s.task("app", 1).refusal(changelog, 0), kerr.NotLeaderForPartition, "a newer record may have this input")
	})
}

func TestAPauseEndsSessionsAndFetchesInFlight(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, apps := newScaledStand(t)
		inSession, waiting := s.task("app", 1), s.task("app", 1)
		other := s.task("other", 1)
		inSession.fetch(at{"orders", 0, 0})
		other.fetch(at{"orders", 0, 0})
		poll := waiting.request(at{"orders", 0, 0})
		poll.MaxWaitMillis = 20_000
		waiting.send(1, poll)
		synctest.Wait()

		app := s.app("app", 1, "orders")
		app.Phase = scale.Draining
		apps.set(app)
		require.Equal(t, kerr.FetchSessionIDNotFound.Code, inSession.do(inSession.request()).ErrorCode)
		require.ErrorIs(t, inSession.refusal("orders", 0), kerr.NotLeaderForPartition)
		s.srv.ResetHeld("app")
		s.writeKeys("orders", 0, "a")
		waiting.closed()
		require.NotEmpty(t, other.fetch()["orders-0"].RecordBatches)
		require.NoError(t, s.clientNamed("app"+streamsProcess+"-StateUpdater-1-restore-consumer").refusal(changelog, 7))

		f := s.task("app", 1)
		f.requireCount("orders", 2)
		apps.stale.Store(true)
		f.send(1, newMetadata("orders"))
		f.closed()

		app.Phase = scale.Open
		apps.set(app)
		require.NoError(t, s.task("app", 1).refusal("orders", 0), "the attempt is abandoned")
	})
}

func TestMarkedPositionsSurviveALeaderChange(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, apps := newScaledStand(t)
		apps.set(s.app("app", 4, "orders"))
		s.writeKeys("orders", 0, "a", "b")
		before := s.task("app", 4)
		s.cluster.ShufflePartitionLeaders()
		s.writeKeys("orders", 0, "c")
		f := s.task("app", 4)
		require.Equal(t, before.leaderEpoch+1, f.partitionsOf("orders")[6].LeaderEpoch)
		require.ErrorIs(t, before.refusal("orders", 6), kerr.FencedLeaderEpoch)
		require.NoError(t, f.refusal("orders", 6))

		end := f.validate(6, before.leaderEpoch)
		require.Equal(t, kmsg.OffsetForLeaderEpochResponseTopicPartition{Partition: 6, LeaderEpoch: before.leaderEpoch, EndOffset: 2}, end)
		require.Equal(t, int64(math.MaxInt64), f.validate(6, scale.Mark(-1, 4)).EndOffset, "an offset without an epoch is not truncated")

		listed := f.ask(1, &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: "orders", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: 6, CurrentLeaderEpoch: f.leaderEpoch, Timestamp: -1}},
		}}}).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		require.Equal(t, int64(3), listed.Offset)
		require.Equal(t, f.leaderEpoch, listed.LeaderEpoch)
	})
}

func TestAPositionOfAnUnknownScalingIsNotConfirmed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, apps := newScaledStand(t)
		require.Zero(t, s.task("app", 1).validate(0, 0).ErrorCode)
		require.Equal(t, kerr.FencedLeaderEpoch.Code, s.task("app", 1).validate(0, scale.Mark(-1, 2)).ErrorCode)
		apps.set(s.app("app", 2, "orders"))
		require.Equal(t, kerr.FencedLeaderEpoch.Code, s.task("app", 2).validate(0, scale.Mark(0, 4)).ErrorCode)
	})
}

func TestAChangelogGrowsUnseenByTheAdminClient(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, apps := newScaledStand(t)
		app := s.app("app", 1, "orders")
		app.Target = 4
		app.Changelogs = []scale.Changelog{{Topic: changelog, ID: s.topicID(changelog), Partitions: 2}}
		for _, app.Factor = range []int32{1, 2, 4} {
			for _, app.Phase = range []scale.Phase{scale.Copying, scale.Draining, scale.Open} {
				apps.set(app)
				s.clientNamed("app"+streamsAdmin).requireCount(changelog, int(2*app.Factor))
				s.clientNamed("app"+streamsProcess+"-StateUpdater-1-restore-consumer").requireCount(changelog, 8)
			}
		}
	})
}

func TestAGrownOrRecreatedInputStops(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, apps := newScaledStand(t)
		apps.set(s.app("app", 2, repartition, "orders"))
		admin := kadm.NewClient(s.direct())
		_, err := admin.UpdatePartitions(t.Context(), 6, "orders")
		require.NoError(t, err)
		_, err = admin.DeleteTopic(t.Context(), repartition)
		require.NoError(t, err)
		_, err = admin.CreateTopic(t.Context(), 2, 1, nil, repartition)
		require.NoError(t, err)
		for _, topic := range []string{"orders", repartition} {
			s.task("app", 2).requireCount(topic, 4)
			for _, p := range s.task("app", 2).partitionsOf(topic) {
				require.Equal(t, int32(-1), p.Leader)
				require.ErrorIs(t, s.task("app", 2).refusal(topic, p.Partition), kerr.NotLeaderForPartition)
			}
		}
	})
}

func TestAPurgeStopsAtTheSlowestTask(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, apps := newScaledStand(t)
		purge := func(clientID, topic string, offset int64, numbers ...int32) (starts []int64) {
			req := &kmsg.DeleteRecordsRequest{Version: 2, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: topic}}}
			for _, n := range numbers {
				req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.DeleteRecordsRequestTopicPartition{Partition: n, Offset: offset})
			}
			for i, p := range s.clientNamed(clientID).ask(1, req).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions {
				require.Equal(t, numbers[i], p.Partition)
				if p.ErrorCode == kerr.UnknownTopicOrPartition.Code {
					p.LowWatermark = -1
				}
				starts = append(starts, p.LowWatermark)
			}
			return starts
		}
		s.writeMany(repartition, 0, 10, "a")
		s.writeMany(repartition, 1, 10, "a")
		s.writeMany("orders", 0, 10, "a")
		app := s.app("app", 1, repartition, "orders")
		app.Phase = scale.Draining
		apps.set(app)
		require.Equal(t, []int64{0}, purge("app"+streamsAdmin, repartition, 9, 0), "the daemon may have missed the switch")

		apps.set(s.app("app", 2, repartition, "orders"))
		require.Equal(t, []int64{2}, purge("app"+streamsAdmin, repartition, 2, 3))
		require.Equal(t, []int64{3, 3, -1}, purge("app"+streamsAdmin, repartition, 9, 0, 2, 4))
		require.Equal(t, []int64{3, 5, -1}, purge("tool", repartition, -1, 0, 1, 2))
		require.Equal(t, int64(5), s.cluster.PartitionInfo(repartition, 1).LogStartOffset)
		require.Equal(t, []int64{9}, purge("tool", "orders", 9, 0), "a source topic is its owner's")
	})
}

func TestALaterRepartitionTopicIsServedAndPurgedAsItIs(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, apps := newScaledStand(t)
		purge := func(offset int64) int64 {
			s.clientNamed("app"+streamsAdmin).ask(1, &kmsg.DeleteRecordsRequest{Version: 2, Topics: []kmsg.DeleteRecordsRequestTopic{
				{Topic: repartition, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}},
			}})
			return s.cluster.PartitionInfo(repartition, 0).LogStartOffset
		}
		s.writeMany("orders", 0, 10, "a")
		s.writeMany(repartition, 0, 10, "a")
		app := s.app("app", 2, "orders")
		apps.set(app)
		require.Len(t, s.consume(20, kgo.ConsumeTopics("orders", repartition), kgo.ClientID("app"+streamsConsumer)), 20)
		require.EqualValues(t, 8, purge(8))

		app.Phase = scale.Draining
		apps.set(app)
		require.ErrorIs(t, s.task("app", 1).refusal(repartition, 1), kerr.NotLeaderForPartition, "the next scaling may have divided it")
		require.EqualValues(t, 8, purge(9))

		app = s.app("app", 4, repartition, "orders")
		app.Inputs[0].Base = 2
		apps.set(app)
		s.task("app", 2).requireCount(repartition, 4)
		require.NoError(t, s.task("app", 2).refusal(repartition, 3))
		require.ErrorIs(t, s.task("app", 1).refusal(repartition, 1), kerr.FencedLeaderEpoch)
	})
}

func TestTheTasksOfAGrownInputStopAtTheirLevel(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, apps := newScaledStand(t)
		var records []*kgo.Record
		for n := range 20 {
			records = append(records, &kgo.Record{Topic: "orders", Key: []byte{byte(n)}, Value: make([]byte, 2000)}) // they are compressed
		}
		producer := gateway.NewClient(t, append(s.access, kgo.SeedBrokers(s.cluster.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
		require.NoError(t, producer.ProduceSync(t.Context(), records...).FirstErr())
		app := s.app("app", 2, "orders")
		_, err := kadm.NewClient(s.direct()).UpdatePartitions(t.Context(), 3, "orders")
		require.NoError(t, err)
		app.Inputs[0].Partitions = 3
		var want [2][]int64
		for end := range int64(21) {
			app.Inputs[0].Levels = []scale.Level{{FormerCount: 2, End: end}}
			apps.set(app)
			for _, p := range s.task("app", 2).fetch(at{"orders", 0, 0}, at{"orders", 3, 0}) {
				require.Equal(t, end, p.HighWatermark)
				require.ElementsMatch(t, want[p.Partition/3], recordOffsets(t, p))
			}
			former := (&view.View{Partitions: 2, Factor: 2}).RuleOf(0).Bucket([]byte{byte(end)}, end)
			want[former] = append(want[former], end)
		}

		app.Inputs[0].Levels = []scale.Level{{Partition: 1, FormerCount: 2}}
		apps.set(app)
		served := func(partitions ...at) (n int) {
			for _, p := range s.task("app", 2).fetch(append([]at{{"orders", 1, 0}}, partitions...)...) {
				n += len(recordOffsets(t, p))
			}
			return n
		}
		// Each alone first: a response with records does not wait for a partition that is not cached yet.
		require.Len(t, records, served(at{"orders", 0, 0})+served(at{"orders", 3, 0}), "another partition's level holds nothing back")
		require.Len(t, records, served(at{"orders", 0, 0}, at{"orders", 3, 0}), "another partition's level holds nothing back")

		app.Inputs[0] = scale.Input{Topic: "orders", ID: s.topicID("orders"), Partitions: 3, Growths: 1}
		apps.set(app)
		f := s.task("app", 2)
		require.ErrorIs(t, f.refusal("orders", 3), kerr.FencedLeaderEpoch, "the number had another meaning")
		require.Greater(t, f.partitionsOf("orders")[2].LeaderEpoch, f.leaderEpoch+1000)
		f.leaderEpoch = f.partitionsOf("orders")[3].LeaderEpoch
		require.NoError(t, f.refusal("orders", 3))
	})
}

// The daemon has not refreshed the topic since its growth, and the producer has.
func TestNoTaskGetsAKeyThatAGrowthHasMoved(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, apps := newScaledStand(t)
		apps.set(s.app("app", 2, "orders"))
		keyIn := func(ofTwo, ofThree int32) string {
			for n := 0; ; n++ {
				if key := fmt.Sprint(n); fetch.KeyHash([]byte(key))%4 == ofTwo && fetch.KeyHash([]byte(key))%3 == ofThree {
					return key
				}
			}
		}
		s.writeMany("orders", 0, 1, keyIn(0, 0), keyIn(1, 1))
		require.Equal(t, []int64{0, 1}, recordOffsets(t, s.task("app", 2).fetch(at{"orders", 0, 0})["orders-0"]), "a stray key alone stops nothing")
		_, err := kadm.NewClient(s.direct()).UpdatePartitions(t.Context(), 3, "orders")
		require.NoError(t, err)
		s.writeMany("orders", 0, 1, keyIn(1, 0))
		for range 2 {
			f := s.task("app", 2)
			p := f.do(f.request(at{"orders", 0, 2})).Topics[0].Partitions[0]
			require.Empty(t, p.RecordBatches)
			require.Equal(t, kerr.NotLeaderForPartition.Code, p.ErrorCode)
		}
	})
}
