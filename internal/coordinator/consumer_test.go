package coordinator

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/group/image"
)

func (w *world) consumerBeat(epoch int32, topics ...string) reply {
	return w.send(&kmsg.ConsumerGroupHeartbeatRequest{
		Group: "g", MemberID: "m", MemberEpoch: epoch, SubscribedTopicNames: topics, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}, 1)
}

// GROUP_ID_NOT_FOUND ends a Java consumer, and the next leader may have the group.
func TestDeposedLeaderEndsNoConsumer(t *testing.T) {
	w := newWorld(t).lead()
	w.log.set(func() { w.log.manual = true })
	for want, proof := range map[image.Code]error{image.GroupIDNotFound: nil, image.NotCoordinator: errNotLeader} {
		r := w.consumerBeat(5)
		unanswered(t, w, r)
		w.log.confirm(proof)
		require.EqualValues(t, want, get[*kmsg.ConsumerGroupHeartbeatResponse](t, r).ErrorCode)
	}
}

func TestDeletedTopicIsDroppedAtOnceUnlessItHasOffsets(t *testing.T) {
	w := newWorld(t, func(c *Config) {
		c.TopicCheck, c.TopicGone, c.Group.Consumer.SessionTimeout = 1000*time.Hour, 100*time.Hour, 1000*time.Hour
	}).lead()
	w.topics.set(func() { w.topics.kafka["unread"] = Topic{Name: "unread", ID: image.TopicID{8}, Partitions: 1} })
	joined := get[*kmsg.ConsumerGroupHeartbeatResponse](t, w.consumerBeat(0, "orders", "unread"))
	require.Len(t, joined.Assignment.Topics, 2, "the image learns the topics before the join")
	require.Zero(t, commitCode(t, w.send(commitRequest("g", "m", joined.MemberEpoch, "orders", 0, 3), 9)))
	known := func(name string) bool { _, ok := w.loop.core.topics.ByName(name); return ok }
	awaitDropped := func(name string) {
		require.Eventually(t, func() bool {
			drain(w.topics.done)
			w.clock.advance(time.Second)
			return !known(name)
		}, patience, time.Millisecond)
	}
	w.topics.set(func() {
		clear(w.topics.kafka)
		w.topics.gone[orders.ID], w.topics.gone[image.TopicID{8}] = true, true
	})
	awaitDropped("unread")
	require.True(t, known("orders"))
	w.clock.advance(100 * time.Hour)
	awaitDropped("orders")
}
