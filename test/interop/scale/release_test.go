package scale

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// undescribed makes a member of a streams group send no description.
const undescribed = "topology.description.push.enabled=false"

// A count is scaled, and then gets a second release.
func TestLaterRelease(t *testing.T) {
	t.Parallel()
	host := newOrdinaryHost(t)
	for name, row := range map[string]struct {
		partitions int32
		clients    []client
		run        func(*ordinary)
	}{
		"join":        {1, protocols, joinsKeysWithOtherBytes},
		"windows":     {2, protocols, addsWindowsBeforeABacklog},
		"totals":      {2, protocols, func(a *ordinary) { addsTotals(a, a.client == classic) }},
		"undescribed": {2, []client{streamsProtocol}, func(a *ordinary) { addsTotals(a, true, undescribed) }},
		"latest":      {1, []client{streamsProtocol}, addsAQuietSourceWithLatest},
		"processor":   {2, []client{streamsProtocol}, addsAProcessor},
	} {
		for _, c := range row.clients {
			t.Run(name+"/"+string(c), func(t *testing.T) {
				t.Parallel()
				a := host.application(t, c, "count", row.partitions)
				a.begins(compactKey)
				a.scale(4)
				a.hasTasks(4 * int(row.partitions))
				row.run(a)
			})
		}
	}
}

func (a *ordinary) deploys(kind string, settings ...string) {
	a.stops()
	a.kind = kind
	a.starts(settings...)
}

// checkArgs returns the command that checks a release, which need not run.
func (a *ordinary) checkArgs(kind string, flags ...string) []string {
	a.host.Ask(slices.Concat([]string{"describe", a.id, kind}, a.settings)...)
	return append([]string{"streams", "scale", a.id, "--factor", "4", a.described.Flag()}, flags...)
}

// alerts reports whether the metric of an alert names the command that checks a release.
func (a *ordinary) alerts(metric string) bool {
	id := regexp.QuoteMeta(a.id)
	series := regexp.MustCompile(`coordinatord_streams_scale_` + metric + `\{group="` + id + `".*streams scale ` + id + ` --factor 4 --topology FILE.*\} 1\n`)
	return slices.ContainsFunc(a.Daemons.Nodes, func(n *lab.Node) bool {
		_, metrics, err := n.Get(a.T.Context(), "/metrics")
		require.NoError(a.T, err)
		return series.Match(metrics)
	})
}

// waits deploys a release behind a backlog, and requires that it processes none of that.
func (a *ordinary) waits(kind, addition string) {
	a.T.Helper()
	a.stops()
	before := a.EndOffsets(a.Topic + "-results").Offsets()
	a.writes(a.Topic, compactKey)
	a.deploys(kind)
	a.Until("the release waits", func() error {
		require.Equal(a.T, before, a.EndOffsets(a.Topic+"-results").Offsets(), "it runs unchecked")
		out := a.Must("groups", "describe", a.id)
		return errors.Join(
			unless(regexp.MustCompile("gets no tasks: this release adds "+addition).MatchString(out), "%s", out),
			unless(a.alerts("stopped_by_reason"), "there is no alert"))
	})
	require.Equal(a.T, "0", a.host.Ask("tasks", a.id))
}

// rollsBack requires that the first release runs without a command.
func (a *ordinary) rollsBack(count string) {
	a.deploys("count")
	a.hasResults(count)
	a.Until("the alert has ended", func() error { return unless(!a.alerts("stopped_by_reason"), "it has not") })
}

// The producers of the table write a space that the application's serde drops. With one task all orders find their partners.
func joinsKeysWithOtherBytes(a *ordinary) {
	names := a.Topic + "-names"
	a.CreateTopic(names, testbed.Topic{Partitions: 1})
	a.writes(names, spacedKey)
	const reason = "equal keys with different bytes.*repartition"
	a.refuses(reason, a.checkArgs("count+join")...)
	a.waits("count+join", "a join.* of "+a.Topic+" and "+names)
	a.refuses(reason, a.checkArgs("count+join", "--input="+names+"=resize")...)
	a.rollsBack("2")

	const cured = "count+repartitioned-join"
	a.refuses("--input "+a.Topic+"=resize", a.checkArgs(cured)...)
	require.Contains(a.T, a.Must(a.checkArgs(cured, "--input="+a.Topic+"=resize")...), "a join of "+a.Topic)
	a.deploys(cured)
	a.Until("the table is filled", func() error {
		topics, err := a.Admin().ListTopics(a.T.Context())
		changelog := a.id + "-rewritten-names-changelog"
		return errors.Join(err, unless(topics.Has(changelog) && len(a.readAll(a.EndOffsets(changelog))) == ordinaryKeys, "it is not"))
	})
	a.writes(a.Topic, compactKey)
	a.hasResults("joined")
}

