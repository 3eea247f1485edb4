package scale

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/jvm"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The example of the guide goes through refusals, two scalings, a killed command, and the way back. Each round adds one to each count.
func TestStoreKeyExample(t *testing.T) {
	t.Parallel()
	owner := jvm.Compile(t, "examples/streams/VisitOwner.java", "examples/streams/CountVisits.java")
	storeKey := `--store-key=visits="` + strings.Join(owner, `" "`) + `"`

	host := &ordinaryHost{shared: newIdleRow(t, &topology{stores: []string{"visits"}}, testbed.Options{})}
	a := host.application(t, streamsProtocol, "", 1)
	start := func() jvm.Instance {
		args := append([]string{"application.id=" + a.id, "processing.guarantee=exactly_once_v2"}, a.settings...)
		return owner.WithMain("CountVisits").Run(t, jvm.Options{Disk: filepath.Join(a.dir, "visits")}, args...)
	}
	round := func(count, tasks int) {
		a.writes(a.Topic, "user-%d")
		a.hasResults(fmt.Sprint(count, " page-"))
		a.hasEachEntryOnce(tasks)
	}
	instance := start()
	round(1, 1)

	a.refuses("add --per-key count", a.scaleArgs(2)...)
	a.refuses("add --store-key visits=PROGRAM", a.scaleArgs(2)...)
	a.refuses(`has ended \(exit status 1\)`, a.scaleArgs(2, "--store-key=visits=false")...)
	a.refuses("not base64", a.scaleArgs(2, "--store-key=visits=cat")...)
	a.flags = []string{storeKey, "--per-key=count", "--assume-earliest"}
	a.scale(2)
	round(2, 2)

	a.stepper(4).runTo(scale.Cut).Kill()
	a.flags = []string{"--store-key=visits=" + a.dir + "/missing"}
	a.scale(4)
	round(3, 4)

	require.NoError(t, instance.Stop(t.Context()))
	a.Until("the group is empty", a.isEmpty(a.id))
	move := []string{"views", "move", "--streams", "--group", a.id, "--to", a.Topic, "--application-id", a.id + "2"}
	a.refuses("needs --store-key visits=PROGRAM", move...)
	a.Must(append(move, storeKey)...)
	a.id += "2"
	start()
	round(4, 1)
}

// hasEachEntryOnce waits until the changelog has an entry for each key, in so many partitions, and none that was left behind.
func (a *ordinary) hasEachEntryOnce(tasks int) {
	a.Until("each entry is in one task", func() error {
		entries, used := map[string]bool{}, map[int32]bool{}
		for _, r := range a.readAll(a.EndOffsets(a.changelogs()...)) {
			at := fmt.Sprintf("%d %q", r.Partition, r.Key)
			entries[at], used[r.Partition] = true, true
			if r.Value == nil {
				delete(entries, at)
			}
		}
		return unless(len(entries) == ordinaryKeys && len(used) == tasks, "%d entries in %d partitions", len(entries), len(used))
	})
}
