package coordinator

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator/resolver"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/protocol"
	"github.com/coordinatord/coordinatord/test/bubble"
)

var errKafkaDown = errors.New("model: no broker answers")

func TestAnUnknownTopicIsAskedUpstream(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		id, gen := w.member("g")
		w.topics.kafka["new"] = Topic{Name: "new", ID: image.TopicID{8}, Partitions: 1}
		require.Zero(t, commitCode(t, w.send(commitRequest("g", id, gen, "new", 0, 1), 8)))
		require.Equal(t, 1, w.topics.asks)
		require.EqualValues(t, 3, commitCode(t, w.send(commitRequest("g", id, gen, "ghost", 0, 1), 8)))
		require.Equal(t, 2, w.topics.asks)
		require.Zero(t, commitCode(t, w.send(commitRequest("g", id, gen, "new", 0, 2), 8)))
		require.Equal(t, 2, w.topics.asks, "known now")

		// A partition beyond the known count may be new.
		grown := orders
		grown.Partitions = 12
		w.topics.set(func() { w.topics.kafka["orders"] = grown })
		require.Zero(t, commitCode(t, w.send(commitRequest("g", id, gen, "orders", 11, 1), 8)))
		require.EqualValues(t, 3, commitCode(t, w.send(commitRequest("g", id, gen, "orders", 12, 1), 8)))
	})
}

// TestGroupsGoOnWhileKafkaIsAway: what the image knows is accepted; what nobody knows is not declared missing.
func TestGroupsGoOnWhileKafkaIsAway(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		id, gen := w.member("g")
		require.Zero(t, commitCode(t, w.commit("g", id, gen, 1)))
		synctest.Wait()
		w.topics.set(func() { w.topics.down, w.topics.cache = errKafkaDown, map[string]Topic{} }) // as after a restart of ours
		require.Zero(t, commitCode(t, w.commit("g", id, gen, 2)))
		require.Equal(t, 1, w.topics.asks)
		for i := range 10 {
			require.Zero(t, commitCode(t, w.commit("g", id, gen, int64(i))))
		}
		require.Equal(t, 1, w.topics.asks, "Kafka is not asked again for every commit")
		require.EqualValues(t, 15, commitCode(t, w.send(commitRequest("g", id, gen, "new", 0, 1), 8)), "retriable")
		byID := commitRequest("g", id, gen, "", 0, 9)
		byID.Topics[0].TopicID = orders.ID
		require.Zero(t, commitCode(t, w.send(byID, 10)))
		byID.Topics[0].TopicID = image.TopicID{99}
		require.EqualValues(t, 15, commitCode(t, w.send(byID, 10)))
		_, offset := fetched(t, w.fetch("g"))
		require.EqualValues(t, 9, offset)

		w.clock.advance(resolver.Backoff)
		asks := w.topics.asks
		require.Zero(t, commitCode(t, w.commit("g", id, gen, 3)))
		require.Equal(t, asks+1, w.topics.asks, "after a while it is")
		require.EqualValues(t, 15, commitCode(t, w.send(commitRequest("g", id, gen, "new", 0, 1), 8)))
		require.Equal(t, asks+1, w.topics.asks, "not for this one either: the connection's heartbeats wait behind it")
		w.clock.advance(resolver.ShortBackoff)
		w.topics.set(func() { w.topics.down = nil })
		require.EqualValues(t, 3, commitCode(t, w.send(commitRequest("g", id, gen, "new", 0, 1), 8)))
	})
}

func TestDeletedOffsetsAndFetchByID(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		id, gen := w.member("g")
		require.Zero(t, commitCode(t, w.commit("g", id, gen, 5)))
		byID := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{
			{Group: "g", Topics: []kmsg.OffsetFetchRequestGroupTopic{{TopicID: orders.ID, Partitions: []int32{0}}, {TopicID: image.TopicID{9}, Partitions: []int32{0}}}},
		}}
		resp := get[*kmsg.OffsetFetchResponse](t, w.send(byID, 10)).Groups[0]
		require.EqualValues(t, 5, resp.Topics[0].Partitions[0].Offset)
		require.EqualValues(t, 100, resp.Topics[1].Partitions[0].ErrorCode)
		del := get[*kmsg.OffsetDeleteResponse](t, w.send(&kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{
			{Topic: "orders", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 0}, {Partition: 77}}},
		}}, 0))
		require.Zero(t, del.ErrorCode)
		_, offset := fetched(t, w.fetch("g"))
		require.EqualValues(t, -1, offset)
	})
}

// round lets the watch of topics look once, and waits until it has.
func (w *world) round(d time.Duration) {
	w.t.Helper()
	w.clock.requireTimer(w.t, d)
	drain(w.topics.done)
	w.clock.advance(d)
	require.NotEmpty(w.t, w.topics.done, "the topics were not checked")
	w.clock.requireTimer(w.t, d) // the watch arms its next timer when it is through
}

