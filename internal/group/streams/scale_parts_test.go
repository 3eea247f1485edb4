package streams_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// keepingSource returns the first record of an application that keeps t and its store, and scales the tasks behind a repartition topic.
func (w *world) keepingSource() *scale.App {
	w.topic(regrouped, 5, 2)
	app := w.record()
	app.Inputs[0].Kept, app.Changelogs[0].Kept = 1, 1
	app.Inputs = append(app.Inputs, scale.Input{Topic: regrouped, ID: image.TopicID{15: 5}, Partitions: 2, Repartition: true})
	return app
}

func partedWorld(t *testing.T) *world {
	t.Helper()
	w := newWorld(t)
	w.store(w.keepingSource(), scale.Draining)
	w.enter(scale.Cut, scale.Copied, scale.Shown, scale.Open)
	return w
}

func TestAKeptSubtopologyNeitherWarmsUpNorGrows(t *testing.T) {
	w := newWorld(t)
	app := w.keepingSource()
	a := w.thread("a").join("e=2 {a0 a1 a0 a1}", with(regroups(regrouped)))
	w.store(app, scale.Warming)
	require.NoError(t, w.Leader.CheckScale(w.record()))
	require.Zero(t, w.status().ColdTasks)
	w.enter(scale.Draining)
	a.beat("e=2 {w0 w1}")
	a.beat("e=3", runs("w0 w1"))
	w.enter(scale.Cut, scale.Copied, scale.Shown, scale.Open)
	a.beat("e=4 {a0 a1 a0 a1 a2 a3}")
}

func TestANewSourceGetsTheFactorOfItsSubtopology(t *testing.T) {
	for subtopology, kept := range []int32{1, 0} {
		w := partedWorld(t)
		w.topic("u", 3, 2)
		release := regroups(regrouped)
		sub := &release.Subtopologies[subtopology]
		sub.Sources = append(sub.Sources, "u")
		a := w.thread("a").join("e=2 {w0 w1}", with(release))
		require.Equal(t, []scale.Input{{Topic: "u", ID: image.TopicID{15: 3}, Partitions: 2, Kept: kept}}, w.status().Unlisted)
		w.listInputs()
		a.beat("e=3 {a0 a1 a0 a1 a2 a3}")
	}
}

func TestNewInternalTopicsGetTheTasksOfTheirSubtopology(t *testing.T) {
	w := partedWorld(t)
	release := regroups(regrouped, "g-x-repartition")
	release.Subtopologies[0].Changelogs = append(release.Subtopologies[0].Changelogs, topology.InternalTopic{Name: "g-a-changelog"})
	release.Subtopologies[1].Changelogs = []topology.InternalTopic{{Name: "g-b-changelog"}}
	for _, name := range []string{"g-a-changelog", "g-b-changelog", "g-x-repartition"} {
		w.counts[name] = 0
	}
	var sizes []int32
	for _, missing := range w.thread("a").join("e=2 {} status 3", with(release)).last.Missing {
		sizes = append(sizes, missing.Partitions)
	}
	require.Equal(t, []int32{2, 4, 4}, sizes)
	require.ElementsMatch(t, []string{"t", "c", "g-a-changelog"}, w.status().Kept)
}

func TestAReleaseThatUnitesAKeptAndAScaledInputIsToldWhatHelps(t *testing.T) {
	w := partedWorld(t)
	release := regroups(regrouped)
	release.Subtopologies[0].RepartitionSources = release.Subtopologies[1].RepartitionSources
	release.Subtopologies = release.Subtopologies[:1]
	w.thread("a").join("e=2 {} status 2", with(release))
	require.Contains(t, w.status().Withheld, "reads t with 2 tasks and g-words-repartition with 4")
}

func TestANewSourceThatIsJoinedWithAFixedSizeIsKept(t *testing.T) {
	w := scaledWorld(t)
	w.topic("u", 3, 2)
	w.topic(regrouped, 5, 2)
	release := regroups(regrouped)
	sub := &release.Subtopologies[1]
	sub.Sources = []string{"u"}
	sub.RepartitionSources[0].Partitions = 2
	sub.Copartitions = []topology.Copartition{{Sources: []int16{0}, RepartitionSources: []int16{0}}}
	a := w.thread("a").join("e=2 {w0 w1 w2 w3}", with(release))
	w.checks(w.status().Waiting...)
	w.listInputs()
	a.beat("e=3 {a0 a1 a2 a3 a0 a1}")
}

func TestAKeptInputAndItsChangelogGrowAsOnKafka(t *testing.T) {
	w := partedWorld(t)
	w.topic("t", 1, 3)
	w.topic("c", 2, 3)
	w.thread("a").join("e=2 {a0 a1 a2 a0 a1 a2 a3}", with(regroups(regrouped)))
}

func TestAKeptChangelogHidesThePartitionsOfAnAbandonedAttempt(t *testing.T) {
	w := partedWorld(t)
	app := w.record()
	app.Changelogs[0].Grown = 4
	w.store(app, scale.Open)
	w.topic("c", 2, 4)
	w.thread("a").join("e=2 {a0 a1 a0 a1 a2 a3}", with(regroups(regrouped)))
}

func TestTheTopicOfAJoinIsRecreatedWithItsRealPartitions(t *testing.T) {
	const registrations = "g-j-subscription-registration-topic"
	for _, w := range []*world{scaledWorld(t), partedWorld(t)} {
		app := w.record()
		app.Inputs = append(app.Inputs, scale.Input{Topic: registrations, ID: image.TopicID{15: 6}, Partitions: 2, Repartition: true})
		w.store(app, scale.Open)
		w.counts[registrations] = 0
		missing := w.thread("a").join("e=2 {} status 3", with(regroups(registrations))).last.Missing
		require.Equal(t, []topology.InternalTopic{{Name: registrations, Partitions: 2, ReplicationFactor: -1}}, missing)
	}
}
