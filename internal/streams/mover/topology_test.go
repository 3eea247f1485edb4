package mover

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

func internalTopics(names ...string) (topics []topology.InternalTopic) {
	for _, name := range names {
		topics = append(topics, topology.InternalTopic{Name: "app-" + name})
	}
	return topics
}

// reading returns a sub-topology with one store.
func reading(store string, sources ...string) topology.Subtopology {
	return topology.Subtopology{ID: store, Sources: sources, Changelogs: internalTopics(store + changelog)}
}

func (w *world) storeTopology(subtopologies ...topology.Subtopology) {
	w.stored = &topology.Topology{Subtopologies: subtopologies}
}

func sizesAndKinds(topics []Topic) map[string][]any {
	all := map[string][]any{}
	for _, t := range topics {
		all[t.Copy] = []any{int(t.Partitions), t.Kind}
	}
	return all
}

// All topics have one partition, so their counts tell nothing.
func TestTheTopologyTellsWhichTopicsFollowTheInput(t *testing.T) {
	w, entries := newWorld(t), written(200, none)
	m := w.orders(1, 4, entries)
	w.topic("names", 1, "delete")
	w.topic("former", 1, "delete")
	w.commit("app", "names", 0, 0, "")
	w.commit("app", "former", 0, 0, "")
	for _, name := range []string{"counts-changelog", "names-changelog", "totals-changelog", "fixed-repartition", "eu-counts-changelog"} {
		w.store(name, 1, "compact", entries)
	}
	w.requireRefusal(m, "also reads former")

	first, behind := reading("counts", "orders"), reading("totals")
	first.RepartitionSinks, behind.RepartitionSources = []string{"app-fixed-repartition"}, []topology.InternalTopic{{Name: "app-fixed-repartition", Partitions: 1}}
	w.storeTopology(first, behind, reading("names", "names"), reading("never-created", "names"))
	m.Repartitions = map[string]Kind{"counts": Keep}
	w.requireRefusal(m, `has no topic "app-counts-repartition"`)
	m.Repartitions, m.Stores = nil, map[string]Kind{"counts": Keep}
	w.requireRefusal(m, "app-counts-changelog cannot keep its 1 partitions", "expect 4")

	m.Stores = nil
	plan, client, err := w.prepare(m)
	require.NoError(t, err)
	require.Equal(t, map[string][]any{
		"new-counts-changelog": {4, KeyValue}, "new-names-changelog": {1, Keep}, "new-totals-changelog": {1, Keep}, "new-fixed-repartition": {1, Keep},
	}, sizesAndKinds(plan.Topics))
	require.Equal(t, []string{"app-eu-counts-changelog"}, plan.Skipped)
	require.NoError(t, plan.Copy(t.Context(), client))
	w.requireCopy("new-counts-changelog", 4, entries)
	w.requireCopy("new-totals-changelog", 1, entries)
	require.Contains(t, w.committed("new"), "names")
	require.NotContains(t, w.committed("new"), "former")
}

func TestTheTopologyRefusesWhatWouldNotRun(t *testing.T) {
	w, entries := newWorld(t), written(200, none)
	m := w.orders(1, 4, entries)
	w.topic("names", 1, "delete")
	w.store("counts-changelog", 1, "compact", entries)

	joined := reading("counts", "names", "orders")
	joined.Copartitions = []topology.Copartition{{Sources: []int16{0, 1}}}
	w.storeTopology(joined)
	w.requireRefusal(m, "would not start", "read names through a view with 4 partitions", "--to")
	w.storeTopology(reading("counts", "names", "orders"))
	w.requireRefusal(m, "its input names would have 1 partitions")
	w.storeTopology(reading("counts", "gone", "orders"))
	w.requireRefusal(m, "Source topics gone are missing")
	w.storeTopology(reading("counts", "names"))
	w.requireRefusal(m, "does not read orders")
	w.storeTopology(reading("counts", "orders", m.Inputs[0].To.Name))
	w.requireRefusal(m, "reads both")
	w.storeTopology(reading("counts", "names"), topology.Subtopology{ID: "stateless", Sources: []string{"orders"}})
	w.requireRefusal(m, "moves without --streams")
	w.store("wider-changelog", 2, "compact", entries)
	w.storeTopology(reading("wider", "orders"))
	w.requireRefusal(m, "has 2 tasks, but its input orders has 1")
}

// Keys of another sub-topology's input are no proof for a store.
func TestTheTopologyNamesTheInputsOfAStore(t *testing.T) {
	w, entries := newWorld(t), written(200, none)
	m := w.orders(1, 4, entries)
	w.store("totals-changelog", 1, "compact", entries)
	w.store("by-name-repartition", 1, "delete", nil)
	first, behind := topology.Subtopology{ID: "0", Sources: []string{"orders"}, RepartitionSinks: []string{"app-by-name-repartition"}}, reading("totals")
	behind.RepartitionSources = internalTopics("by-name-repartition")
	w.storeTopology(first, behind)
	w.requireRefusal(m, "--store totals=key-value", "--repartition by-name=resize")

	first.Changelogs, behind.Changelogs = behind.Changelogs, nil
	w.storeTopology(first, behind)
	m.Repartitions = map[string]Kind{"by-name": KeyValue}
	require.Equal(t, map[string][]any{"new-totals-changelog": {4, KeyValue}, "new-by-name-repartition": {4, KeyValue}}, sizesAndKinds(w.requireMove(m)))
}

func TestAMoveAfterAFailedStartOnTheView(t *testing.T) {
	w, entries := newWorld(t), written(200, none)
	m := w.orders(1, 4, entries)
	const table = stateStore + "0000000000"
	view := m.Inputs[0].To.Name
	w.store("orders"+table+changelog, 1, "compact", entries)
	w.storeTopology(reading(view+table, view))
	w.requireMove(m)
	w.requireCopy("new-"+view+table+changelog, 4, entries)
}
