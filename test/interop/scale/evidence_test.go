package scale

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	spacedKey, compactKey = `{"id": %d}`, `{"id":%d}`
	bothSpellings         = `equal keys with different bytes.*\{"id": 0\}.*\{"id":0\}`
)

// The command judges ordinary applications by their data.
func TestEvidence(t *testing.T) {
	t.Parallel()
	host := newOrdinaryHost(t)
	for _, tt := range []struct {
		name, topology string
		partitions     int32
		run            func(*ordinary)
	}{
		{"store with other bytes", "count", 1, func(a *ordinary) {
			a.begins(spacedKey)
			a.refuses(bothSpellings, a.scaleArgs(4, "--store=state=key-value")...)
		}},
		{"join with other bytes", "join", 1, func(a *ordinary) { refusedJoin(a, spacedKey, bothSpellings) }},
		{"join with unknown bytes", "join", 1, func(a *ordinary) { refusedJoin(a, compactKey+";eu", "no key in common.*;eu") }},
		{"windows behind a repartition", "pages", 1, func(a *ordinary) { lateWindows(a, "state") }},
		{"windows behind a named repartition", "named-pages", 1, func(a *ordinary) { lateWindows(a, "pages") }},
		{"windows beside a repartition", "beside", 2, func(a *ordinary) {
			a.begins(compactKey)
			require.Contains(a.T, a.Must(a.scaleArgs(2, "--repartition=pages=resize")...), "Ticks that are sent to each partition no longer reach each task")
			a.writes(a.Topic, compactKey)
			a.hasResults("2")
		}},
		{"no keys", "rows", 1, keepsKeylessOrder},
		{"empty partitions", "count", 2, func(a *ordinary) { emptyPartitions(a, 1) }},
		{"empty virtual partitions", "count", 2, func(a *ordinary) { emptyPartitions(a, 2) }},
		{"grown input", "count", 2, movesAfterGrowth},
		{"tombstones", "count", 1, endsRetention},
	} {
		for _, c := range protocols {
			t.Run(tt.name+"/"+string(c), func(t *testing.T) {
				t.Parallel()
				tt.run(host.application(t, c, tt.topology, tt.partitions))
			})
		}
	}
}

func refusedJoin(a *ordinary, streamKey, reason string) {
	a.CreateTopic(a.Topic+"-names", testbed.Topic{})
	a.writes(a.Topic+"-names", compactKey)
	a.begins(streamKey)
	a.refuses(reason, a.scaleArgs(4, "--store=state=key-value")...)
}

func lateWindows(a *ordinary, repartition string) {
	a.begins(compactKey, "num.stream.threads=2")
	a.refuses("windows behind a repartition.*--accept-late-records", a.scaleArgs(4, "--store=state=window", "--repartition="+repartition+"=resize")...)
	a.followsDryRun()
	a.writes(a.Topic, compactKey)
	a.hasResults("2")
}

// followsDryRun runs the command that a dry run without any declaration prints.
func (a *ordinary) followsDryRun() {
	out, err := a.Try(a.scaleArgs(4, "--dry-run")...)
	require.Error(a.T, err)
	a.note("%s", out)
	require.Contains(a.T, out, "Stores for each instance: 4, without standbys (running instances: 1)")
	line := printedCommand(a.T, out)
	if a.client == classic { // nothing can be kept, so the operator consents
		line += " " + regexp.MustCompile(`--accept-(late-records|unordered)`).FindString(out)
	}
	words, err := exec.CommandContext(a.T.Context(), "sh", "-c", `printf '%s\n' `+line).Output() // the line has a shell's quotes
	require.NoError(a.T, err)
	a.Must(strings.Split(strings.TrimSpace(string(words)), "\n")...)
	if a.client == classic {
		a.hasTasks(4 + 4)
	} else { // the command keeps the first sub-topology, which leaves the results exact
		a.hasTasks(1 + 4)
	}
}

// Even with auto.offset.reset=latest, the first records of a partition are not skipped when they arrive in the pause.
func emptyPartitions(a *ordinary, factor int) {
	a.starts("auto.offset.reset=latest")
	a.hasTasks(2)
	if factor > 1 {
		a.scale(factor, "--assume-earliest") // which commits nothing
		a.hasTasks(2 * factor)
	}
	s := a.stepper(2 * factor).runTo(scale.Cut)
	a.writes(a.Topic, compactKey)
	s.finish()
	a.hasResults("1")
}

func movesAfterGrowth(a *ordinary) {
	a.begins(compactKey)
	a.scale(2)
	a.writes(a.Topic, compactKey)
	a.hasResults("2")
	grown, err := a.Admin().UpdatePartitions(a.T.Context(), 3, a.Topic)
	require.NoError(a.T, errors.Join(err, grown.Error()))
	a.AwaitPartitions(a.DaemonAdmin(), a.Topic, 3)
	a.hasTasks(0)
	a.writes(a.Topic, compactKey)
	a.stops()
	move := []string{"views", "move", "--streams", "--group", a.id, "--to", a.Topic, "--application-id", a.id + "2"}
	a.Must(append(move, "--dry-run")...)
	a.refuses("streams undo", a.scaleArgs(4)...)
	a.Must(move...)
	a.id += "2"
	a.starts()
	a.hasResults("3")
	a.scale(2, "--assume-earliest")
	a.writes(a.Topic, compactKey)
	a.hasResults("4")
}

// The end of the long retention is the operator's decision, since nothing tells an old disk that it has missed tombstones.
func endsRetention(a *ordinary) {
	changelog := a.changelogs()[0]
	oldDisk := "state.dir=" + filepath.Join(a.dir, "old")
	a.begins(compactKey, oldDisk)
	a.stops()
	a.configure(map[string]string{"delete.retention.ms": "1"}, changelog)
	hasRetention := func(millis int64) {
		a.Until(fmt.Sprint("tombstones stay for ", millis), func() error {
			lines := a.footprint()
			return unless(slices.Contains(lines, fmt.Sprint(changelog, " has delete.retention.ms=", millis)), "%q", lines)
		})
	}
	hasRetention(1)
	a.scale(2)
	hasRetention(365 * 86_400_000)
	a.changesNothing(func() {
		require.Contains(a.T, a.Must("streams", "end-retention", a.id, "--dry-run"), "state directory")
	})
	a.Must("streams", "end-retention", a.id)
	hasRetention(1)

	a.configure(map[string]string{"segment.ms": "100", "min.cleanable.dirty.ratio": "0.001"}, changelog)
	filler := a.Producer(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	a.Until("the tombstones are gone", func() error {
		a.Produce(filler, []*kgo.Record{{Topic: changelog, Key: []byte("filler"), Value: make([]byte, 8)}})
		return unless(slices.Contains(a.footprint(), "tombstones: 0"), "some are left")
	})
	entriesOn := func(disk string) (entries int) {
		a.starts(disk)
		a.hasTasks(2)
		_, err := fmt.Sscan(a.host.Ask("entries", a.id), &entries)
		require.NoError(a.T, err)
		a.stops()
		return entries
	}
	require.Equal(a.T, ordinaryKeys+1, entriesOn("state.dir="+filepath.Join(a.dir, "wiped")))
	stale := entriesOn(oldDisk) - ordinaryKeys - 1
	a.note("an old disk has kept %d entries that have moved", stale)
	require.Positive(a.T, stale, "Kafka Streams now notices an old disk, so the retention could end by itself")
}
