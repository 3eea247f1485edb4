package mover

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/internal/streams/release"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

const (
	toPages   = "Sink: out (topic: pages-repartition)"
	fromPages = "Source: again (topics: [pages-repartition])"
	inMinutes = "Processor: KSTREAM-AGGREGATE-0000000002 (stores: [minutes])"
)

func TestOnlyAChangelogWithWindowsCountsAsCheckedForThem(t *testing.T) {
	a := newScaled(t, 2)
	a.scales(2)
	require.False(t, a.record().LacksWindows(hourly))
	require.True(t, a.record().LacksWindows(counts))

	a.releases("counts", "app-pages"+repartition)
	a.scales(2)
	require.True(t, a.record().LacksWindows(counts), "after a reset it may be created with windows")
	a.group.Waiting = scale.Traits{{Kind: scale.Windows, Name: counts}}
	a.refuses(2, "the store counts has windows behind a repartition topic")
}

func TestACheckForgetsTheWindowsThatAChangelogDisproves(t *testing.T) {
	a := newScaled(t, 2)
	a.scales(2)
	a.releases("sums", "orders")
	a.scales(2)
	require.False(t, a.record().LacksWindows("app-sums"+changelog), "it may have windows, which are harmless there")
	a.topic("app-sums"+changelog, 4, "compact")
	a.releases("sums", "app-pages"+repartition)
	a.scales(2)
	require.True(t, a.record().LacksWindows("app-sums"+changelog))
}

// newUnloggedMinutes returns a count whose records also reach a kept store without a changelog, through a repartition topic.
func newUnloggedMinutes(t *testing.T) *scaled {
	a := newCount(t)
	a.partitions = 2
	a.reads("app-pages"+repartition, by(page))
	a.partitions = 1
	a.isDescribed(line(0, fromOrders, counting, toPages), line(1, fromPages, inMinutes))
	a.declared.Repartitions = map[string]Kind{"pages": Keep}
	return a
}

func TestAKeptStoreWithoutAChangelogMayHaveWindows(t *testing.T) {
	a := newUnloggedMinutes(t)
	a.refuses(2, "nothing shows whether the store minutes has windows")
	s, _ := a.command(nil).plan(2)
	require.Equal(t, []string{"--store=minutes=key-value"}, s.Report().Reserved)
	a.declared.Stores["minutes"] = Window
	a.refuses(2, "the store minutes has windows behind a repartition topic")
	a.declared.Stores["minutes"] = KeyValue
	a.scales(2)
	a.declared.Stores = nil
	require.Empty(t, a.scales(2).Release.Additions)
}

func TestNoPrintedCommandDeclaresThatANewStoreHasNoWindows(t *testing.T) {
	a := newScaled(t, 2)
	a.scales(2)
	a.releases("pages", "app-pages"+repartition)
	s, _ := a.command(nil).plan(2)
	require.Equal(t, []string{"--store=pages=key-value"}, s.Report().Reserved)
}

func TestThePauseEmptiesAKeptStoreWithoutAChangelog(t *testing.T) {
	a := newUnloggedMinutes(t)
	a.declared.Stores["minutes"], a.declared.AssumeEarliest = KeyValue, true
	a.group.Members, a.group.Inputs = 1, []string{"app-pages" + repartition, "orders"}
	a.refuses(2, "the pause closes the kept tasks of the store minutes")

	a.declared.Repartitions = nil
	s, _ := a.command(nil).plan(2)
	require.Contains(t, s.Report().MissingFlags, "--repartition=pages=keep")
	require.Equal(t, []string{"--accept-state-loss=minutes"}, s.Report().Reserved)

	a.declared.Repartitions, a.request.Vouched.Lost = map[string]Kind{"pages": Keep}, []string{"minutes"}
	a.scales(2)
}

func TestTheKeysThatMeetInAnAggregationAreCompared(t *testing.T) {
	for keys, reason := range map[string]string{"user%d": "", `"user%d"`: "equal keys with different bytes", "name%d": "add --input names=resize"} {
		t.Run(keys, func(t *testing.T) {
			a := newCount(t)
			a.isDescribed(line(0, fromOrders, counting))
			a.scales(2)
			a.createNames(1, keys)
			a.isDescribed(line(0, "Source: in (topics: [names, orders])", counting))
			if reason == "" {
				a.scales(2)
			} else {
				a.refuses(2, reason)
			}
		})
	}
}

