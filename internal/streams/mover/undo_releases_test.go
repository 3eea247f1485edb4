package mover

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/streams/release"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// amend changes the record as the daemons do when a release runs.
func (a *scaled) amend(change func(*scale.App)) {
	record := a.record().Clone()
	change(record)
	a.restore(record)
}

// withCheckedTable returns a stopped application, and checks a release that joins a table of the topic names.
func withCheckedTable(t *testing.T) *scaled {
	a := newUndoable(t, 2)
	a.scales(2)
	a.createNames(2, "key-%d")
	a.releases("names", "names", "orders")
	a.scales(2)
	a.stops()
	return a
}

// deploysTable lets that release run. changelogs are those that the streams protocol shows besides the former ones.
func (a *scaled) deploysTable(changelogs ...topology.InternalTopic) {
	id := a.kafka.TopicInfo("names").TopicID
	a.amend(func(r *scale.App) {
		r.Inputs = slices.Insert(r.Inputs, 0, scale.Input{Topic: "names", ID: id, Partitions: 2})
	})
	a.otherOffsets = map[string][]scale.Offset{"names": nil}
	sub := &a.stored.Subtopologies[0]
	sub.Sources, sub.Changelogs = []string{"names", "orders"}, append(sub.Changelogs, changelogs...)
}

func (a *scaled) undoesBesideOthers(q UndoRequest) UndoReport {
	a.t.Helper()
	report, err := a.command(nil).undo(q)
	require.NoError(a.t, err)
	a.requireState("app", a.partitions)
	return report
}

func TestAnUndoAsksAboutALaterTableWithoutAChangelogOfItsOwn(t *testing.T) {
	t.Run("without logging", func(t *testing.T) {
		a := withCheckedTable(t)
		a.deploysTable()
		a.refusesUndo(UndoRequest{AssumeWiped: true}, "Add --accept-state-loss names")
		a.undoesBesideOthers(UndoRequest{Lost: []string{"names"}})
	})
	t.Run("optimized", func(t *testing.T) {
		a := withCheckedTable(t)
		a.deploysTable(topology.InternalTopic{Name: "names"})
		a.refusesUndo(UndoRequest{Lost: []string{"names"}}, "its input names is the changelog of a table")
		a.undoesBesideOthers(UndoRequest{AssumeWiped: true})
	})
	t.Run("classic", func(t *testing.T) {
		a := withCheckedTable(t)
		a.deploysTable()
		a.stored = nil
		a.refusesUndo(UndoRequest{AssumeWiped: true}, "If topology.optimization restores it from names")
		a.undoesBesideOthers(UndoRequest{Lost: []string{"names"}})
	})
	t.Run("never deployed", func(t *testing.T) {
		withCheckedTable(t).undoesBesideOthers(UndoRequest{})
	})
}

func TestAnUndoAsksAboutAStoreWhoseLoggingAReleaseHasDisabled(t *testing.T) {
	a := newUndoable(t, 2)
	a.scales(2)
	sub := &a.description().Subtopologies[0]
	a.stored.Subtopologies[0].Changelogs = internalTopics("hourly" + changelog)
	a.amend(func(r *scale.App) {
		logged, exists := func(name string) bool { return name == hourly }, func(string) bool { return true }
		r.Releases = r.Releases.Checking(release.Unlogged(r, sub, logged, exists))
	})
	a.stops()
	a.refusesUndo(UndoRequest{}, "Add --accept-state-loss counts")
	a.refusesUndo(UndoRequest{Rewind: true}, "the store counts has no changelog of its own")
}

func TestAnUndoSaysThatACheckedReleaseMayNeverHaveRun(t *testing.T) {
	a := newUndoable(t, 1)
	a.scales(2)
	a.releases("sums", "orders")
	a.scales(2)
	a.stops()
	a.refusesUndo(UndoRequest{}, "was checked but never ran")
	a.refusesUndo(UndoRequest{Rewind: true}, "was checked but never ran")
}