// kept returns the topics that a group has offsets of, whether these are told to anybody or not.
func (w *world) kept(name string) []Topic {
	synctest.Wait()
	return loopGroups{w.loop}.HeldBy([]string{name})
}

func (w *world) offsetsOf(name string) int {
	w.t.Helper()
	d, _, err := w.loop.Group(w.t.Context(), name)
	require.NoError(w.t, err)
	n := 0
	for _, t := range d.Offsets {
		n += len(t.Partitions)
	}
	return n
}

// listed returns how many partitions OffsetFetch of all topics lists.
func (w *world) listed(name string, version int16) (n int) {
	w.t.Helper()
	if version < 8 {
		resp := get[*kmsg.OffsetFetchResponse](w.t, w.send(&kmsg.OffsetFetchRequest{Group: name}, version))
		for _, t := range resp.Topics {
			n += len(t.Partitions)
		}
		return n
	}
	resp := get[*kmsg.OffsetFetchResponse](w.t, w.send(&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Group: name}}}, version))
	for _, t := range resp.Groups[0].Topics {
		n += len(t.Partitions)
	}
	return n
}

// TestOffsetsOutliveATopicUntilKafkaHasSaidTwiceThatItIsGone.
func TestOffsetsOutliveATopicUntilKafkaHasSaidTwiceThatItIsGone(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t, func(c *Config) { c.TopicCheck = 20 * time.Second }).lead()
		// A group without members, so that no session ends meanwhile.
		require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, "orders", 0, 5), 8)))
		synctest.Wait()

		w.topics.set(func() { delete(w.topics.kafka, "orders") })
		w.round(20 * time.Second)
		w.round(20 * time.Second)
		w.round(20 * time.Second)
		require.Len(t, w.kept("g"), 1, "it is missing from every list, but Kafka knows the id")

		w.topics.set(func() { w.topics.gone[orders.ID] = true })
		w.round(20 * time.Second)
		require.Len(t, w.kept("g"), 1, "once is not enough")
		w.topics.set(func() { w.topics.gone[orders.ID] = false })
		w.round(20 * time.Second)
		w.topics.set(func() { w.topics.gone[orders.ID] = true })
		w.round(20 * time.Second)
		w.round(20 * time.Second)
		require.Len(t, w.kept("g"), 1, "twice, but too soon after one another")
		w.topics.set(func() { w.topics.down = errKafkaDown })
		w.round(20 * time.Second)
		require.Len(t, w.kept("g"), 1, "no answer is no answer")
		w.topics.set(func() { w.topics.down = nil })
		w.round(20 * time.Second)
		require.Empty(t, w.kept("g"))
		require.NotEmpty(t, w.lines.FilterMessage(string(event.TopicOffsetsDropped)).All())
		_, known := w.loop.core.topics.ByName("orders")
		require.False(t, known)
	})
}

func drain(c chan struct{}) {
	for len(c) > 0 {
		<-c
	}
}

// TestARecreatedTopicDoesNotInheritOffsets: its old id is gone, its new one is not.
func TestARecreatedTopicDoesNotInheritOffsets(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, "orders", 0, 5), 8)))
		synctest.Wait()
		again := Topic{Name: "orders", ID: image.TopicID{77}, Partitions: 3}
		w.topics.set(func() { w.topics.kafka["orders"], w.topics.gone[orders.ID] = again, true })
		w.round(30 * time.Second)
		_, offset := fetched(t, w.fetch("g"))
		require.EqualValues(t, -1, offset, "the new topic has no offset")
		known, _ := w.loop.core.topics.ByName("orders")
		require.Equal(t, again, known)
		require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, "orders", 0, 1), 8)))
		w.round(30 * time.Second)
		_, offset = fetched(t, w.fetch("g"))
		require.EqualValues(t, 1, offset, "the drop is of the old id only")
		require.Equal(t, 1, w.offsetsOf("g"))
	})
}

// TestATopicThatKafkaDoesNotAnswerForHidesNoOther.
func TestATopicThatKafkaDoesNotAnswerForHidesNoOther(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		other := Topic{Name: "a-secret", ID: image.TopicID{66}, Partitions: 1}
		w.topics.set(func() { w.topics.cache[other.Name], w.topics.kafka[other.Name] = other, other })
		require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, "orders", 0, 5), 8)))
		require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, other.Name, 0, 5), 8)))
		synctest.Wait()
		w.topics.set(func() {
			delete(w.topics.kafka, "orders")
			w.topics.gone[orders.ID], w.topics.mute = true, map[string]bool{other.Name: true}
		})
		w.round(30 * time.Second)
		w.round(30 * time.Second)
		require.Equal(t, 1, w.offsetsOf("g"))
	})
}

