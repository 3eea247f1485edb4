package coordinator

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/topicregex"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func (w *world) consumerBeat(epoch int32, topics ...string) reply {
	return w.send(&kmsg.ConsumerGroupHeartbeatRequest{
		Group: "g", MemberID: "m", MemberEpoch: epoch, SubscribedTopicNames: topics, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}, 1)
}

// GROUP_ID_NOT_FOUND ends a Java consumer, and the next leader may have the group.
func TestDeposedLeaderEndsNoConsumer(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		w.log.set(func() { w.log.manual = true })
		for want, proof := range map[image.Code]error{image.GroupIDNotFound: nil, image.NotCoordinator: errNotLeader} {
			r := w.consumerBeat(5)
			unanswered(t, r)
			w.log.confirm(proof)
			require.EqualValues(t, want, get[*kmsg.ConsumerGroupHeartbeatResponse](t, r).ErrorCode)
		}
	})
}

// deletedTopicWorld has a member of the consumer protocol that holds orders and has committed to it.
func deletedTopicWorld(t *testing.T) (w *world, epoch int32) {
	w = newWorld(t, func(c *Config) {
		c.TopicCheck, c.TopicGone, c.Group.Consumer.SessionTimeout = 1000*time.Hour, 100*time.Hour, 1000*time.Hour
		c.Group.Consumer.AssignmentInterval = 0
	}).lead()
	joined := get[*kmsg.ConsumerGroupHeartbeatResponse](t, w.consumerBeat(0, "orders"))
	require.Len(t, joined.Assignment.Topics, 1, "the image learns the topics before the join")
	require.Zero(t, commitCode(t, w.send(commitRequest("g", "m", joined.MemberEpoch, "orders", 0, 3), 9)))
	return w, joined.MemberEpoch
}

// replaceOrders deletes the topic in Kafka and creates the successors. The cache is too old to be believed.
func (w *world) replaceOrders(successors ...Topic) {
	w.topics.set(func() {
		clear(w.topics.kafka)
		w.topics.gone[orders.ID], w.topics.ages = true, map[string]time.Duration{"orders": time.Hour}
		for _, t := range successors {
			w.topics.kafka[t.Name] = t
		}
	})
}

// assignedIDs returns the topic ids of a heartbeat's answer, which must have an assignment.
func assignedIDs(t *testing.T, r reply) (ids []image.TopicID) {
	resp := get[*kmsg.ConsumerGroupHeartbeatResponse](t, r)
	require.NotNil(t, resp.Assignment, "error %d", resp.ErrorCode)
	for _, topic := range resp.Assignment.Topics {
		ids = append(ids, topic.TopicID)
	}
	return ids
}

func TestDeletedTopicLeavesTheAssignmentBeforeItsOffsetsAreDropped(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, epoch := deletedTopicWorld(t)
		w.replaceOrders()
		bubble.Await(t, "an empty assignment", func() bool {
			drain(w.topics.done)
			w.clock.advance(time.Second)
			resp := get[*kmsg.ConsumerGroupHeartbeatResponse](t, w.consumerBeat(epoch))
			return resp.Assignment != nil && len(resp.Assignment.Topics) == 0
		})
		_, held := loopGroups{w.loop}.AllTopics()
		require.Len(t, held, 1)
	})
}

func TestJoiningMemberIsNotGivenADeletedTopic(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, _ := deletedTopicWorld(t)
		w.replaceOrders()
		require.Empty(t, assignedIDs(t, w.consumerBeat(0, "orders")))
	})
}

func TestTopicThatAnotherBrokerKnowsStaysAssigned(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, _ := deletedTopicWorld(t)
		w.replaceOrders()
		w.topics.set(func() { clear(w.topics.gone) })
		require.Equal(t, []image.TopicID{orders.ID}, assignedIDs(t, w.consumerBeat(0, "orders")))
	})
}

// A topic that has stopped matching is not followed, so the image keeps its id.
func TestTopicThatMatchesAgainIsAssignedUnderItsNewID(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, epoch := deletedTopicWorld(t)
		const regex = "ord.*"
		matches := func(change func(*kmsg.ConsumerGroupHeartbeatRequest), topics ...string) reply {
			req := &kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberID: "m", MemberEpoch: epoch, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
			change(req)
			topicregex.Note{Regex: regex, Topics: topics}.Put(&req.UnknownTags)
			return w.send(req, 1)
		}
		epoch = get[*kmsg.ConsumerGroupHeartbeatResponse](t, matches(func(req *kmsg.ConsumerGroupHeartbeatRequest) {
			req.SubscribedTopicNames, req.SubscribedTopicRegex = []string{}, new(regex)
		})).MemberEpoch
		successor := Topic{Name: "orders", ID: image.TopicID{99}, Partitions: 1}
		w.replaceOrders(successor)
		require.Equal(t, []image.TopicID{successor.ID}, assignedIDs(t, matches(func(*kmsg.ConsumerGroupHeartbeatRequest) {}, "orders")))
	})
}

func TestAJoinThatIsNotAdmittedGetsTheErrorOfItsRefusal(t *testing.T) {
	for _, want := range []image.Code{image.CoordinatorLoadInProgress, image.NotCoordinator} {
		bubble.Run(t, func(t *testing.T) {
			w := newWorld(t, func(c *Config) { c.Admit = func(context.Context, kmsg.Request) image.Code { return want } }).lead()
			require.EqualValues(t, want, get[*kmsg.ConsumerGroupHeartbeatResponse](t, w.consumerBeat(0, "orders")).ErrorCode)
			streams := w.send(&kmsg.StreamsGroupHeartbeatRequest{Group: "g", MemberID: "m"}, 0)
			require.EqualValues(t, want, get[*kmsg.StreamsGroupHeartbeatResponse](t, streams).ErrorCode)
		})
	}
}
