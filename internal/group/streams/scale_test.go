package streams_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

func TestAScalingWarmsUpPausesAndResumes(t *testing.T) {
	w := newWorld(t)
	a, b := w.pair([]field{serves("a")}, []field{serves("b")})
	w.enter(scale.Copying)
	w.topic("c", 2, 4)
	w.enter(scale.Warming)
	require.Equal(t, 2, w.status().ColdTasks)
	a.beat("e=4 {a0 w2}")
	b.beat("e=4 {a1 w3}")
	a.beat("e=4", runs("a0 w2"), restored(2, 1_000_000, 1_000_000))
	b.beat("e=4", runs("a1 w3"), restored(3, 5, 1_000_000))
	require.Equal(t, 1, w.status().ColdTasks)
	b.beat("e=4", restored(3, 999_999, 1_000_000))
	require.Zero(t, w.status().ColdTasks)

	w.enter(scale.Draining)
	a.beat("e=4 {w0 w2}")
	b.beat("e=4 {w1 w3}")
	require.Equal(t, image.None, w.commit("a", 4, 0))
	a.beat("e=5", runs("w0 w2"))
	require.Contains(t, w.status().Undrained, `"b"`)
	require.False(t, w.store(w.record(), scale.Cut))
	require.Equal(t, image.None, w.stage("b", 4, 1))
	b.beat("e=5", runs("w1 w3"))
	require.Equal(t, []event.EndpointPartitions{{Endpoint: image.Endpoint{Host: "a", Port: 80}}, {Endpoint: image.Endpoint{Host: "b", Port: 80}}},
		b.last.Endpoints)
	require.Contains(t, w.status().Undrained, "transaction")
	w.Step(event.TxnsEnded{Decisions: []image.Decision{{Txn: image.Txn{TransactionalID: "txn"}, Verdict: image.TxnCommitted}}})

	w.enter(scale.Cut)
	require.Equal(t, image.UnknownMemberID, w.commit("a", 5, 0))
	for range 100 {
		w.Advance(30 * time.Second)
		a.beat("e=5")
		b.beat("e=5")
	}
	w.enter(scale.Copied, scale.Shown, scale.Open)
	w.Failover(false)
	require.Equal(t, image.StaleMemberEpoch, w.commit("a", 5, 0), "a task that was started too late to be held")
	a.beat("e=6 {a0 a2}")
	b.beat("e=6 {a1 a3}")
	require.Equal(t, []int32{1, 3}, b.last.Endpoints[1].Active[0].Partitions)
	require.Equal(t, image.StaleMemberEpoch, w.commit("a", 4, 0), "from before the switch")
	require.Equal(t, image.None, w.stage("a", 6, 0, 2))
}

func TestAnAbandonedScalingLeavesTheApplicationRunning(t *testing.T) {
	w := newWorld(t)
	a := w.thread("a").join("e=2 {a0 a1}")
	w.enter(scale.Draining)
	w.topic("c", 2, 4)
	a.beat("e=2 {w0 w1}")
	a.beat("e=3 {w0 w1 w2 w3}", runs("w0 w1"))
	w.enter(scale.Open)
	a.beat("e=3 {w0 w1}", runs("w0 w1 w2 w3"))
	a.beat("e=3 {w0 w1}", runs("w0 w1 w2 w3"))
	a.beat("e=4 {a0 a1}", runs("w0 w1"))
	a.leave()
	w.thread("b").join("e=6 {a0 a1}", client("outside"))
}

func TestAScalingWaitsForNoAssignmentIntervalOrAbsentMember(t *testing.T) {
	w := newWorld(t, func(c *group.Config) { c.Streams.AssignmentInterval = 15 * time.Second })
	a, again := w.thread("a"), w.thread("again")
	a.instance, again.instance = new("i"), new("i")
	a.join("e=2 {a0 a1}").beat("e=-2", epoch(event.EpochAway))
	w.enter(scale.Draining, scale.Cut)
	again.join("e=3 {w0 w1}")
}

