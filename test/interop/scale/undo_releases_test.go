package scale

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// Each application has something that a merge of its changelogs does not take back.
func TestUndoOfOrdinaryApplications(t *testing.T) {
	t.Parallel()
	host := newOrdinaryHost(t)
	for name, row := range map[string]struct {
		client     client
		kind       string
		partitions int32
		run        func(*ordinary)
	}{
		"unlogged table":     {streamsProtocol, "count", 2, undoesAnUnloggedTable},
		"optimized table":    {classic, "count", 2, undoesAnOptimizedTable},
		"waiting release":    {streamsProtocol, "count", 2, undoesAndRollsBack},
		"final results":      {classic, "final-minutes", 1, undoesBetweenFinalResults},
		"former repartition": {streamsProtocol, "minutes", 2, undoesBesideAFormerBacklog},
		"logging disabled":   {streamsProtocol, "count", 2, undoesAStoreThatHasStoppedLogging},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			row.run(host.application(t, row.client, row.kind, row.partitions))
		})
	}
}

// stopsWithALaterTable scales a count, and runs a checked release that joins a table.
func (a *ordinary) stopsWithALaterTable(kind string) {
	a.begins(compactKey)
	a.scale(4)
	a.hasTasks(8)
	a.CreateTopic(a.Topic+"-names", testbed.Topic{Partitions: 2})
	a.writes(a.Topic+"-names", compactKey)
	a.Must(a.checkArgs(kind)...)
	a.deploys(kind)
	a.hasTasks(8)
	a.Until("the table is filled", a.joinsARound)
	a.stops()
}

// joinsARound fails unless each record of a new round finds its partner.
func (a *ordinary) joinsARound() error {
	output := a.Topic + "-results"
	from := a.EndOffsets(output)[output][0].Offset
	a.writes(a.Topic, compactKey)
	a.Until("the round is processed", func() error { return unless(a.EndOffsets(output)[output][0].Offset >= from+ordinaryKeys, "it is not") })
	missed := 0
	for _, r := range a.readAll(a.EndOffsets(output)) {
		if r.Offset >= from && string(r.Value) != "joined" {
			missed++
		}
	}
	return unless(missed == 0, "%d of %d records miss their partner", missed, ordinaryKeys)
}

func undoesAnUnloggedTable(a *ordinary) {
	a.stopsWithALaterTable("unlogged-join")
	a.refuses("the store names, which has no changelog.*--accept-state-loss names", a.undoArgs("--assume-wiped-disks")...)
	a.Must(a.undoArgs("--accept-state-loss=names")...)
}

func undoesAnOptimizedTable(a *ordinary) {
	a.settings = append(a.settings, "topology.optimization=all")
	a.stopsWithALaterTable("count+join")
	a.refuses("--accept-state-loss names.*topology.optimization restores it from "+a.Topic+"-names, wipe", a.undoArgs()...)
	a.Must(a.undoArgs("--accept-state-loss=names")...)
	a.starts("bootstrap.servers="+a.Kafka.Bootstrap(), "state.dir="+a.T.TempDir())
	a.hasTasks(2)
	require.NoError(a.T, a.joinsARound())
}

// The release that waits has another store than the one that has run.
func undoesAndRollsBack(a *ordinary) {
	a.begins(compactKey)
	a.scale(4)
	a.hasTasks(8)
	a.writes(a.Topic, compactKey)
	a.hasResults("2")
	a.waits("minutes", "the windows")
	a.stops()
	a.Must(a.undoArgs()...)
	a.kind = "count"
	a.starts()
	a.hasTasks(2)
	a.hasResults("3")
}

// The last release does not read the repartition topic, so it cannot catch up there.
func undoesBesideAFormerBacklog(a *ordinary) {
	a.begins(compactKey)
	a.scale(4, "--accept-late-records")
	a.hasTasks(16)
	a.stops()
	a.writes(a.id+"-minutes-repartition", "page-%d") // as a stop under load leaves them
	a.kind = "count"
	a.starts()
	a.hasTasks(8)
	a.countsARound("1")
	a.stops()
	a.refuses("unread records.*--repartition minutes=keep", a.undoArgs()...)
	a.Must(a.undoArgs("--repartition=minutes=keep")...)
	a.starts("bootstrap.servers=" + a.Kafka.Bootstrap())
	a.hasTasks(2)
	a.countsARound("2")
}