// recreation is the shortest time in which a Kafka of one broker was seen to delete a topic and to create it anew.
const recreation = 60 * time.Millisecond

// TestADeletedTopicIsNoticedByThoseWhoCommitToIt: at once, and without a question for each commit.
func TestADeletedTopicIsNoticedByThoseWhoCommitToIt(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		commit := func() int16 { return commitCode(t, w.send(commitRequest("g", "", -1, "orders", 0, 5), 8)) }
		byID := commitRequest("g", "", -1, "", 0, 5)
		byID.Topics[0].TopicID = orders.ID
		for range 10 {
			require.Zero(t, commit())
			require.Zero(t, commitCode(t, w.send(byID, 10)))
		}
		require.Zero(t, w.topics.asks)
		gone := func() {
			w.topics.set(func() {
				delete(w.topics.kafka, "orders")
				w.topics.cache["orders"], w.topics.ages = orders, map[string]time.Duration{"orders": recreation}
			})
		}
		gone()
		require.EqualValues(t, 3, commit())
		gone()
		require.EqualValues(t, 100, commitCode(t, w.send(byID, 10)))
		require.Len(t, w.kept("g"), 1, "the offsets stay until Kafka has said twice that the id is gone")
	})
}

// TestACommitWaitsForNoQuestionWhileTrustLasts: Kafka is asked again before what it has told is too old to go by.
func TestACommitWaitsForNoQuestionWhileTrustLasts(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		ages := func(age time.Duration) {
			w.topics.set(func() { w.topics.ages = map[string]time.Duration{"orders": age} })
		}
		commit := func() { require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, "orders", 0, 5), 8))) }
		ages(resolver.MinCacheAge / 2)
		commit()
		synctest.Wait()
		require.Empty(t, w.topics.done)
		hold := make(chan struct{})
		w.topics.set(func() { w.topics.hold = hold })
		ages(resolver.MinCacheAge)
		commit()
		commit() // while the question is under way
		close(hold)
		synctest.Wait()
		w.topics.set(func() { require.Equal(t, 1, w.topics.asks) })
	})
}

func TestAFetchOfLanesUsesOnlyATopicThatWasJustConfirmed(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, "orders", 0, 5), 8)))
		synctest.Wait()
		again := Topic{Name: "orders", ID: image.TopicID{77}, Partitions: 3}
		resolve := func(age time.Duration) Topic {
			w.topics.set(func() {
				w.topics.cache["orders"] = orders
				w.topics.kafka["orders"] = again
				w.topics.ages = map[string]time.Duration{"orders": age}
			})
			q := protocol.Question{Purpose: protocol.ToFetch, OnlyLanes: true, Topics: []protocol.TopicRef{{Name: "orders"}}}
			answer, _, ok := w.loop.resolver.Resolve(&q)
			require.True(t, ok)
			topic, _ := answer.Topics.ByName("orders")
			return topic
		}
		require.Equal(t, orders, resolve(0))
		require.Equal(t, again, resolve(recreation))
	})
}

// TestANameThatHasPassedToAnotherTopic: what clients of the new topic commit is stored for it, and what was committed for
// the old one is not theirs, also before the image has heard of the change.
func TestANameThatHasPassedToAnotherTopic(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, "orders", 0, 5), 8)))
		require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, "orders", 1, 6), 8)))
		synctest.Wait()
		again := Topic{Name: "orders", ID: image.TopicID{77}, Partitions: 3}
		w.topics.set(func() {
			w.topics.kafka["orders"], w.topics.gone[orders.ID] = again, true
			w.topics.ages = map[string]time.Duration{"orders": recreation}
		})
		_, offset := fetched(t, w.fetch("g"))
		require.EqualValues(t, -1, offset, "it is another topic's")
		require.Zero(t, w.listed("g", 7), "nor is it listed, the new topic being known")
		require.Zero(t, w.listed("g", 8))
		require.Zero(t, w.listed("g", 10))
		require.Zero(t, w.offsetsOf("g"))
		byID := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{
			{Group: "g", Topics: []kmsg.OffsetFetchRequestGroupTopic{{TopicID: again.ID, Partitions: []int32{0}}}},
		}}
		require.EqualValues(t, -1, get[*kmsg.OffsetFetchResponse](t, w.send(byID, 10)).Groups[0].Topics[0].Partitions[0].Offset)

		w.topics.set(func() { w.topics.cache["orders"], w.topics.ages["orders"] = orders, recreation }) // as it stands before anyone has asked
		require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, "orders", 0, 1), 8)))
		_, offset = fetched(t, w.fetch("g"))
		require.EqualValues(t, 1, offset)
		require.Equal(t, 1, w.listed("g", 8))
		require.Equal(t, 1, w.offsetsOf("g"))
		w.round(30 * time.Second)
		w.round(30 * time.Second)
		_, offset = fetched(t, w.fetch("g"))
		require.EqualValues(t, 1, offset, "the old topic's offsets have gone, the new one's have not")
		require.Equal(t, 1, w.offsetsOf("g"))

		w.topics.set(func() { w.topics.down, w.topics.ages["orders"] = errKafkaDown, recreation })
		asks := w.topics.asks
		for i := range int64(10) {
			require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, "orders", 0, i), 8)), "groups go on without Kafka")
		}
		require.Equal(t, asks+1, w.topics.asks, "and hardly wait for it")
	})
}