func TestAScalingWaitsForAnAssignmentInFlight(t *testing.T) {
	w := newWorld(t)
	w.thread("a").join("e=2 {a0 a1}").leave()
	w.Hold = true
	w.thread("b").join("delayed")
	w.enter(scale.Draining)
	require.NotEmpty(t, w.status().Undrained)
}

func TestAScaledChangelogCountsAlthoughABrokerShowsItsOldSize(t *testing.T) {
	w := scaledWorld(t)
	w.topic("c", 2, 2)
	w.thread("a").join("e=2 {a0 a1 a2 a3}")
}

func TestAScaledApplicationStopsWhenAnInputChanges(t *testing.T) {
	for why, change := range map[string]func(*world){
		"has grown from 2 to 3": func(w *world) { w.topic("t", 1, 3) },
		"was recreated":         func(w *world) { w.topic("t", 9, 2) },
	} {
		w := scaledWorld(t)
		a := w.thread("a").join("e=2 {a0 a1 a2 a3}")
		change(w)
		a.beat("e=2 {w0 w1 w2 w3}")
		require.Contains(t, w.status().Withheld, why)
		require.Len(t, w.noticed(event.TasksWithheld), 1)

		w = scaledWorld(t)
		c := w.classic("c")
		c.lead(0, 1, 2, 3)
		change(w)
		c.drain()
		require.Contains(t, w.status().Withheld, why)
	}
}

func TestNewInputsOfAScaledApplicationGetItsFactorFirst(t *testing.T) {
	w := scaledWorld(t)
	w.topic("u", 3, 2)
	w.checks(scale.Trait{Kind: scale.Joins, Topics: []string{"t", "u"}})
	later := joins("t", "u")
	later.Subtopologies[0].RepartitionSinks = []string{"r"}
	later.Subtopologies = append(later.Subtopologies, topology.Subtopology{
		ID: "1", RepartitionSources: []topology.InternalTopic{{Name: "r"}}, Changelogs: []topology.InternalTopic{{Name: "d"}},
	})
	a := w.thread("a").join("e=2 {} status 3", with(later))
	require.Equal(t, []topology.InternalTopic{{Name: "d", Partitions: 4, ReplicationFactor: -1}, {Name: "r", Partitions: 2, ReplicationFactor: -1}},
		a.last.Missing)
	w.topic("d", 4, 4)
	w.topic("r", 5, 2)
	a.beat("e=3 {w0 w1 w2 w3 w0 w1 w2 w3}")
	require.Len(t, w.status().Unlisted, 2)
	w.listInputs()
	a.beat("e=4 {a0 a1 a2 a3 a0 a1 a2 a3}")
}

func TestAScalingIsRefusedForItsGroups(t *testing.T) {
	for why, prepare := range map[string]func(*world){
		"outside the scope": func(w *world) { w.thread("a").join("e=2 {a0 a1}", client("other")) },
		`group "h" is in the scope`: func(w *world) {
			w.thread("a").join("e=2 {a0 a1}", func(h *event.StreamsHeartbeat) { h.Group = "h" })
		},
		`also reads "u"`:  func(w *world) { w.thread("a").join("e=2 {a0 a1}", with(reads("t", "u"))) },
		"would not start": func(w *world) { w.thread("a").join("e=2 {a0 a1}", with(joins("t", "u"))).leave() },
		"version 11": func(w *world) {
			c := w.classic("c")
			c.version = 10
			c.lead(0, 1)
		},
		"Kafka Streams library": func(w *world) {
			c := w.classic("c")
			c.assignor = "range"
			c.lead(0, 1)
		},
	} {
		w := newWorld(t)
		w.topic("u", 3, 2)
		require.NoError(t, w.Leader.CheckScale(w.record()))
		prepare(w)
		require.ErrorContains(t, w.Leader.CheckScale(w.record()), why)
	}
}