// The repartition topic does not have the name of the store. Its name also hides the kind of the operator before it.
func addsWindowsBeforeABacklog(a *ordinary) {
	check := func(flags ...string) []string {
		return a.checkArgs("count+windows", append(flags, "--per-key=users")...)
	}
	a.refuses("--store minutes=key-value", check()...)
	a.Must(check("--store=minutes=key-value")...) // a false declaration
	a.waits("count+windows", "the windows of "+a.id+"-minutes-changelog")
	a.rollsBack("2")
	a.waits("count+windows", "the windows")
	a.refuses("windows behind a repartition topic.*--accept-late-records", check("--store=minutes=key-value")...)
	a.Must(check("--accept-late-records")...)
	a.hasResults("windowed")
}

func addsTotals(a *ordinary, unchecked bool, settings ...string) {
	a.deploys("count+totals", settings...)
	a.writes(a.Topic, compactKey)
	a.hasResults("total")
	if unchecked {
		a.Until("it raises the alert", func() error { return unless(a.alerts("unchecked"), "it does not") })
		require.Contains(a.T, a.Must("groups", "describe", a.id), "the store of "+a.id+"-totals-changelog")
		a.Must(a.checkArgs("count+totals")...)
	} else {
		require.NotContains(a.T, a.Must(a.checkArgs("count+totals", "--dry-run")...), "totals-changelog", "the daemon has checked it")
	}
	a.Until("there is no alert", func() error { return unless(!a.alerts("unchecked"), "there is") })
}

// The canary of a third release waits, and so pauses an instance whose new source has no commit.
func addsAQuietSourceWithLatest(a *ordinary) {
	const latest = "main.consumer.auto.offset.reset=latest"
	names := a.Topic + "-names"
	a.CreateTopic(names, testbed.Topic{Partitions: 1})
	a.writes(names, spacedKey) // with records from before its start, latest and earliest differ
	a.deploys("count+copy", latest)
	a.hasTasks(8)
	time.Sleep(10 * time.Second) // nothing shows that the tasks have fetched, or that the daemon has stored their start
	a.host.Ask(slices.Concat([]string{"start", "canary", "count+filtered-copy"}, a.settings, []string{"application.id=" + a.id, "state.dir=" + a.T.TempDir()})...)
	a.hasTasks(0)
	a.writes(names, compactKey)
	a.host.Ask("stop", "canary")
	a.hasResults("page-")
	require.Len(a.T, a.readAll(a.EndOffsets(a.Topic+"-results")), 2*ordinaryKeys, "a count and a copy of each key, and nothing from before the start")
}

// The release has the topics of the first one.
func addsAProcessor(a *ordinary) {
	a.waits("count+processor", "the processor KSTREAM-PROCESSVALUES")
	a.refuses("--per-key KSTREAM-PROCESSVALUES", a.scaleArgs(4)...)
	a.scale(4, a.described.PerKey(a.T))
	a.hasResults("processed")
}

// A producer finds the new partition at once. Without transactions nothing but the fetch can keep its records from the tasks.
func TestAGrowthUnderAProducer(t *testing.T) {
	t.Parallel()
	host := newOrdinaryHost(t)
	for _, c := range protocols {
		t.Run(string(c), func(t *testing.T) {
			t.Parallel()
			a := host.application(t, c, "count", partitions)
			a.begins(compactKey, "statestore.cache.max.bytes=0")
			a.scale(2)
			a.writes(a.Topic, compactKey)
			a.hasResults("2")
			grown, err := a.Admin().UpdatePartitions(t.Context(), partitions+1, a.Topic)
			require.NoError(t, errors.Join(err, grown.Error()))
			a.AwaitPartitions(a.Admin(), a.Topic, partitions+1)
			a.writes(a.Topic, compactKey)
			a.Until("groups describe names the way on", func() error {
				out := a.Must("groups", "describe", a.id)
				return unless(strings.Contains(out, "streams undo "+a.id), "%s", out)
			})
			a.stops()
			firsts := 0
			for _, r := range a.readAll(a.EndOffsets(a.Topic + "-results")) {
				if string(r.Value) == "1" {
					firsts++
				}
			}
			require.Zero(t, firsts-ordinaryKeys, "counts that began again")
		})
	}
}