func TestTheFirstStoreOfASourceNeedsItsKeysInOneForm(t *testing.T) {
	a := newScaled(t, 1)
	a.scales(2)
	a.createNames(1, `{"id":%d}`)
	a.write("names", 1, []keyed{entry(7, `{"id": 7}`, `{"id": 7}`)})
	a.releases("names", "names")
	a.refuses(2, "the input names has equal keys with different bytes")
	a.request.Inputs = map[string]Kind{"names": KeyValue}
	a.scales(2)
}

func TestAJoinOfTopicsThatWereOnlyReadTogetherIsChecked(t *testing.T) {
	a := newScaled(t, 1)
	a.scales(2)
	a.createNames(1, `"key-%d"`)
	reader := map[string]string{"orders": "0", "names": "0", "refunds": "0"}
	a.topic("refunds", 1, "delete")
	a.write("refunds", 1, written(80, none))
	for _, joined := range [][]string{{"orders", "refunds"}, {"names", "orders", "refunds"}} {
		a.request.Description = describe(reader, map[string][]string{"counts": {"orders"}, "hourly": {"orders"}, "table": joined})
		a.request.Vouched.PerKey = ownProcessors(a.request.Description)
		if len(joined) == 2 {
			a.scales(2)
			require.False(t, a.record().Releases.Checked.Covers(joinOfNames))
		}
	}
	a.refuses(2, "equal keys with different bytes")
}

// verdict returns what the daemons make of the stored topology, if the members send this description.
func (a *scaled) verdict(d *description.Description) scale.Verdict {
	details, err := a.command(nil).application().listTopics(a.t.Context())
	require.NoError(a.t, err)
	partitions := func(topic string) int32 { return int32(len(details[topic].Partitions)) }
	return a.record().Judge(release.OfStreamsGroup(a.record(), a.stored, []*description.Description{d}, partitions), partitions)
}

func TestTheReleaseThatWasScaledAddsNothing(t *testing.T) {
	for name, build := range map[string]func(*testing.T) *scaled{
		"logged stores": func(t *testing.T) *scaled {
			t.Helper()
			a := newScaled(t, 2)
			a.request.Description = a.description()
			a.request.Vouched.PerKey = ownProcessors(a.request.Description)
			return a
		},
		"a store without a changelog": func(t *testing.T) *scaled {
			t.Helper()
			a, _, _ := newChain(t)
			a.isDescribed(line(0, fromOrders, toPages), line(1, fromPages, inMinutes))
			a.declared.Stores["minutes"], a.request.Vouched.Lost = KeyValue, []string{"minutes"}
			return a
		},
		"a sink to the source of a store without a changelog": func(t *testing.T) *scaled {
			t.Helper()
			a, _, second := newChain(t)
			a.reads("names", by(page))
			second.Sources = []string{"names"}
			_, store, _ := strings.Cut(line(1, "Source: own (topics: [names])", inMinutes), "\n")
			a.isDescribed(line(0, fromOrders, toPages), line(1, fromPages, "Sink: back (topic: names)")+store)
			a.declared.Stores["minutes"], a.request.Vouched.Lost = KeyValue, []string{"minutes"}
			a.request.Inputs = map[string]Kind{"names": KeyValue}
			return a
		},
		"a named join of an optimized table": func(t *testing.T) *scaled {
			t.Helper()
			a, _, second := newChain(t)
			a.reads("names", by(page))
			second.Sources, second.Changelogs = []string{"names"}, []topology.InternalTopic{{Name: "names"}}
			_, table, _ := strings.Cut(line(1, "Source: table (topics: [names])", "Processor: KTABLE-SOURCE-0000000003 (stores: [names])"), "\n")
			a.isDescribed(line(0, fromOrders, toPages), line(1, fromPages, "Processor: enrich (stores: [names])")+table)
			a.declared.Repartitions["pages"], a.request.Inputs = Keep, map[string]Kind{"names": Keep}
			return a
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := build(t)
			a.scales(2)
			require.Empty(t, a.verdict(a.request.Description).Added)
			a.declared.Stores, a.declared.Repartitions, a.request.Inputs = nil, nil, nil
			require.Empty(t, a.scales(2).Release.Additions)
		})
	}
}

