package streams_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

const regrouped = "g-words-repartition"

// regroups reads t, and writes and reads repartition topics.
func regroups(names ...string) *topology.Topology {
	t, reader := reads("t"), topology.Subtopology{ID: "1"}
	t.Subtopologies[0].RepartitionSinks = names
	for _, name := range names {
		reader.RepartitionSources = append(reader.RepartitionSources, topology.InternalTopic{Name: name})
	}
	t.Subtopologies = append(t.Subtopologies, reader)
	return t
}

func TestALaterRepartitionTopicHasAPartitionForEachTask(t *testing.T) {
	w := scaledWorld(t)
	w.counts[regrouped] = 0
	a := w.thread("a").join("e=2 {} status 3", with(regroups(regrouped)))
	require.EqualValues(t, 4, a.last.Missing[0].Partitions)
	w.topic(regrouped, 5, 4)
	a.beat("e=3 {a0 a1 a2 a3 a0 a1 a2 a3}")

	next := w.record()
	require.NoError(t, w.Leader.CheckScale(next), "as for a change of the client ids")
	next.Target = 4
	require.ErrorIs(t, w.Leader.CheckScale(next), scale.ErrRefused)
	next.Inputs = append([]scale.Input{{Topic: regrouped, ID: image.TopicID{15: 5}, Partitions: 4, Base: 2}}, next.Inputs...)
	require.NoError(t, w.Leader.CheckScale(next))
}

func TestARepartitionTopicFromBeforeTheScalingGetsTheFactorBesideALaterOne(t *testing.T) {
	w := scaledWorld(t)
	w.topic("g-old-repartition", 4, 2)
	w.topic(regrouped, 5, 4)
	a := w.thread("a").join("e=2 {w0 w1 w2 w3}", with(regroups("g-old-repartition", regrouped)))
	require.Len(t, w.status().Unlisted, 1)
	w.listInputs()
	a.beat("e=3 {a0 a1 a2 a3 a0 a1 a2 a3}")
}

func TestNoInternalTopicIsCreatedBeforeAGrowthIsFollowed(t *testing.T) {
	w := scaledWorld(t)
	w.counts[regrouped] = 0
	w.topic("t", 1, 3)
	require.Empty(t, w.thread("a").join("e=2 {} status 3", with(regroups(regrouped))).last.Missing)
	require.Equal(t, []scale.Input{{Topic: "t", ID: image.TopicID{15: 1}, Partitions: 3}}, w.status().Changed)
	require.Equal(t, []string{"c", regrouped}, w.status().Internal)
}

// The last task is on its way from a member of the old release, which owns no partition of the new source.
func TestARollingDeployAddsASourceToTheTasksOfAScaledApplication(t *testing.T) {
	w := scaledWorld(t)
	w.topic("u", 3, 2)
	a, old := w.classic("a"), w.classic("old")
	a.topics = []string{"t", "u"}
	a.paused(a.join())
	w.listInputs()
	old.owned = []int32{2, 3}
	old.join()
	a.joined(a.join())
	first := consumerproto.EncodeAssignment([]image.PartitionSet{{Topic: "t", Partitions: []int32{0, 1}}, {Topic: "u", Partitions: []int32{0, 1}}})
	require.Equal(t, image.None, ask[event.SyncResult](w, func(req event.ReqID) event.Event {
		return event.Sync{Req: req, Group: "g", MemberID: a.id, Generation: a.generation, Assignments: []image.Assignment{{MemberID: a.id, Bytes: first}}}
	}).Code)
}
