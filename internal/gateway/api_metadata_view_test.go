package gateway_test

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// topicID asks the fake Kafka for the id of a topic.
func (s *stand) topicID(topic string) [16]byte {
	s.t.Helper()
	topics, err := kadm.NewClient(s.direct()).ListTopics(s.t.Context(), topic)
	require.NoError(s.t, err)
	return topics[topic].ID
}

// show makes a view of a topic and waits until its topic is known.
func (s *stand) show(name, topic string, partitions, factor int32) *view.View {
	s.t.Helper()
	v := view.View{Name: name, ID: [16]byte{0xfe, byte(len(name))}, Topic: topic, TopicID: s.topicID(topic), Partitions: partitions, Factor: factor}
	s.dir.Known().SetViews(s.dir.Known().Views().With(v))
	bubble.Await(s.t, "the state of the view", func() bool { return s.dir.Known().ViewState(&v) == nil })
	return &v
}

func TestMetadataShowsAView(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 3, localFunc(echo), nil, kfake.SeedTopics(3, "orders"), kfake.SeedTopics(2, "other"))
		v := s.show("orders.x4", "orders", 3, 4)
		c := dialRaw(t, s.port(0))
		for version := int16(1); version <= 13; version++ {
			req := newMetadata("other", "orders.x4", "orders", "ghost")
			req.Version, req.AllowAutoTopicCreation = version, false
			resp := c.ask(int32(version), req).(*kmsg.MetadataResponse)
			require.Len(t, resp.Topics, 4)
			require.Equal(t, "orders.x4", *resp.Topics[1].Topic)
			require.Zero(t, resp.Topics[1].ErrorCode)
			require.Len(t, resp.Topics[1].Partitions, 12)
			topic := resp.Topics[2].Partitions
			require.Len(t, topic, 3)
			slices.SortFunc(topic, func(a, b kmsg.MetadataResponseTopicPartition) int { return int(a.Partition - b.Partition) })
			for i, p := range resp.Topics[1].Partitions {
				require.Equal(t, int32(i), p.Partition)
				require.Equal(t, topic[i%3].Leader, p.Leader)
				require.Zero(t, p.ErrorCode)
			}
			require.Equal(t, int16(3), resp.Topics[3].ErrorCode)
			if version >= 10 {
				require.Equal(t, v.ID, resp.Topics[1].TopicID)
			}
			for _, b := range resp.Brokers {
				port, _ := s.ports.Port(b.NodeID)
				require.Equal(t, port, b.Port, "clients are told our ports")
			}
		}
		byID := newMetadata()
		byID.Version = 12
		for _, id := range [][16]byte{v.ID, v.TopicID} {
			asked := kmsg.NewMetadataRequestTopic()
			asked.TopicID = id
			byID.Topics = append(byID.Topics, asked)
		}
		resp := c.ask(99, byID).(*kmsg.MetadataResponse)
		require.Len(t, resp.Topics, 2)
		require.Len(t, resp.Topics[0].Partitions, 12)
		require.Equal(t, "orders", *resp.Topics[1].Topic)
	})
}

// TestPatternsDoNotMeetViews: who asks for all topics would read the records of one twice.
func TestPatternsDoNotMeetViews(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders"))
		s.show("orders.x2", "orders", 1, 2)
		c := dialRaw(t, s.port(0))
		all := newMetadata()
		all.Topics = nil
		resp := c.ask(1, all).(*kmsg.MetadataResponse)
		require.Len(t, resp.Topics, 1)
		require.Equal(t, "orders", *resp.Topics[0].Topic)

		// Kafka's own tools look for a view there, and find it as a topic that patterns leave out.
		topics, err := kadm.NewClient(s.client(kgo.ClientID("adminclient-1"))).ListTopicsWithInternal(t.Context())
		require.NoError(t, err)
		require.Equal(t, []string{"orders", "orders.x2"}, topics.Names())
		require.True(t, topics["orders.x2"].IsInternal)
		require.Len(t, topics["orders.x2"].Partitions, 2)
	})
}