// The topics are those of the application app-audit, whose offsets have expired.
func TestAnUndoAsksAboutTopicsThatNoReleaseIsKnownToHave(t *testing.T) {
	for _, q := range []UndoRequest{{}, rewinding} {
		t.Run(fmt.Sprint("rewind=", q.Rewind), func(t *testing.T) {
			a := newUndoable(t, 2)
			a.checkpoint()
			a.scales(2)
			a.stored = nil
			a.stops()
			a.store("audit-state"+changelog, 4, "compact", written(40, none))
			a.store("audit-state"+repartition, 4, "delete", written(40, none))
			ends := func() []int64 {
				return slices.Concat(a.ends("app-audit-state"+changelog), a.ends("app-audit-state"+repartition))
			}
			before := ends()
			a.refusesUndo(q, "add --store audit-state=keep")
			q.Declared.Stores = map[string]Kind{"audit-state": Keep}
			a.refusesUndo(q, "add --repartition audit-state=keep")
			q.Declared.Repartitions = map[string]Kind{"audit-state": Keep}
			a.undoesBesideOthers(q)
			require.Equal(t, before, ends())
		})
	}
}

func TestARewindAsksAboutALaterStoreWhoseNameFitsANeighbour(t *testing.T) {
	a := newUndoable(t, 2)
	a.checkpoint()
	a.scales(2)
	a.releases("audit-sums", "orders")
	a.scales(2)
	a.store("audit-sums"+changelog, 4, "compact", written(40, none))
	a.commit("app-audit", "orders", 0, 0, metadata(7))
	a.stored = nil
	a.stops()
	q := rewinding
	a.refusesUndo(q, "add --store audit-sums=key-value")
	q.Declared.Stores = map[string]Kind{"audit-sums": KeyValue}
	a.undoesBesideOthers(q)
	require.Len(t, a.ends("app-audit-sums"+changelog), 2)
	require.Empty(t, a.restored("app-audit-sums"+changelog, 2))
}

// The stored topology is that of a release that waits, and that has neither the input nor the stores of the one that has run.
func TestAnUndoLetsTheApplicationBeRolledBack(t *testing.T) {
	for _, q := range []UndoRequest{{}, rewinding} {
		t.Run(fmt.Sprint("rewind=", q.Rewind), func(t *testing.T) {
			a := newUndoable(t, 2)
			offsets, rewind := a.checkpoint()
			a.scales(2)
			a.process(30)
			a.stops()
			a.createNames(4, "key-%d")
			a.storeTopology(topology.Subtopology{Sources: []string{"names"}, Changelogs: internalTopics("names" + changelog)})
			if q.Rewind {
				rewind()
			} else {
				offsets = a.ends("orders")
			}
			a.undoesBesideOthers(q)
			require.Len(t, a.ends(counts), 2)
			a.requireOffsets(offsets)
		})
	}
}

func TestAStoreThatTheLastReleaseLacksNeedNotBeMerged(t *testing.T) {
	a := newUndoable(t, 2)
	a.scales(2)
	a.stops()
	a.stored.Subtopologies[0].Changelogs = internalTopics("hourly" + changelog)
	a.set(counts, compactionLagConfig, "172800000")
	a.refusesUndo(UndoRequest{}, "add --store counts=keep")
	delete(a.state, counts)
	a.undoesBesideOthers(UndoRequest{Declared: Move{Stores: map[string]Kind{"counts": Keep}}})
	require.Len(t, a.ends(counts), 4)
}

func TestAnUndoKeepsTheOffsetsOfASourceThatTheLastReleaseLacks(t *testing.T) {
	a := withCheckedTable(t)
	a.deploysTable()
	a.amend(func(r *scale.App) { r.Input("orders").Retired = true })
	a.storeTopology(topology.Subtopology{Sources: []string{"names"}})
	a.undoesBesideOthers(UndoRequest{Lost: []string{"names"}})
	require.Len(t, a.ends(counts), 2)
	a.requireOffsets(a.ends("orders"))
}

