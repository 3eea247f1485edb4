package mover

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

const byPage = "app-pages" + repartition

// newChain returns an application whose first sub-topology reads orders, and whose second reads a repartition topic.
func newChain(t *testing.T) (a *scaled, first, second *topology.Subtopology) {
	a = newStopped(t, 1)
	a.reads("orders", by(user))
	a.repartitions("pages")
	a.storeTopology(topology.Subtopology{ID: "0", Sources: []string{"orders"}, RepartitionSinks: []string{byPage}},
		topology.Subtopology{ID: "1", RepartitionSources: internalTopics("pages" + repartition)})
	return a, &a.stored.Subtopologies[0], &a.stored.Subtopologies[1]
}

func (a *scaled) hasIn(sub *topology.Subtopology, store string, kind Kind, all []keyed) {
	a.has(store, kind, all)
	sub.Changelogs = append(sub.Changelogs, internalTopics(store+changelog)...)
}

func composite(n int) string { return user(n) + "|book" }

func (a *scaled) proposes(flags ...string) {
	a.t.Helper()
	s, err := a.command(nil).plan(2)
	require.ErrorContains(a.t, err, spoken(flags[len(flags)-1:]))
	require.Equal(a.t, flags, s.Report().MissingFlags, err)
	require.True(a.t, s.Report().FlagsSuffice, err)
}

func tasksOf(r Report) (tasks [][2]int32) {
	for _, sub := range r.Subtopologies {
		tasks = append(tasks, [2]int32{sub.TasksBefore, sub.Tasks})
	}
	return tasks
}

func TestEachObstacleIsOfferedKeep(t *testing.T) {
	for name, tt := range map[string]struct {
		add  func(a *scaled, first, second *topology.Subtopology)
		flag string
	}{
		"composite keys": {func(a *scaled, first, _ *topology.Subtopology) {
			a.hasIn(first, "spans", KeyValue, entries(user, composite))
		}, "--store=spans=keep"},
		"a versioned store": {func(a *scaled, first, _ *topology.Subtopology) {
			a.hasIn(first, "rates", KeyValue, by(user))
			first.Changelogs[0].Configs = []topology.Config{{Key: compactionLagConfig, Value: "90000000"}}
		}, "--store=rates=keep"},
		"a join with a grace period": {func(a *scaled, first, _ *topology.Subtopology) {
			a.hasIn(first, "KSTREAM-JOIN-0000000004-Buffer", KeyValue, by(user))
		}, "--store=KSTREAM-JOIN-0000000004-Buffer=keep"},
		"an input as changelog": {func(_ *scaled, first, _ *topology.Subtopology) {
			first.Changelogs = []topology.InternalTopic{{Name: "orders"}}
		}, "--input=orders=keep"},
		"late records": {func(a *scaled, _, second *topology.Subtopology) {
			a.hasIn(second, "hourly", Window, windowsBy(page))
		}, "--input=orders=keep"},
	} {
		t.Run(name, func(t *testing.T) {
			a, first, second := newChain(t)
			tt.add(a, first, second)
			a.proposes(tt.flag)
			a.request.Inputs = map[string]Kind{"orders": Keep}
			require.Equal(t, [][2]int32{{1, 1}, {1, 2}}, tasksOf(a.scales(2)))
			a.request.Inputs, a.declared.Stores = nil, nil
			require.Equal(t, [][2]int32{{1, 1}, {2, 4}}, tasksOf(a.scales(4)), "the keep is remembered")
			a.refusesExport("would not start on Kafka")
		})
	}
}

func TestKeptWindowsBehindScaledTasksStillNeedConsent(t *testing.T) {
	a, _, second := newChain(t)
	a.hasIn(second, "hourly", Window, windowsBy(page))
	second.RepartitionSources[0].Partitions = 1
	a.proposes("--accept-late-records", "--repartition=pages=keep")
	a.declared.Repartitions["pages"] = Keep
	a.proposes("--accept-late-records")
}

func TestKeepsThatMakeNoSense(t *testing.T) {
	a, _, second := newChain(t)
	a.reads("titles", by(page))
	second.Sources = []string{"titles"}
	second.Copartitions = []topology.Copartition{{Sources: []int16{0}, RepartitionSources: []int16{0}}}

	a.request.Inputs = map[string]Kind{"title": Keep}
	a.refuses(2, `--input names "title", but the application's source topics are orders, titles`)
	a.request.Inputs = map[string]Kind{"titles": Keep}
	a.refuses(2, "only one side of a join")
	a.refuses(2, "add --repartition pages=keep")
	a.declared.Repartitions["pages"] = Keep
	a.declared.Stores["none"] = Keep
	a.refuses(2, `no topic "app-none-changelog"`)
	a.declared.Stores = nil
	a.outdated = true
	a.refuses(2, "upgrade all of them first")
	a.outdated = false
	a.request.Inputs["orders"] = Keep
	a.refuses(2, "leaves nothing to scale")
	a.stored = nil
	a.refuses(2, "With group.protocol=streams")
}

// withSecondPart adds a sub-topology without state, so that the one with the stores can be kept.
func (a *scaled) withSecondPart() *scaled {
	a.reads("clicks", by(page))
	a.stored.Subtopologies = append(a.stored.Subtopologies, topology.Subtopology{ID: "1", Sources: []string{"clicks"}})
	return a
}

func TestAPartIsKeptAndScaledInTurn(t *testing.T) {
	a := newScaled(t, 1).withSecondPart()
	factor := int32(1)
	for _, step := range []struct {
		kind  Kind
		tasks int32
	}{{Keep, 1}, {KeyValue, 2}, {Keep, 2}, {KeyValue, 4}} {
		factor *= 2
		a.declared.Stores = map[string]Kind{"counts": step.kind}
		a.diesAt("copied", factor)
		a.scales(factor)
		require.Equal(t, step.tasks, a.tasks())
		a.process(20)
	}
}

func TestAPartIsKeptAfterAnAttemptHasGrownItsChangelogs(t *testing.T) {
	a := newScaled(t, 1).withSecondPart()
	a.diesAt("warming", 2)
	a.declared.Stores = map[string]Kind{"counts": Keep}
	a.scales(2)
	require.EqualValues(t, 2, a.record().Changelog(counts).Grown)
	a.refusesExport("has 2 partitions for 1 tasks")
	a.process(40)
	a.declared.Stores["counts"] = KeyValue
	require.Equal(t, [][2]int32{{1, 2}, {2, 4}}, tasksOf(a.scales(4)))
}

func TestTheSourceOfALaterReleaseCanBeKeptAhead(t *testing.T) {
	a, _, _ := newChain(t)
	a.scales(2)
	a.request.Inputs = map[string]Kind{"orders": Keep}
	a.refuses(2, "only with a higher factor")
	a.request.Inputs = map[string]Kind{"rates": Keep}
	a.refuses(2, "no source topic")
	a.topic("rates", 1, "compact")
	a.scales(2)
	require.True(t, a.record().ReadsWhole("rates"))
	a.request.Inputs["rates"] = KeyValue
	a.scales(2)
	require.Nil(t, a.record().Input("rates"))
}

func TestNoFlagResizesATopicThatAScalingHasShownToBeFixed(t *testing.T) {
	a := newStopped(t, 1)
	a.reads("orders", by(user))
	a.topic(byPage, 2, "delete")
	a.assigned = map[string]int32{"orders": 0, byPage: 1}
	a.declared.Repartitions["pages"] = Keep
	a.scales(2)
	a.declared.Repartitions["pages"] = KeyValue
	a.refuses(4, "has a fixed size")
}
