package ranges_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// The states of a topic in a topicsWorld.
const (
	topicCommitted = "committed"
	topicQuiet     = "quiet" // it has old records, and no commit
	topicWithheld  = "withheld"
)

type subscribedTopic struct {
	Name, State string
	Partitions  int32
}

// topicsWorld has eager members of several topics, which follow the coordinator and process nothing.
type topicsWorld struct {
	*laneWorld
	assignor string
	topics   []subscribedTopic
	members  []*plainConsumer
}

func newTopicsWorld(t *testing.T, assignor string, topics []subscribedTopic, options ...func(*group.Config)) *topicsWorld {
	t.Helper()
	w := &topicsWorld{laneWorld: newLaneWorld(t, options...), assignor: assignor, topics: topics}
	for i, topic := range topics {
		id := image.TopicID{9, byte(i)}
		w.do(event.TopicSeen{Name: topic.Name, ID: id, Partitions: topic.Partitions})
		offsets := image.OffsetTopic{Name: topic.Name, ID: id}
		for p := range topic.Partitions {
			w.logOf(topic.Name, p)[1] = 10
			offsets.Partitions = append(offsets.Partitions, image.OffsetPartition{Partition: p, Offset: 10, LeaderEpoch: -1})
		}
		if topic.State != topicQuiet {
			w.do(&event.Commit{Req: w.Request("commit"), Version: 8, Group: w.group, Generation: -1, Retention: -1, Topics: []image.OffsetTopic{offsets}})
		}
	}
	w.search = func(b *event.Backlog) {
		if b.CheckRead && slices.ContainsFunc(topics, func(t subscribedTopic) bool { return t.Name == b.Topic && t.State == topicWithheld }) {
			b.Code = image.TopicAuthorizationFailed
		}
		for i := range b.Ranges {
			b.Ranges[i].Next = keyrange.Position{Offset: 10, LeaderEpoch: -1}
		}
	}
	return w
}

// resize starts or stops members, and lets the group settle.
func (w *topicsWorld) resize(n int) {
	for len(w.members) < n {
		c := &plainConsumer{client: image.Client{ID: fmt.Sprint("c", len(w.members)), Host: "/h"}}
		w.members = append(w.members, c)
		w.rejoin(c)
	}
	for _, c := range w.members[n:] {
		w.do(event.Leave{Req: w.Request("leave"), Group: w.group, Members: []event.LeaveMember{{MemberID: c.id}}})
	}
	w.members = w.members[:n]
	for range 30 {
		for _, c := range w.members {
			w.follow(c)
			w.lookUp()
		}
		w.pass(time.Second / 2)
		w.lookUp()
	}
}

func (w *topicsWorld) rejoin(c *plainConsumer) {
	var names []string
	for _, t := range w.topics {
		names = append(names, t.Name)
	}
	w.joins++
	c.waitsFor = w.Request("join")
	w.do(event.Join{
		Req: c.waitsFor, Version: 3, Group: w.group, MemberID: c.id, Client: c.client, SessionTimeout: time.Minute, RebalanceTimeout: time.Minute,
		ProtocolType: "consumer", FreshID: fmt.Sprint(w.joins), Subscription: &event.Subscription{Topics: names},
		Protocols: []image.Protocol{{Name: w.assignor, Metadata: grouptest.Subscription(0, names...)}},
	})
}

// follow sends a member's next request. A classic leader assigns nothing.
func (w *topicsWorld) follow(c *plainConsumer) {
	switch r := w.replies[c.waitsFor].(type) {
	case nil:
	case event.JoinResult:
		c.id, c.generation = r.MemberID, r.Generation
		c.waitsFor = w.Request("sync")
		w.do(event.Sync{
			Req: c.waitsFor, Group: w.group, MemberID: c.id, Generation: c.generation,
			Assignments: []image.Assignment{{MemberID: c.id, Bytes: consumerproto.EncodeAssignment(nil)}},
		})
	default:
		asked := event.FetchGroup{Group: w.group, Topics: []image.PartitionSet{{Topic: "a", Partitions: []int32{0}}}}
		w.do(event.Fetch{Req: w.Request("fetch"), ClientID: &c.client.ID, ClientHost: c.client.Host, Groups: []event.FetchGroup{asked}})
		req := w.Request("beat")
		w.do(event.Heartbeat{Req: req, Group: w.group, MemberID: c.id, Generation: c.generation})
		if w.replies[req] != (event.HeartbeatResult{}) {
			w.rejoin(c)
		}
	}
}

// owners returns the owner of each lane or whole partition of a topic.
func (w *topicsWorld) owners(topic string) map[lane.Lane]keyrange.Worker {
	owners := make(map[lane.Lane]keyrange.Worker)
	for _, pi := range w.image().Ranges.Partitions {
		for r := range pi.Cut() {
			if pi.Topic == topic {
				owners[lane.Lane{Partition: pi.Partition, Range: r}] = pi.SoleOwner(r).Worker
			}
		}
	}
	return owners
}