// TestATopicThatWasCreatedAnewAMomentAgo: an answer of OffsetFetch is right whatever the cache says, and however fresh it is.
func TestATopicThatWasCreatedAnewAMomentAgo(t *testing.T) {
	again := Topic{Name: "orders", ID: image.TopicID{77}, Partitions: 3}
	for name, cached := range map[string]func(w *world){
		"the cache has the old topic":                     func(*world) {},
		"the cache has none, as the deletion was noticed": func(w *world) { delete(w.topics.cache, "orders") },
		"the cache has the new topic":                     func(w *world) { w.topics.cache["orders"] = again },
	} {
		subtest(t, name, func(t *testing.T) {
			w := newWorld(t).lead()
			require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, "orders", 0, 8), 8)))
			synctest.Wait()
			w.topics.set(func() {
				w.topics.kafka["orders"], w.topics.gone[orders.ID] = again, true
				cached(w)
			})
			_, offset := fetched(t, w.fetch("g"))
			require.EqualValues(t, -1, offset)
		})
	}
}

// TestNoOffsetIsToldWhileKafkaHasJustFallenSilent: the topic may have been created anew since it was last heard of, and Kafka be
// slow for a moment only. When it is away for longer, groups go on without it.
func TestNoOffsetIsToldWhileKafkaHasJustFallenSilent(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, "orders", 0, 8), 8)))
		_, offset := fetched(t, w.fetch("g"))
		require.EqualValues(t, 8, offset)
		again := Topic{Name: "orders", ID: image.TopicID{77}, Partitions: 3}
		w.topics.set(func() { w.topics.kafka["orders"], w.topics.gone[orders.ID], w.topics.down = again, true, errKafkaDown })
		refused, _ := fetched(t, w.fetch("g"))
		require.EqualValues(t, 14, refused, "retriable")
		require.Equal(t, 1, w.offsetsOf("g"), "operators see what is known")
		w.topics.set(func() { w.topics.down = nil })
		_, offset = fetched(t, w.fetch("g"))
		require.EqualValues(t, -1, offset)

		w.topics.set(func() { w.topics.down = errKafkaDown })
		refused, _ = fetched(t, w.fetch("g"))
		require.EqualValues(t, 14, refused)
		w.clock.advance(resolver.Backoff)
		refused, offset = fetched(t, w.fetch("g"))
		require.Zero(t, refused)
		require.EqualValues(t, -1, offset)
	})
}

// TestADeletedTopicIsNotShown: what is kept of it until Kafka has said twice that it is gone is of no use to anybody, and
// tools that list it ask Kafka about it in vain. Kafka's answer for its id is UNKNOWN_TOPIC_ID.
func TestADeletedTopicIsNotShown(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		other := Topic{Name: "other", ID: image.TopicID{66}, Partitions: 1}
		w.topics.set(func() { w.topics.cache[other.Name], w.topics.kafka[other.Name] = other, other })
		require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, "orders", 0, 8), 8)))
		require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, "other", 0, 8), 8)))
		synctest.Wait()
		w.topics.set(func() { delete(w.topics.kafka, "orders") })
		require.Equal(t, 2, w.listed("g", 8), "Kafka knows its id")
		require.Equal(t, 2, w.offsetsOf("g"))

		w.topics.set(func() { w.topics.gone[orders.ID] = true })
		require.Equal(t, 1, w.offsetsOf("g"))
		for _, version := range []int16{7, 8, 10} {
			require.Equal(t, 1, w.listed("g", version), "version %d", version)
		}
		_, offset := fetched(t, w.fetch("g"))
		require.EqualValues(t, -1, offset)
		byID := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{
			{Group: "g", Topics: []kmsg.OffsetFetchRequestGroupTopic{{TopicID: orders.ID, Partitions: []int32{0}}}},
		}}
		require.EqualValues(t, 100, get[*kmsg.OffsetFetchResponse](t, w.send(byID, 10)).Groups[0].Topics[0].Partitions[0].ErrorCode)

		w.topics.set(func() { w.topics.kafka["orders"], w.topics.gone[orders.ID] = orders, false })
		_, offset = fetched(t, w.fetch("g"))
		require.EqualValues(t, 8, offset, "the brokers that were asked had just started")
	})
}