func TestAScaledApplicationKeepsItsScopeToItself(t *testing.T) {
	w := newWorld(t)
	refused := func(streams, classic image.Code) {
		t.Helper()
		for _, set := range []field{client("other"), func(h *event.StreamsHeartbeat) { h.Group = "h" }} {
			a := w.thread("a")
			require.Contains(t, a.hear(a.send(a.joining, set)), "scope")
			require.Equal(t, streams, a.last.Code)
		}
		c := w.classic("c")
		c.assignor = "range"
		require.Equal(t, classic, c.joined(c.join()).Code)
		require.Equal(t, streams, ask[*event.ConsumerHeartbeatResult](w, func(req event.ReqID) event.Event {
			return &event.ConsumerHeartbeat{Req: req, Group: "g", Client: inScope}
		}).Code)
	}
	w.enter(scale.Draining)
	refused(image.CoordinatorLoadInProgress, image.CoordinatorLoadInProgress)
	w.finish()
	refused(image.InvalidRequest, image.InconsistentGroupProtocol)
}

func TestToolsChangeAllTasksOfAScaledPartitionAndNoneDuringTheSwitch(t *testing.T) {
	w := newWorld(t, func(c *group.Config) { c.OffsetsRetention = time.Minute })
	deleteOffset := func() image.Code {
		return ask[event.DeleteOffsetsResult](w, func(req event.ReqID) event.Event {
			return event.DeleteOffsets{Req: req, Group: "g", Topics: []image.PartitionSet{{Topic: "t", Partitions: []int32{0}}}}
		}).Code
	}
	deleteGroup := func() image.Code {
		return ask[event.DeleteGroupsResult](w, func(req event.ReqID) event.Event {
			return event.DeleteGroups{Req: req, Groups: []string{"g"}}
		}).Groups[0].Code
	}
	require.Equal(t, image.None, w.commit("", -1, 0))
	require.Equal(t, []string{"t"}, w.status().Inputs)
	w.enter(scale.Draining, scale.Cut)
	require.Equal(t, image.UnknownMemberID, w.commit("", -1, 1))
	require.Equal(t, image.UnknownMemberID, w.stage("", -1, 1))
	require.Equal(t, image.NonEmptyGroup, deleteOffset())
	require.Equal(t, image.NonEmptyGroup, deleteGroup())
	w.Advance(time.Hour)
	w.finish()
	require.Equal(t, map[int32]int64{0: 7, 2: 7}, w.offsets())
	require.Equal(t, image.None, w.commit("", -1, 1))
	require.Equal(t, image.None, deleteOffset())
	require.Equal(t, map[int32]int64{1: 7, 3: 7}, w.offsets())

	require.Equal(t, image.None, deleteGroup())
	w.thread("a").join("e=2 {a0 a1 a2 a3}")
	require.Equal(t, "a0 a1 a2 a3", rolesText(w.describe().Streams.Members[0].Assigned))
	require.Equal(t, "a0 a1", rolesText(ask[event.DescribeResult](w, func(req event.ReqID) event.Event {
		return event.DescribeStreams{Req: req, Groups: []string{"g"}, Client: image.Client{ID: "tool"}}
	}).Groups[0].Streams.Members[0].Assigned))
}

func TestNoInternalTopicIsCreatedForAFactorThatAScalingReplaces(t *testing.T) {
	w, later := newWorld(t), reads("t")
	later.Subtopologies[0].Changelogs = []topology.InternalTopic{{Name: "c"}, {Name: "d"}}
	w.enter(scale.Draining, scale.Cut)
	a := w.thread("a").join("e=2 {} status 3", with(later))
	require.Empty(t, a.last.Missing)
	w.finish()
	a.beat("e=3 status 3")
	require.EqualValues(t, 4, a.last.Missing[0].Partitions)
}

func TestATaskStaysWithItsStateWhenAMemberJoinsDuringAScaling(t *testing.T) {
	w := newWorld(t, func(c *group.Config) { c.Streams.Warmups = 2 })
	a := w.thread("a").join("e=2 {a0 a1}")
	w.topic("c", 2, 4)
	w.enter(scale.Draining)
	a.beat("e=2 {w0 w1}")
	a.beat("e=3 {w0 w1 w2 w3}", runs("w0 w1"))
	w.thread("b").join("e=4 {}")
	w.finish()
	a.beat("e=5 {a0 a1 a2 a3}")
}
