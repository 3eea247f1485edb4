package mover

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/internal/streams/topology"
	"github.com/coordinatord/coordinatord/internal/view"
)

// sizesBack plans the way back of all sources, and returns the partitions of each copy.
func (a *scaled) sizesBack(stores map[string]Kind) (map[string]int32, error) {
	m := Move{From: "app", To: "new", Record: a.record(), Stores: stores, Repartitions: a.declared.Repartitions}
	details, err := kadm.NewClient(a.connect()).ListTopics(a.t.Context())
	require.NoError(a.t, err)
	for _, name := range sourcesOf(m.Record) {
		whole := view.Whole(name, int32(len(details[name].Partitions)))
		in := Input{From: whole, To: whole, Begins: make([]kadm.Offset, whole.Size())}
		if v := m.Record.View(name); v != nil {
			in.From = v
		}
		m.Inputs = append(m.Inputs, in)
	}
	plan, err := m.plan(a.t.Context(), a.connect(), a.stored, false)
	if err != nil {
		return nil, err
	}
	sizes := map[string]int32{}
	for _, t := range plan.Topics {
		sizes[t.stem] = t.Partitions
	}
	return sizes, nil
}

func (a *scaled) requireSizesBack(stores map[string]Kind, want map[string]int32) {
	a.t.Helper()
	sizes, err := a.sizesBack(stores)
	require.NoError(a.t, err)
	require.Equal(a.t, want, sizes)
}

// newTwoSizes returns a classic application with a store on orders, of one partition, and one on rates, of two.
func newTwoSizes(t *testing.T) *scaled {
	a := newStopped(t, 1)
	a.reads("orders", by(user))
	a.has("counts", KeyValue, by(user))
	a.partitions = 2
	a.reads("rates", by(page))
	a.store("latest"+changelog, 2, "compact", by(page))
	a.assigned = map[string]int32{"orders": 0, "rates": 1}
	return a
}

func (a *scaled) scalesWithout(input string, factor int32) {
	a.request.Inputs = map[string]Kind{input: Keep}
	a.scales(factor)
	a.request.Inputs = nil
}

func TestOnlyAFlagForAKeptTopicEndsAKeep(t *testing.T) {
	a := newTwoSizes(t)
	a.scalesWithout("rates", 2)
	a.has("sums", KeyValue, by(user)) // which the sizes cannot assign to either part
	a.refuses(4, "leaves nothing to scale")
	a.refuses(4, "app-sums-changelog is new")
	a.request.Inputs = map[string]Kind{"rates": KeyValue}
	require.Contains(t, fmt.Sprint(a.scales(4).Warnings), "An earlier scaling has kept the tasks of rates")
}

func TestTheWayBackAsksForThePartOfANewStore(t *testing.T) {
	a := newTwoSizes(t)
	a.scalesWithout("rates", 2)
	a.has("sums", KeyValue, by(page))
	_, err := a.sizesBack(nil)
	require.ErrorContains(t, err, "=keep")
	a.requireSizesBack(map[string]Kind{"sums": Keep}, map[string]int32{"counts": 1, "latest": 2, "sums": 2})
	a.requireSizesBack(map[string]Kind{"sums": KeyValue}, map[string]int32{"counts": 1, "latest": 2, "sums": 1})
}

func TestTheWayBackTellsPartsOfOneSizeApart(t *testing.T) {
	a := newTwoSizes(t)
	a.scales(2)
	a.scalesWithout("rates", 4)
	a.requireSizesBack(nil, map[string]int32{"counts": 1, "latest": 2})
}

func TestTheWayBackDoesNotCopyAnInputThatServesAsAChangelog(t *testing.T) {
	a, first, second := newChain(t)
	first.Changelogs = []topology.InternalTopic{{Name: "orders"}}
	a.hasIn(second, "pages", KeyValue, by(page))
	a.scalesWithout("orders", 2)
	a.requireSizesBack(nil, map[string]int32{"pages": 1})
}

func TestTheWayBackAfterAnInputHasGrownToTheTasks(t *testing.T) {
	a, _, second := newChain(t)
	a.hasIn(second, "counts", KeyValue, by(page))
	a.scalesWithout("orders", 2)
	_, err := a.admin.UpdatePartitions(t.Context(), 2, "orders")
	require.NoError(t, err)
	a.requireSizesBack(nil, map[string]int32{"pages": 2, "counts": 2})
}

func TestAJournalOfKeptStoresOutlastsAGrowth(t *testing.T) {
	a := newScaled(t, 1).withSecondPart()
	a.scales(2)
	a.scalesWithout("orders", 4)
	_, err := a.admin.UpdatePartitions(t.Context(), 3, "clicks")
	require.NoError(t, err)
	followed := a.record().Clone()
	followed.Input("clicks").Partitions = 3
	a.restore(followed)
	a.scales(8)
}

// A foreign-key join behind suppress() asks for its response in the partition that the buffer has stored.
func TestAWaitingResultNamesItsNewTask(t *testing.T) {
	const store = "latest-store" + changelog
	waiting := func(tasks int32) (all []keyed, state map[string]map[string]keyed) {
		all, state = held(KeyValue, version3), map[string]map[string]keyed{"app-" + store: {}}
		for i := range all {
			if r := &all[i].record; r.Value != nil {
				origin := []byte(eventTime(i) + long(i) + "\x00\x00\x00\x06orders")
				r.Value = slices.Concat(binary.BigEndian.AppendUint32(origin, uint32(partitionOf(all[i].key, tasks))), r.Value)
			}
			state["app-"+store][all[i].key] = all[i]
		}
		return all, state
	}
	a := newScaled(t, 1)
	a.scales(2)
	a.write("orders", 1, entries(user, user))
	all, _ := waiting(2)
	a.store(store, 2, "compact", all)
	a.stored.Subtopologies[0].Changelogs = internalTopics("counts"+changelog, "hourly"+changelog, store)
	_, a.state = waiting(4)
	a.scales(4)
	_, a.state = waiting(1)
	a.movesBack()
}

func TestAVersionedStoreIsMergedOnlyIfARestoreKeepsAllEntries(t *testing.T) {
	a := newStopped(t, 1)
	a.reads("orders", by(user))
	a.scales(2)
	a.store("rates"+changelog, 2, "compact", by(user), fmt.Sprint(compactionLagConfig, "=", additionalRetention+1000))
	a.requireSizesBack(nil, map[string]int32{"rates": 1})
	a.write("app-rates"+changelog, 2, shifted(by(user)[:20], time.Minute))
	_, err := a.sizesBack(nil)
	require.ErrorContains(t, err, "is versioned")
}

func TestAKeptSourceThatNobodyReadsOutlastsAScaling(t *testing.T) {
	a := newStopped(t, 1)
	a.reads("orders", by(user))
	a.has("counts", KeyValue, by(user))
	a.scales(2)
	a.topic("rates", 1, "compact")
	a.scalesWithout("rates", 2)
	a.scales(4)
	require.True(t, a.record().ReadsWhole("rates"))
	a.diesAt("copied", 8)
	a.scales(8)
	require.True(t, a.record().ReadsWhole("rates"))
	_, err := a.admin.DeleteTopic(t.Context(), "rates")
	require.NoError(t, err)
	a.scales(16)
	require.Nil(t, a.record().Input("rates"))
}

func TestAStoreWithAProgramWarnsOfQueries(t *testing.T) {
	require.Contains(t, fmt.Sprint(newSpans(newWorld(t), 1).scales(2).Warnings), "queryMetadataForKey")
}
