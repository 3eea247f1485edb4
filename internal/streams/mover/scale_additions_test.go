package mover

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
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