func TestListedViewsAreInEveryListOfTopics(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders"))
		s.show("orders.x16", "orders", 1, 16)
		listed := *s.show("orders.x2", "orders", 1, 2)
		listed.Listed = true
		orphan := view.View{Name: "ghost.x2", ID: [16]byte{1}, Topic: "ghost", Partitions: 1, Factor: 2, Listed: true}
		s.dir.Known().SetViews(s.dir.Known().Views().With(listed).With(orphan))

		c := dialRaw(t, s.port(0))
		for version := int16(1); version <= 13; version++ {
			all := newMetadata()
			all.Version, all.Topics = version, nil
			resp := c.ask(int32(version), all).(*kmsg.MetadataResponse)
			require.Len(t, resp.Topics, 2)
			require.Equal(t, "orders.x2", *resp.Topics[1].Topic)
			require.Len(t, resp.Topics[1].Partitions, 2)
			require.False(t, resp.Topics[1].IsInternal)
		}
		topics, err := kadm.NewClient(s.client(kgo.ClientID("adminclient-1"))).ListTopics(t.Context())
		require.NoError(t, err)
		require.Equal(t, []string{"orders", "orders.x2"}, topics.Names())
	})
}

func TestOffsetsOfAViewAreThoseOfItsTopic(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(2, "orders"), kfake.SeedTopics(1, "other"))
		s.show("orders.x3", "orders", 2, 3)
		cl := s.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for i := range 5 {
			require.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: int32(min(i, 1)), Value: []byte("v")}).FirstErr())
		}
		require.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "other", Value: []byte("v")}).FirstErr())
		c := dialRaw(t, s.port(0))
		req := kmsg.NewPtrListOffsetsRequest()
		req.Version, req.ReplicaID = 6, -1
		ask := func(topic string, at int64, partitions ...int32) {
			asked := kmsg.NewListOffsetsRequestTopic()
			asked.Topic = topic
			for _, n := range partitions {
				p := kmsg.NewListOffsetsRequestTopicPartition()
				p.Partition, p.Timestamp, p.CurrentLeaderEpoch = n, at, -1
				asked.Partitions = append(asked.Partitions, p)
			}
			req.Topics = append(req.Topics, asked)
		}
		ask("orders.x3", -1, 0, 1, 2, 3, 4, 5, 6)
		ask("orders.x3", -2, 0, 1)
		ask("other", -1, 0)
		resp := c.ask(1, req).(*kmsg.ListOffsetsResponse)
		require.Len(t, resp.Topics, 3)
		for i, want := range []int64{1, 4, 1, 4, 1, 4} {
			require.Equal(t, int32(i), resp.Topics[0].Partitions[i].Partition)
			require.Zero(t, resp.Topics[0].Partitions[i].ErrorCode)
			require.Equal(t, want, resp.Topics[0].Partitions[i].Offset)
		}
		require.Equal(t, int16(3), resp.Topics[0].Partitions[6].ErrorCode, "there is no such virtual partition")
		require.Zero(t, resp.Topics[1].Partitions[1].Offset)
		require.Equal(t, int64(1), resp.Topics[2].Partitions[0].Offset)

		epochs := kmsg.NewPtrOffsetForLeaderEpochRequest()
		epochs.Version = 3
		asked := kmsg.NewOffsetForLeaderEpochRequestTopic()
		asked.Topic = "orders.x3"
		for _, n := range []int32{5, 1, 6} {
			p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
			p.Partition, p.CurrentLeaderEpoch, p.LeaderEpoch = n, -1, 0
			asked.Partitions = append(asked.Partitions, p)
		}
		epochs.Topics = append(epochs.Topics, asked)
		ends := c.ask(2, epochs).(*kmsg.OffsetForLeaderEpochResponse)
		require.Len(t, ends.Topics, 1)
		require.Equal(t, int64(4), ends.Topics[0].Partitions[0].EndOffset)
		require.Equal(t, int32(5), ends.Topics[0].Partitions[0].Partition)
		require.Equal(t, int64(4), ends.Topics[0].Partitions[1].EndOffset)
		require.Equal(t, int16(3), ends.Topics[0].Partitions[2].ErrorCode)

		answers := s.dir.Known().ListOffsets(t.Context(), []kafka.OffsetRequest{{Topic: "orders.x3", Partition: 3, At: -1}, {Topic: "orders.x3", Partition: 6, At: -1}})
		require.NoError(t, answers[0].Err)
		require.Equal(t, int64(4), answers[0].Offset)
		require.Error(t, answers[1].Err)
	})
}

