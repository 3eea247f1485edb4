package streams_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/streams"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

type request = event.StreamsHeartbeat

// Each fault is tried together with all later ones, which proves the order.
func TestARefusedJoinCreatesNoGroup(t *testing.T) {
	sub := func(h *request) *topology.Subtopology { return &h.Topology.Subtopologies[0] }
	faults := []struct {
		set  field
		want string
	}{
		{func(h *request) { sub(h).RepartitionSinks = []string{"__consumer_offsets"} }, "130 Use of Kafka internal topics __consumer_offsets in a Kafka Streams topology is prohibited."},
		{func(h *request) { sub(h).RepartitionSinks = []string{"a b"} }, "130 Topic names a b are not valid topic names."},
		{func(h *request) { sub(h).SourceRegexes = []string{".*"} }, "42 Regular expressions for source topics are not supported yet."},
		{func(h *request) { h.MemberID = " " }, "42 MemberId can't be empty."},
		{func(h *request) { h.Group = "" }, "42 GroupId can't be empty."},
		{func(h *request) { h.InstanceID = new("") }, "42 InstanceId can't be empty."},
		{rack(""), "42 RackId can't be empty."},
		{serves(strings.Repeat("h", streams.MaxMemberBytes)), "42 The member's ids, rack, endpoint and client tags have 65546 bytes, but at most 65536 are supported."},
		{func(h *request) { h.RebalanceTimeout = -1 }, "42 RebalanceTimeoutMs must be provided in first request."},
		{func(h *request) { h.Lists[tasks.Active] = 1 }, "42 ActiveTasks must be empty when (re-)joining."},
		{func(h *request) { h.Lists[tasks.Standby] = -1 }, "42 StandbyTasks must be empty when (re-)joining."},
		{func(h *request) { h.Lists[tasks.Warmup] = 1 }, "42 WarmupTasks must be empty when (re-)joining."},
		{func(h *request) { sub(h).Changelogs[0].Partitions = 3 }, "130 Changelog topic c must have an undefined partition count, but it is set to 3."},
		{func(h *request) { h.Topology.Epoch = -1 }, "130 The topology epoch is -1, but must not be negative."},
		{func(h *request) { sub(h).Sources = nil }, "130 No source topics found for subtopology 0"},
		{func(h *request) { h.Offsets = make([]tasks.Offset, 2) }, "42 Task offsets contain a duplicate entry for subtopology  and partition 0."},
	}
	w := newWorld(t)
	a := w.thread("a")
	for i, fault := range faults {
		var fields []field
		for j := len(faults) - 1; j >= i; j-- {
			fields = append(fields, faults[j].set)
		}
		a.join(fault.want, fields...)
	}
	a.join("42 Topology must be non-null when (re-)joining.", with(nil))
	a.join("42 The request has more than 200000 task offsets.", func(h *request) { h.EndOffsets = make([]tasks.Offset, streams.MaxTaskOffsets+1) })
	a.join("130 The topology has 1048595 bytes, but at most 1048576 are supported.", func(h *request) { sub(h).ID = strings.Repeat("x", streams.MaxTopologyBytes+2) })
	require.Nil(t, w.Leader.Image().Group("g"))
	require.Nil(t, w.Leader.Volatile("g"))
}

func TestRefusedHeartbeats(t *testing.T) {
	w := newWorld(t, func(c *group.Config) { c.Streams.MaxSize = 1 })
	a := w.thread("a")
	a.beat("69 Streams group g not found.", epoch(1))
	a.beat("69 Group g not found.", epoch(-1))
	a.join("e=2 {a0 a1}")
	a.beat("42 InstanceId can't be null.", epoch(-2))
	a.beat("42 MemberEpoch is -3, but must be greater than or equal to -2.", epoch(-3))
	a.beat("42 If one task-type is non-null, all must be non-null.", func(h *request) { h.Lists[tasks.Standby] = 0 })
	a.beat("42 Topology can only be provided when (re-)joining.", with(reads("t")))
	a.beat("42 Task 2 for subtopology 0 is invalid. Number of tasks for this subtopology: 2", runs("s2"))
	a.beat("42 Subtopology 7 does not exist in the topology.", func(h *request) { h.Report(tasks.Roles{{{Subtopology: "7"}}}) })
	a.beat("42 Task offsets contain a duplicate entry for subtopology 0 and partition 1.", restored(1, 0, 0), restored(1, 1, 1))
	b := w.thread("b").join("81 The streams group has reached its maximum capacity of 1 members.")
	b.beat("25 Member b is not a member of group g.", epoch(2))
	b.beat("25 Member b is not a member of group g.", epoch(-1))
	w.shows("Stable 2 2")

	w.topic("t", 8, 1)
	w.topic("c", 9, 1)
	a.beat("e=2 {a0}", runs("a0 a1")) // task 1 has ceased to exist, but the member holds it
	a.leave(runs("a9"))
}

func TestATopologyMayFailOnceItsSourcesExist(t *testing.T) {
	w := newWorld(t)
	topo := reads("u")
	topo.Subtopologies[0].RepartitionSources = []topology.InternalTopic{{Name: "r"}}
	a := w.thread("a").join("e=2 {} status 1", with(topo))
	w.topic("u", 3, 2)
	a.beat("130 Failed to compute number of partitions for all repartition topics, because a repartition source topic is never used as a sink topic.")
	w.shows("NotReady 2 2")
}

func TestAFollowerAsksForARetry(t *testing.T) {
	w := newWorld(t)
	w.TakeEffects(w.Leader.Resign())
	w.thread("a").join("14").join("42 RackId can't be empty.", rack(""))
	require.Equal(t, image.CoordinatorLoadInProgress, w.describe().Code)
}

// A thread reports a task once it has started it. By then the task may have been revoked, and have ceased to exist.
func TestALateReportOfAVanishedTaskIsNotFatal(t *testing.T) {
	for name, beatsBetween := range map[string]bool{"as the topics change": false, "afterwards": true} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			a := w.thread("a").join("e=2 {a0 a1}")
			w.topic("t", 1, 0)
			a.beat("e=3 {} status 1", runs(""))
			w.topic("t", 8, 1)
			w.topic("c", 9, 1)
			if beatsBetween {
				a.beat("e=4 {a0}")
			}
			a.beat("e=4 {a0}", runs("a0 a1"))
		})
	}
}
