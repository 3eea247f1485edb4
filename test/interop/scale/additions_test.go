package scale

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// Each application has one partition. Its changelogs do not show what would change its results.
func TestRisksThatNoNewChangelogShows(t *testing.T) {
	t.Parallel()
	host := newOrdinaryHost(t)
	for name, row := range map[string]struct {
		kind    string
		clients []client
		run     func(*ordinary)
	}{
		"windows after a reset":      {"page-counts", protocols, getsWindowsAfterAReset},
		"repartition before windows": {"user-windows", protocols, repartitionsBeforeOldWindows},
		"kept unlogged windows":      {"unlogged-windows", []client{streamsProtocol}, keepsUnloggedWindows},
		"later unlogged windows":     {"count", []client{streamsProtocol}, addsUnloggedWindows},
		"second source":              {"count", protocols, countsASecondSource},
		"first store":                {"passed-on", []client{streamsProtocol}, getsItsFirstStore},
		"join of merged topics":      {"merged", []client{streamsProtocol}, joinsWhatItHasMerged},
		"kept memory":                {"memory", []client{streamsProtocol}, keepsAStoreInMemory},
	} {
		for _, c := range row.clients {
			t.Run(name+"/"+string(c), func(t *testing.T) {
				t.Parallel()
				row.run(host.application(t, c, row.kind, 1))
			})
		}
	}
}

// The table has its input as its changelog, and a named operator uses it, which could have windows.
func TestAnOptimizedTableIsNoAdditionAfterItsScaling(t *testing.T) {
	t.Parallel()
	a := newOrdinaryHost(t).application(t, streamsProtocol, "named-join", 2)
	a.settings = append(a.settings, "topology.optimization=all")
	a.CreateTopic(a.Topic+"-names", testbed.Topic{Partitions: 2})
	a.writes(a.Topic+"-names", compactKey)
	a.begins(compactKey)
	a.scalesAsPrinted(10)
	a.Until("a later round is joined", a.joinsARound)
	require.NotContains(t, a.Must("groups", "describe", a.id), "gets no tasks")
	a.Must(a.checkArgs("named-join")...)
	a.hasTasks(10)
}

const lateRecords = "windows behind a repartition topic.*--accept-late-records"

// scalesAsPrinted runs the command that a dry run proposes, or the plain one if that needs no further flag.
func (a *ordinary) scalesAsPrinted(tasks int) {
	a.T.Helper()
	args := a.scaleArgs(4)
	if out, err := a.Try(a.scaleArgs(4, "--dry-run")...); err != nil {
		args = strings.Fields(strings.ReplaceAll(printedCommand(a.T, out), "'", ""))
	}
	a.Must(args...)
	a.hasTasks(tasks)
}

// resetsTo runs Kafka's reset tool, and gives the next start an empty disk.
func (a *ordinary) resetsTo(kind string) {
	a.stops()
	require.Equal(a.T, "0", a.host.Ask("reset", "--bootstrap-server", a.Daemons.Bootstrap(), "--application-id", a.id, "--input-topics", a.Topic))
	a.kind, a.settings = kind, append(a.settings, "state.dir="+a.T.TempDir())
}

// Both releases have the same description, and the same names of topics.
func getsWindowsAfterAReset(a *ordinary) {
	a.begins(compactKey)
	a.scalesAsPrinted(8)
	a.resetsTo("page-windows")
	a.waits("page-windows", "the windows of "+a.id+"-KSTREAM-AGGREGATE")
	a.refuses(lateRecords, a.checkArgs("page-windows")...)
	a.Must(a.checkArgs("page-windows", "--accept-late-records")...)
	a.hasResults("windowed")
}

func repartitionsBeforeOldWindows(a *ordinary) {
	a.begins(compactKey)
	a.scalesAsPrinted(4)
	a.waits("rekeyed-windows", "the (input|windows of) "+a.id+"-minutes-")
	a.refuses(lateRecords, a.checkArgs("rekeyed-windows")...)
	a.resetsTo("user-windows") // the first release creates its windows again, and is not held
	a.starts()
	a.hasTasks(4)
}

func keepsUnloggedWindows(a *ordinary) {
	a.begins(compactKey)
	keep := []string{"--repartition=minutes=keep", "--accept-state-loss=minutes"}
	a.asks("nothing shows whether the store minutes has windows", keep[0])
	a.refuses(lateRecords, a.scaleArgs(4, append(keep, "--store=minutes=window")...)...)
	a.scale(4, append(keep, "--accept-late-records")...)
	a.hasTasks(5)
}

func addsUnloggedWindows(a *ordinary) {
	const release = "count+unlogged-windows"
	a.begins(compactKey)
	a.scalesAsPrinted(4)
	a.waits(release, "the store minutes with perhaps windows")
	a.refuses(lateRecords, a.checkArgs(release, "--store=minutes=window")...)
	a.Must(a.checkArgs(release, "--store=minutes=key-value")...) // nothing can show that this is false
	a.hasResults("windowed")
}

func countsASecondSource(a *ordinary) {
	a.begins(compactKey)
	a.scalesAsPrinted(4)
	a.CreateTopic(a.Topic+"-names", testbed.Topic{Partitions: 1})
	a.writes(a.Topic+"-names", spacedKey)
	a.waits("count-both", "a .* of "+a.Topic+" and "+a.Topic+"-names")
	a.refuses("equal keys with different bytes", a.checkArgs("count-both")...)
	a.rollsBack("2")
}

func getsItsFirstStore(a *ordinary) {
	a.begins(spacedKey)
	a.scalesAsPrinted(4)
	a.waits("count", "a store for the keys of "+a.Topic) // behind keys without the space
	a.refuses("equal keys with different bytes", a.checkArgs("count")...)
}

func joinsWhatItHasMerged(a *ordinary) {
	for suffix, keys := range map[string]string{"-names": compactKey, "-refunds": spacedKey} {
		a.CreateTopic(a.Topic+suffix, testbed.Topic{Partitions: 1})
		a.writes(a.Topic+suffix, keys)
	}
	a.begins(compactKey)
	a.scalesAsPrinted(4)
	a.refuses("equal keys with different bytes", a.checkArgs("merged+joined")...)
	a.waits("merged+joined", "a join of .*"+a.Topic+"-refunds")
}

func keepsAStoreInMemory(a *ordinary) {
	a.begins(compactKey)
	keep := []string{"--repartition=memory=keep", "--store=memory=key-value"}
	a.asks("the pause closes the kept tasks of the store memory.*--accept-state-loss memory", keep...)
	a.stops()
	a.scale(4, append(keep, a.described.Flag())...)
	a.starts()
	a.hasTasks(5)
}
