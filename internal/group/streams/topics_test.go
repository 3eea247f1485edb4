package streams_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

func TestAMissingSourceNeedsKafkasWord(t *testing.T) {
	w := newWorld(t)
	w.away = true
	a := w.thread("a").join("e=2 {}", with(reads("u")))
	require.True(t, a.last.NotReady)
	w.shows("NotReady 2 2")

	w.away = false
	a.beat("e=2 status 1")
	require.Equal(t, 5*time.Second, a.last.Interval, "the client stops after two intervals")
	a.beat("e=2 status 1")
	require.Equal(t, []string{"Source topics u are missing."}, w.noticed(event.TopologyNotReady))
	require.Equal(t, a.last.Statuses, w.describe().Streams.Statuses)

	w.topic("u", 3, 2)
	a.beat("e=3 {a0 a1}")
	require.False(t, a.last.NotReady)
}

func TestInternalTopicsAreCreatedByTheSender(t *testing.T) {
	w := newWorld(t)
	topo := reads("t")
	topo.Subtopologies[0].Changelogs[0] = topology.InternalTopic{Name: "d", ReplicationFactor: 3, Configs: []topology.Config{{Key: "k", Value: "v"}}}
	a := w.thread("a").join("e=2 {} status 3", with(topo))
	require.Equal(t, []topology.InternalTopic{{Name: "d", Partitions: 2, ReplicationFactor: 3, Configs: []topology.Config{{Key: "k", Value: "v"}}}}, a.last.Missing)
	require.Equal(t, 200*time.Millisecond, a.last.Interval)
	w.Advance(10 * time.Second)
	a.beat("e=2 status 3")
	require.Equal(t, time.Second, a.last.Interval, "each of these heartbeats queries Kafka")
	topics, _, _ := w.Leader.Image().AssignedTopics("g")
	require.Equal(t, []string{"d", "t"}, topics)

	w.Hold = true
	w.topic("d", 3, 2)
	req := a.send()
	w.Release()
	require.Equal(t, "e=3 {a0 a1}", a.hear(req), "the heartbeat waits for the topic's record")

	w.topic("d", 3, 0)
	a.beat("e=3 {} status 3")
	require.Len(t, a.last.Missing, 1)
}

func TestTasksStayUntilKafkaConfirmsAMismatch(t *testing.T) {
	w := newWorld(t)
	w.topic("u", 3, 2)
	a := w.thread("a").join("e=2 {a0 a1}", with(joins("t", "u")))
	w.topic("t", 1, 3)
	w.away = true
	w.Failover(true)
	a.beat("e=2 {a0 a1}")
	require.True(t, a.last.NotReady)
	w.thread("b").join("e=2 {}", with(joins("t", "u")))
	a.beat("e=2")

	w.away = false
	a.beat("e=2 {} status 2")
	require.Equal(t, "Following topics do not have the same number of partitions: [{t=3, u=2}]", a.last.Statuses[0].Detail)
}

func TestAnImageThatDiffersFromKafkasAnswerGivesNoStatus(t *testing.T) {
	w := newWorld(t)
	w.topic("u", 3, 2)
	a := w.thread("a").join("e=2 {a0 a1}", with(joins("t", "u")))
	w.Hold = true
	w.topic("u", 3, 3)
	w.topic("t", 1, 3)
	w.topic("c", 2, 3)
	req := a.send()
	w.FailNext()
	w.Release()
	require.Equal(t, "e=2", a.hear(req))
	w.topic("u", 3, 3)
	a.beat("e=3 {a0 a1 a2}")
}

func TestAJoinWithAGrownViewIsRefused(t *testing.T) {
	w := newWorld(t)
	w.layouts["v"] = "1x2"
	w.topic("v", 3, 2)
	a := w.thread("a").join("e=2 {a0 a1}", with(joins("t", "v")))
	require.Equal(t, "g", w.Leader.ReaderOf("v", image.TopicID{15: 3}))

	w.layouts["v"] = "1x2,2x2"
	w.Apply(&image.ViewGrowth{Name: "v", ID: image.TopicID{15: 3}, First: 2, Size: 4, Starts: []int64{5}})
	start, _ := w.Leader.Image().Group("g").Committed("v", image.TopicID{15: 3}, 3)
	require.Equal(t, int64(5), start.Offset, "the new partitions start at the log start")
	w.topic("v", 3, 4)
	w.topic("t", 1, 4)
	w.topic("c", 2, 4)
	a.beat("e=2 {} status 2")

	a.leave()
	require.Empty(t, w.Leader.ReaderOf("v", image.TopicID{15: 3}))
}

func TestAMergeWithASmallerTopicIsReported(t *testing.T) {
	w := newWorld(t)
	w.topic("u", 3, 1)
	w.thread("a").join("e=2 {a0 a1}", with(reads("t", "u")))
	require.Len(t, w.noticed(event.TasksWillStall), 1)
}

func TestOnlyAnEmptyGroupTakesANewTopology(t *testing.T) {
	w := newWorld(t)
	w.topic("u", 3, 2)
	numbered := func(epoch int32, source string) field {
		topo := reads(source)
		topo.Epoch = epoch
		return with(topo)
	}
	a := w.thread("a").join("e=2 {a0 a1}", numbered(2, "t"))
	b := w.thread("b")
	b.join("42 Topology updates are not supported yet.", numbered(2, "u"))
	b.join("42 Topology updates are not supported yet.", numbered(3, "t"))
	b.join("e=3 {} status 0", numbered(1, "u"))
	require.Equal(t, "The member's topology epoch 1 is behind the group's topology epoch 2.", b.last.Statuses[0].Detail)
	a.leave()
	b.leave()

	w.Hold = true
	req := b.send(b.joining, numbered(0, "u"))
	w.FailNext()
	w.Release()
	require.Equal(t, "15", b.hear(req))
	require.Equal(t, []string{"t"}, w.describe().Streams.Topology.Sources())
	b.join("e=6 {a0 a1}", numbered(0, "u"))
	require.Equal(t, []string{"u"}, w.describe().Streams.Topology.Sources())
}

func TestShutdownLastsUntilNoMemberRuns(t *testing.T) {
	w := newWorld(t)
	a, b := w.pair(nil, nil)
	a.leave(shutdown)
	w.Failover(true)
	b.beat("e=4 {a0 a1} status 4", shutdown)
	require.Equal(t, "Streams group member a encountered a fatal error and requested a shutdown for the entire application.", b.last.Statuses[0].Detail)
	c := w.thread("c")
	c.instance = new("i")
	c.join("e=5 {} status 4")
	b.leave()
	c.beat("e=-2", epoch(event.EpochAway))
	c.join("e=6 {a0 a1}")
}

func TestMissingClientTags(t *testing.T) {
	w := newWorld(t)
	w.config.RackTags = []string{"zone"}
	a := w.thread("a").join("e=2 {a0 a1} status 6")
	require.Equal(t, "Missing required client tags for rack-aware standby assignment: [zone]. Configure them via 'client.tag.<tagKey>' in your Streams config.",
		a.last.Statuses[0].Detail)
	a.beat("e=2", func(h *event.StreamsHeartbeat) { h.Version = 0 })
	a.beat("e=3", func(h *event.StreamsHeartbeat) { h.Tags = []image.ClientTag{{Key: "zone", Value: "z"}} })
}
