package streams_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

const newJoin = "g-j-subscription-registration-topic"

func newSource(partitions, kept int32) []scale.Input {
	return []scale.Input{{Topic: "u", ID: image.TopicID{15: 3}, Partitions: partitions, Kept: kept}}
}

// Only with several partitions must the producers already write the bytes of the application's serde.
func TestANewSourceOfOnePartitionThatIsJoinedWithAnInternalTopicIsKept(t *testing.T) {
	for _, c := range []struct {
		name             string
		partitions, kept int32
		joined           bool
		tasks            int32
	}{{"joined", 1, 1, true, 1}, {"several partitions", 2, 0, true, 4}, {"merged", 1, 0, false, 4}} {
		t.Run(c.name, func(t *testing.T) {
			w := scaledWorld(t)
			w.topic("u", 3, c.partitions)
			w.counts[newJoin] = 0
			release := regroups(newJoin)
			sub := &release.Subtopologies[1]
			sub.Sources = []string{"u"}
			if c.joined {
				sub.Copartitions = []topology.Copartition{{Sources: []int16{0}, RepartitionSources: []int16{0}}}
			}
			a := w.thread("a").join("e=2 {} status 3", with(release))
			require.Equal(t, []topology.InternalTopic{{Name: newJoin, Partitions: c.tasks, ReplicationFactor: -1}}, a.last.Missing)

			w = scaledWorld(t)
			w.topic("u", 3, c.partitions)
			w.topic(newJoin, 5, c.tasks)
			w.thread("a").join("e=2 {w0 w1 w2 w3}", with(release))
			require.Equal(t, newSource(c.partitions, c.kept), w.status().Unlisted)
		})
	}
}

func TestAClassicReleaseWithANewInternalTopicKeepsItsNewSourceOfOnePartition(t *testing.T) {
	for internal, kept := range map[string]int32{newJoin: 1, "g-new-repartition": 1, regrouped: 0} {
		w := scaledWorld(t)
		w.topic("u", 3, 1)
		w.topic(regrouped, 5, 4)
		w.counts[newJoin], w.counts["g-new-repartition"] = 0, 0
		a := w.classic("a")
		a.topics = []string{"t", "u", internal}
		a.paused(a.join())
		require.Equal(t, newSource(1, kept), w.status().Unlisted, internal)
	}
}

// The source may as well be joined with v by key, and a kept one would then stop the group leader.
func TestAClassicForeignKeyJoinBesideADividedPartitionWaitsForTheOperator(t *testing.T) {
	release := func(internal string) (*world, *classicThread) {
		w := scaledWorld(t)
		w.topic("u", 3, 1)
		w.topic("v", 4, 1)
		w.counts[internal] = 0
		app := w.record()
		app.Inputs = append(app.Inputs, scale.Input{Topic: "v", ID: image.TopicID{15: 4}, Partitions: 1})
		require.True(t, w.store(app, scale.Open))
		a := w.classic("a")
		a.topics = []string{"t", "u", "v", internal}
		a.paused(a.join())
		return w, a
	}
	w, _ := release("g-new-repartition")
	require.Equal(t, newSource(1, 0), w.status().Unlisted)

	for _, kept := range []int32{0, 1} {
		w, a := release(newJoin)
		require.Empty(t, w.status().Unlisted)
		require.Contains(t, w.status().Withheld, "coordinatord streams scale g --factor 2 --input u=keep")
		app := w.record()
		app.Inputs = slices.Insert(app.Inputs, 1, newSource(1, kept)...)
		require.NoError(t, w.Leader.CheckScale(app))
		require.True(t, w.store(app, scale.Copying))
		a.beat(image.None) // a daemon may not show the new count yet
		w.enter(scale.Open)
		a.beat(image.RebalanceInProgress)
		a.lead(0, 1, 2, 3)
	}
}

// The daemon may have kept v by itself. Divided, u could not be joined with it, and the group leader would fail.
func TestAClassicSourceOfOnePartitionIsKeptIfAllOthersOfThatSizeAre(t *testing.T) {
	for _, kept := range []int32{0, 1} {
		w := scaledWorld(t)
		w.topic("u", 3, 1)
		w.topic("v", 4, 1)
		app := w.record()
		app.Inputs = append(app.Inputs, scale.Input{Topic: "v", ID: image.TopicID{15: 4}, Partitions: 1, Kept: kept})
		require.True(t, w.store(app, scale.Open))
		a := w.classic("a")
		a.topics = []string{"t", "u", "v"}
		a.paused(a.join())
		require.Equal(t, newSource(1, kept), w.status().Unlisted)
	}
}