func TestACheckedStoreCountsAsWindowsOnlyWhileItMayHaveSome(t *testing.T) {
	t.Run("table", func(t *testing.T) {
		a := newCount(t)
		a.isDescribed(line(0, fromOrders, counting))
		a.scales(2)
		a.createNames(2, "key-%d")
		a.isDescribed(line(0, fromOrders, counting), line(1, "Source: table (topics: [names])", "Processor: KTABLE-SOURCE-0000000003 (stores: [names])"))
		a.scales(2)
		require.False(t, a.record().ProtectsWindows())
	})
	t.Run("aggregation", func(t *testing.T) {
		a := newCount(t)
		a.isDescribed(line(0, fromOrders, counting))
		a.scales(2)
		a.isDescribed(line(0, fromOrders, counting, inMinutes))
		a.scales(2)
		require.True(t, a.record().ProtectsWindows())
		a.topic("app-minutes"+changelog, 2, "compact")
		a.scales(2)
		require.False(t, a.record().ProtectsWindows())
	})
}

func TestANewSinkToTheSourceOfOldWindowsNeedsConsent(t *testing.T) {
	a := newScaled(t, 2)
	a.stored.Subtopologies[0].Changelogs[1].Configs = []topology.Config{{Key: "cleanup.policy", Value: windows}}
	a.scales(2)
	a.createNames(2, "key-%d")
	d := a.description()
	a.isDescribed(line(1, "Source: other (topics: [names])", "Sink: again (topic: orders)"))
	d.Subtopologies = append(d.Subtopologies, a.request.Description.Subtopologies...)
	a.stored.Subtopologies = append(a.stored.Subtopologies, topology.Subtopology{ID: "1", Sources: []string{"names"}})
	a.request.Description, a.request.Inputs = d, map[string]Kind{"orders": KeyValue}

	t.Run("kept", func(t *testing.T) {
		defer a.restore(a.record())
		a.amend(func(r *scale.App) { r.Input("orders").Kept = 1 })
		require.Equal(t, scale.Traits{{Kind: scale.Feeds, Name: "hourly", Topics: []string{"orders"}}}, a.verdict(d).Waiting)
	})
	a.refuses(2, "the store hourly has windows behind a repartition topic")
	a.request.AcceptLate = true
	a.scales(2)
	require.Empty(t, a.verdict(d).Waiting)
}

func TestADividedWriterBesideAKeptOneNeedsConsent(t *testing.T) {
	a := newScaled(t, 2)
	a.stored.Subtopologies[0].Changelogs[1].Configs = []topology.Config{{Key: "cleanup.policy", Value: windows}}
	a.scales(2)
	a.createNames(2, "key-%d")
	a.topic("refunds", 2, "delete")
	d := a.description()
	writes := func(id int, source string) {
		a.isDescribed(line(id, "Source: from-"+source+" (topics: ["+source+"])", "Sink: of-"+source+" (topic: orders)"))
		d.Subtopologies = append(d.Subtopologies, a.request.Description.Subtopologies...)
		a.stored.Subtopologies = append(a.stored.Subtopologies, topology.Subtopology{ID: strconv.Itoa(id), Sources: []string{source}})
		a.request.Description = d
	}
	writes(1, "names")
	a.request.Inputs = map[string]Kind{"orders": KeyValue, "names": Keep}
	a.scales(2)
	require.Empty(t, a.verdict(d).Waiting)

	writes(2, "refunds")
	require.Equal(t, "a sink to its own input orders from divided tasks", a.verdict(d).Waiting.String())
	a.refuses(2, "the store hourly has windows behind a repartition topic")
	a.request.AcceptLate = true
	a.scales(2)
	require.Empty(t, a.verdict(d).Added)
}