// countsARound writes a round, and waits until each of its keys has a new result with this count.
func (a *ordinary) countsARound(count string) {
	output := a.Topic + "-results"
	from := a.EndOffsets(output)[output][0].Offset
	a.writes(a.Topic, compactKey)
	a.Until("the round is counted", func() error {
		counted := map[string]bool{}
		for _, r := range a.readAll(a.EndOffsets(output)) {
			if r.Offset >= from && string(r.Value) == count {
				counted[string(r.Key)] = true
			}
		}
		return unless(len(counted) == ordinaryKeys, "%d of %d keys have the count %s", len(counted), ordinaryKeys, count)
	})
}

// One release adds the store, and the next leaves its changelog behind.
func undoesAStoreThatHasStoppedLogging(a *ordinary) {
	a.begins(compactKey)
	a.scale(4)
	a.hasTasks(8)
	for i, kind := range []string{"count+second", "count+unlogged-second"} {
		a.deploys(kind)
		a.hasTasks(8)
		a.countsARound(fmt.Sprint("second", i+1))
	}
	a.stops()
	a.refuses("the store second, which has no changelog.*--accept-state-loss second", a.undoArgs()...)
	a.Must(a.undoArgs("--accept-state-loss=second")...)
}

// At the undo only one task has closed the fifth window. No final result may be missing or wrong afterwards.
func undoesBetweenFinalResults(a *ordinary) {
	const step, window, grace = 130 * time.Millisecond, time.Minute, time.Minute
	a.settings = append(a.settings, "__emit.interval.ms.kstreams.windowed.aggregation__=0")
	var written []*kgo.Record
	results := func() (finals map[string]string, seen int) {
		finals = map[string]string{}
		for _, r := range a.readAll(a.EndOffsets(a.Topic + "-results")) {
			finals[string(r.Key)] = string(r.Value)
		}
		all := len(finals)
		maps.DeleteFunc(finals, func(key, _ string) bool { return !strings.Contains(key, "@") })
		return finals, all - len(finals)
	}
	processesUpTo := func(end time.Duration) {
		from := len(written)
		for n := from; time.Duration(n-1)*step < end; n++ {
			written = append(written, &kgo.Record{
				Topic: a.Topic, Key: fmt.Appendf(nil, compactKey, n%ordinaryKeys), Value: fmt.Append(nil, "page-", n), Timestamp: firstRound.Add(time.Duration(n) * step),
			})
		}
		a.Produce(a.Producer(), written[from:])
		a.Until("all is processed", func() error {
			_, seen := results()
			return unless(seen == len(written), "%d of %d are", seen, len(written))
		})
	}
	a.starts()
	processesUpTo(3 * time.Minute)
	a.deploys(a.kind) // which commits
	a.hasTasks(1)
	a.scale(4, "--store=state=window")
	a.hasTasks(4)
	processesUpTo(6 * time.Minute)
	a.stops()
	a.refuses("up to different times.*--accept-inexact-final-results", a.undoArgs()...)
	a.Must(a.undoArgs("--accept-inexact-final-results")...)
	a.starts("bootstrap.servers=" + a.Kafka.Bootstrap())
	processesUpTo(9 * time.Minute)

	counts, want := map[string]int{}, map[string]string{}
	for _, r := range written {
		if start := r.Timestamp.Truncate(window); !start.Add(window + grace).After(written[len(written)-1].Timestamp) {
			key := fmt.Sprint(string(r.Key), "@", start.UnixMilli())
			counts[key]++
			want[key] = strconv.Itoa(counts[key])
		}
	}
	a.host.Ask("stop", a.id) // which flushes its results
	got, _ := results()
	require.Equal(a.T, want, got)
}