// holders counts the members that hold any part of some topics.
func (w *topicsWorld) holders(topics ...string) int {
	var all []keyrange.Worker
	for _, topic := range topics {
		all = slices.AppendSeq(all, maps.Values(w.owners(topic)))
	}
	slices.Sort(all)
	return len(slices.Compact(all))
}

func TestAQuietTopicDoesNotKeepBusyOnesWhole(t *testing.T) {
	for _, quiet := range []subscribedTopic{{"q", topicQuiet, 1}, {"q", topicQuiet, 3}, {"q", topicCommitted, 3}, {"q", topicWithheld, 1}} {
		w := newTopicsWorld(t, "roundrobin", []subscribedTopic{{"a", topicCommitted, 1}, {"b", topicCommitted, 1}, quiet})
		w.resize(3)
		w.resize(6)
		require.True(t, w.image().IsRange(), quiet)
		require.Equal(t, 6, w.holders("a"), quiet)
		require.Equal(t, w.owners("a"), w.owners("b"), quiet)
	}
}

func TestASmallQuietTopicStaysWholeWhileEachMemberHasAPartition(t *testing.T) {
	w := newTopicsWorld(t, "range", []subscribedTopic{{"orders", topicCommitted, 6}, {"retries", topicCommitted, 1}})
	w.resize(6)
	require.False(t, w.image().IsRange())
}

func TestManySmallTopicsStayWholeWhileEachMemberHasAPartition(t *testing.T) {
	var topics []subscribedTopic
	for i := range 40 {
		topics = append(topics, subscribedTopic{fmt.Sprintf("t%02d", i), topicCommitted, 1})
	}
	w := newTopicsWorld(t, "sticky", topics)
	w.resize(4)
	require.False(t, w.image().IsRange())
}

func TestNoFewerMembersWorkThanUnderKafkasAssignors(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		var topics []subscribedTopic
		for i := range rapid.IntRange(1, 4).Draw(r, "topics") {
			state := rapid.SampledFrom([]string{topicCommitted, topicQuiet, topicWithheld}).Draw(r, "state")
			topics = append(topics, subscribedTopic{fmt.Sprint("t", i), state, rapid.Int32Range(1, 3).Draw(r, "partitions")})
		}
		w := newTopicsWorld(t, rapid.SampledFrom([]string{"range", "roundrobin", "sticky"}).Draw(r, "assignor"), topics)
		for i := range rapid.SampledFrom([]int{0, 0, 0, 1, 2, 7}).Draw(r, "members outside the scope") {
			w.producers = append(w.producers, lane.Client{ID: fmt.Sprint("c", i), Host: "/h"})
		}
		for range 3 {
			w.resize(rapid.IntRange(1, 7).Draw(r, "members"))
			w.requireWork(r)
		}
		joins := w.joins
		w.Failover(true)
		w.resize(len(w.members))
		if w.producers == nil {
			require.Equal(r, joins, w.joins, "an election moves nothing")
		}
	})
}

// requireWork compares the members at work with the most that the group's assignor could employ.
func (w *topicsWorld) requireWork(t require.TestingT) {
	members, onKafka := len(w.members), 0
	places := 0
	for _, topic := range w.topics {
		if w.assignor == "range" {
			places = max(places, int(topic.Partitions))
		} else {
			places += int(topic.Partitions)
		}
	}
	crowded := places < members
	if !w.image().IsRange() {
		require.False(t, crowded, "no lanes")
		return
	}
	var busy []string
	for _, topic := range w.topics {
		require.NotContains(t, slices.Collect(maps.Values(w.owners(topic.Name))), keyrange.Worker(0), topic.Name)
		splits := crowded && topic.State == topicCommitted
		for _, other := range w.topics {
			if w.assignor == "range" && other.Partitions == topic.Partitions {
				require.Equal(t, w.owners(topic.Name), w.owners(other.Name), "joined topics")
				splits = splits && other.State == topicCommitted
			}
		}
		if w.producers == nil && splits {
			require.Equal(t, members, w.holders(topic.Name), topic.Name)
		} else if w.producers == nil {
			require.Equal(t, min(members, int(topic.Partitions)), w.holders(topic.Name), topic.Name)
		}
		if topic.State == topicQuiet {
			continue
		}
		busy = append(busy, topic.Name)
		if w.assignor == "range" {
			onKafka = max(onKafka, int(topic.Partitions))
		} else {
			onKafka += int(topic.Partitions)
		}
	}
	require.GreaterOrEqual(t, w.holders(busy...), min(members, onKafka), w.picture())
}

func TestAQuietJoinedTopicIsCutLikeTheBusyOne(t *testing.T) {
	for firstFetch, holders := range map[int64]int{10: 4, 0: 1} { // from offset 0 on, it has records that the group has yet to commit
		w := newTopicsWorld(t, "range", []subscribedTopic{{"a", topicCommitted, 1}, {"q", topicQuiet, 1}}, func(c *group.Config) { c.Lanes.Inspects = true })
		w.inspect = func(in *event.Inspection) {
			in.Complete, in.Unguarded = true, true
			for i := range in.Holdings {
				in.Holdings[i].Own, in.Holdings[i].Version = true, 11
				if h := &in.Holdings[i]; h.Topic == "q" {
					h.FirstKnown, h.First = true, firstFetch
				}
			}
			passChallenges(in)
		}
		w.resize(2)
		w.resize(4)
		require.Equal(t, holders, w.holders("a"), w.describe().Lanes.Notes)
		require.Equal(t, w.owners("a"), w.owners("q"))
	}
}

