package streams_test

import (
	"slices"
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

func TestLaterWindowsBehindARepartitionTopicNeedConsentWithOnePartition(t *testing.T) {
	for name, tt := range map[string]struct {
		partitions, subtopology int32
		policy                  string
		held                    bool
	}{
		"behind":         {1, 1, "compact,delete", true},
		"beside":         {1, 0, "compact,delete", false},
		"no windows":     {1, 1, "compact", false},
		"two partitions": {2, 1, "compact,delete", false},
	} {
		t.Run(name, func(t *testing.T) {
			w := scaledWorld(t)
			w.topic("u", 3, tt.partitions)
			app := w.record()
			app.Inputs = append(app.Inputs, scale.Input{Topic: "u", ID: image.TopicID{15: 3}, Partitions: tt.partitions})
			w.store(app, scale.Open)
			release := regroups(regrouped)
			release.Subtopologies[0].Sources = []string{"t", "u"}
			sub := &release.Subtopologies[tt.subtopology]
			sub.Changelogs = append(sub.Changelogs, topology.InternalTopic{Name: "g-hourly-changelog", Configs: []topology.Config{{Key: "cleanup.policy", Value: tt.policy}}})
			w.counts[regrouped], w.counts["g-hourly-changelog"] = 0, 0
			a := w.thread("a").join("e=2 {} status 3", with(release))
			if tt.held {
				require.Empty(t, a.last.Missing)
				require.Contains(t, w.status().Withheld, "streams scale g --factor 2 --accept-late-records")
				app = w.record()
				app.AcceptsLate = true
				w.store(app, scale.Open)
			} else {
				require.Len(t, a.last.Missing, 2)
			}
			require.Empty(t, w.status().Withheld)
		})
	}
}

// The record lists a new source only once the internal topics exist.
func TestLaterWindowsNeedConsentIfTheirOwnReleaseAddsTheOnlyPartition(t *testing.T) {
	const hourly = "g-hourly-changelog"
	for name, tt := range map[string]struct {
		partitions   int32
		parted, held bool
	}{"one partition": {1, false, true}, "beside a kept part": {1, true, true}, "two partitions": {2, false, false}} {
		t.Run(name, func(t *testing.T) {
			w := scaledWorld(t)
			w.topic("u", 3, tt.partitions)
			keep := func(topic string, id byte) {
				app := w.record()
				app.Inputs = slices.Insert(app.Inputs, 1, scale.Input{Topic: topic, ID: image.TopicID{15: id}, Partitions: 1, Kept: 1})
				app.Parted = true
				require.NoError(t, w.Leader.CheckScale(app))
				require.True(t, w.store(app, scale.Open))
			}
			if tt.parted {
				keep("v", 4)
			}
			release := reads("t")
			release.Subtopologies = append(release.Subtopologies,
				topology.Subtopology{ID: "1", Sources: []string{"u"}, RepartitionSinks: []string{regrouped}},
				topology.Subtopology{
					ID: "2", RepartitionSources: []topology.InternalTopic{{Name: regrouped}},
					Changelogs: []topology.InternalTopic{{Name: hourly, Configs: []topology.Config{{Key: "cleanup.policy", Value: "compact,delete"}}}},
				})
			w.counts[regrouped], w.counts[hourly] = 0, 0
			a := w.thread("a").join("e=2 {} status 3", with(release))
			if !tt.held {
				require.Len(t, a.last.Missing, 2)
				return
			}
			require.Empty(t, a.last.Missing)
			require.Contains(t, w.status().Withheld, "streams scale g --factor 2 --accept-late-records")
			keep("u", 3)
			require.Empty(t, w.status().Withheld)
		})
	}
}