func TestAnUndoAsksAboutALaterStoreThatHasStoppedLogging(t *testing.T) {
	for _, checked := range []bool{false, true} {
		t.Run(fmt.Sprint("checked=", checked), func(t *testing.T) {
			const sums = "app-sums" + changelog
			a := newUndoable(t, 2)
			a.scales(2)
			a.releases("sums", "orders")
			if checked {
				a.scales(2)
			}
			a.topic(sums, 4, "compact")
			sub := &a.stored.Subtopologies[0]
			for _, changelogs := range [][]topology.InternalTopic{slices.Concat(sub.Changelogs, internalTopics("sums"+changelog)), sub.Changelogs} {
				sub.Changelogs = changelogs
				a.amend(func(r *scale.App) { r.Releases = r.Admit(a.verdict(a.request.Description)) })
			}
			a.stops()
			a.refusesUndo(UndoRequest{}, "Add --accept-state-loss sums")
			a.refusesUndo(UndoRequest{Rewind: true}, "the store sums has no changelog of its own")
			a.undoesBesideOthers(UndoRequest{Lost: []string{"sums"}})
		})
	}
}

func TestARepartitionTopicThatTheLastReleaseLacksNeedNotBeMerged(t *testing.T) {
	const pages = "app-pages" + repartition
	a := newUndoable(t, 2)
	a.scales(2)
	a.stops()
	a.store("pages"+repartition, 2, "delete", by(page))
	id := a.kafka.TopicInfo(pages).TopicID
	a.amend(func(r *scale.App) {
		r.Inputs = slices.Insert(r.Inputs, 0, scale.Input{Topic: pages, ID: id, Partitions: 2, Repartition: true, Retired: true})
	})
	a.otherOffsets = map[string][]scale.Offset{pages: nil}
	a.stored.Subtopologies[0].Changelogs = internalTopics("counts" + changelog)
	before := a.ends(pages)
	a.refusesUndo(UndoRequest{}, "add --repartition pages=keep")
	a.undoesBesideOthers(UndoRequest{Declared: Move{Repartitions: map[string]Kind{"pages": Keep}}})
	require.Equal(t, before, a.ends(pages))
}

func TestAnUndoAsksBeforeItDropsTheOffsetsOfARetiredSource(t *testing.T) {
	for _, classic := range []bool{false, true} {
		t.Run(fmt.Sprint("classic=", classic), func(t *testing.T) {
			a := withCheckedTable(t)
			a.deploysTable()
			a.offsets = a.offsets[:1] // the other task of that partition has read nothing
			a.amend(func(r *scale.App) { r.Input("orders").Retired = true })
			a.storeTopology(topology.Subtopology{Sources: []string{"names"}})
			if classic {
				a.stored = nil
			}
			q := UndoRequest{Lost: []string{"names"}, Removed: []string{"names"}}
			a.refusesUndo(q, "add --assume-removed orders")
			q.Removed = []string{"names,orders"}
			a.undoesBesideOthers(q)
			require.Len(t, a.ends(counts), 2)
		})
	}
}

func TestAnUndoAsksAboutARetiredSourceThatHasGrown(t *testing.T) {
	a := withCheckedTable(t)
	a.deploysTable()
	a.amend(func(r *scale.App) { r.Input("orders").Retired = true })
	a.storeTopology(topology.Subtopology{Sources: []string{"names"}})
	_, err := a.admin.UpdatePartitions(t.Context(), 3, "orders")
	require.NoError(t, err)
	q := UndoRequest{Lost: []string{"names"}}
	a.refusesUndo(q, "add --assume-removed orders")
	q.Removed = []string{"orders"}
	a.undoesBesideOthers(q)
}