// TestAViewStopsWhenItsTopicIsAnother: its partitions have no leader then, and clients wait.
func TestAViewStopsWhenItsTopicIsAnother(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "grows", "goes", "comes"))
		views := []*view.View{s.show("a", "grows", 1, view.MaxPartitions), s.show("bb", "goes", 1, 2), s.show("ccc", "comes", 1, 2)}
		direct := s.direct()
		admin := kadm.NewClient(direct)
		ctx := context.Background()
		_, err := admin.CreatePartitions(ctx, 1, "grows")
		require.NoError(t, err)
		_, err = admin.DeleteTopics(ctx, "goes")
		require.NoError(t, err)
		_, err = admin.CreateTopics(ctx, 1, 1, nil, "goes", "ccc")
		require.NoError(t, err)
		require.NoError(t, direct.ProduceSync(ctx, &kgo.Record{Topic: "ccc"}).FirstErr())
		require.NoError(t, s.dir.Known().RefreshTopics(ctx, []string{"a", "bb"}, nil))
		require.ErrorContains(t, s.dir.Known().ViewState(views[0]), "no room")
		require.ErrorContains(t, s.dir.Known().ViewState(views[1]), "created anew")
		s.dir.Known().SetViews(s.dir.Known().Views()) // has it look at the names, too
		bubble.Await(t, "the state of the view", func() bool { return s.dir.Known().ViewState(views[2]) != nil })
		require.ErrorContains(t, s.dir.Known().ViewState(views[2]), "a topic of the view's name has appeared")
		c := dialRaw(t, s.port(0))
		resp := c.ask(1, newMetadata("a", "bb", "ccc")).(*kmsg.MetadataResponse)
		for i, topic := range resp.Topics {
			require.Zero(t, topic.ErrorCode, *topic.Topic)
			require.Len(t, topic.Partitions, int(views[i].Size()))
			for _, p := range topic.Partitions {
				require.Equal(t, int16(5), p.ErrorCode)
				require.Equal(t, int32(-1), p.Leader)
			}
		}
		_, err = admin.DeleteTopics(ctx, "ccc")
		require.NoError(t, err)
		s.dir.Known().SetViews(s.dir.Known().Views())
		bubble.Await(t, "the state of the view", func() bool { return s.dir.Known().ViewState(views[2]) == nil })
	})
}

// TestAViewServesWhileItsSizeIsNotItsTopics: one has yet to grow, as when no leader is known; the other has grown, and
// the broker lags.
func TestAViewServesWhileItsSizeIsNotItsTopics(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(2, "orders"))
		s.show("behind", "orders", 1, 2)
		ahead, err := s.show("ahead", "orders", 2, 2).Grow(3)
		require.NoError(t, err)
		s.dir.Known().SetViews(s.dir.Known().Views().With(ahead))
		var leaders [][]int32
		for _, topic := range dialRaw(t, s.port(0)).ask(1, newMetadata("behind", "ahead")).(*kmsg.MetadataResponse).Topics {
			var of []int32
			for _, p := range topic.Partitions {
				of = append(of, p.Leader)
			}
			leaders = append(leaders, of)
		}
		require.Equal(t, [][]int32{{0, 0}, {0, 0, 0, 0, -1, -1}}, leaders)
		require.NoError(t, s.client(kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
		require.Len(t, s.consume(1, kgo.ConsumeTopics("behind")), 1)
	})
}