func TestASplitIsCalledOffWhenItsHoldersLeaveBeforeItBegins(t *testing.T) {
	w := newTopicsWorld(t, "sticky", []subscribedTopic{{"a", topicCommitted, 3}, {"b", topicCommitted, 3}, {"c", topicCommitted, 1}, {"q", topicQuiet, 2}})
	w.producers = []lane.Client{{ID: "c0", Host: "/h"}, {ID: "c1", Host: "/h"}}
	w.resize(7)
	w.resize(2)
	w.requireWork(t)
}

// subscribe restarts all members with other topics.
func (w *topicsWorld) subscribe(topics []subscribedTopic) {
	w.topics = topics
	for _, c := range w.members {
		w.rejoin(c)
	}
	for range 4 {
		w.resize(len(w.members))
	}
}

func TestAnAddedTopicThatTheDaemonMayNotReadStaysCopartitioned(t *testing.T) {
	topics := []subscribedTopic{{"a", topicCommitted, 1}, {"b", topicWithheld, 1}}
	w := newTopicsWorld(t, "range", topics)
	w.topics = topics[:1]
	w.resize(3)
	require.Equal(t, 3, w.holders("a"))
	w.subscribe(topics)
	require.Equal(t, w.owners("a"), w.owners("b"))

	topics[1].State = topicCommitted
	w.resize(3)
	require.Equal(t, 3, w.holders("a"))
	require.Equal(t, w.owners("a"), w.owners("b"))
}

func TestAKeyIsParkedBesideATopicThatTheDaemonMayNotRead(t *testing.T) {
	w := newTopicsWorld(t, "range", []subscribedTopic{{"a", topicCommitted, 1}, {"b", topicWithheld, 1}})
	w.resize(3)
	slot := slotOf(badKey)
	require.Zero(t, w.changePark(event.ChangePark{Topic: "a", Op: image.OpPark, Slot: slot}))
	w.resize(3)
	require.Subset(t, w.owners("a"), map[lane.Lane]keyrange.Worker{{Range: keyrange.Range{Lo: slot, Hi: slot}}: 0})
	joins := w.joins
	for range 4 {
		w.resize(3)
	}
	require.Equal(t, joins, w.joins, "the group settles")
}

// requireKeysMeet requires that one member has all of a partition number, in all topics, and that the group stays so.
func (w *topicsWorld) requireKeysMeet(t *testing.T) {
	t.Helper()
	joins := w.joins
	w.resize(len(w.members))
	w.Failover(true)
	w.resize(len(w.members))
	require.Equal(t, joins, w.joins, "the group settles")
	wholes := w.owners("b")
	for _, topic := range w.topics {
		for l, owner := range w.owners(topic.Name) {
			if l.Range.Size() > 1 { // not parked
				require.NotZero(t, owner)
				require.Equal(t, wholes[lane.Lane{Partition: l.Partition, Range: keyrange.Whole()}], owner, w.picture())
			}
		}
	}
}

func TestAddedTopicsAreCopartitionedBeforeTheirFirstCommit(t *testing.T) {
	topics := []subscribedTopic{{"a", topicCommitted, 2}, {"b", topicQuiet, 2}, {"c", topicQuiet, 2}}
	w := newTopicsWorld(t, "range", topics)
	w.topics = topics[:1]
	w.resize(5)
	w.subscribe(topics)
	w.requireKeysMeet(t)
	require.Equal(t, 2, w.holders("a"), "as on Kafka")

	for _, c := range w.members { // only the owners succeed
		for i := range 4 {
			w.do(&event.Commit{
				Req: w.Request("commit"), Version: 8, Group: w.group, MemberID: c.id, Generation: c.generation, Retention: -1,
				Topics: []image.OffsetTopic{{
					Name: topics[1+i/2].Name, ID: image.TopicID{9, byte(1 + i/2)},
					Partitions: []image.OffsetPartition{{Partition: int32(i % 2), Offset: 10, LeaderEpoch: -1}},
				}},
			})
		}
	}
	w.resize(5)
	w.resize(5)
	require.Equal(t, 5, w.holders("a"))
	require.Equal(t, w.owners("a"), w.owners("b"))
}

func TestAnUnreadableTopicIsCopartitionedBesideAPark(t *testing.T) {
	w := newTopicsWorld(t, "range", []subscribedTopic{{"a", topicCommitted, 1}, {"b", topicWithheld, 1}})
	w.resize(3)
	require.Zero(t, w.changePark(event.ChangePark{Topic: "a", Op: image.OpPark, Slot: slotOf(badKey)}))
	w.resize(3)
	w.requireKeysMeet(t)
}
