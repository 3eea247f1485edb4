package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// stopUnevenly leaves the group g without members, and returns the offsets of its slowest and its fastest lane.
func stopUnevenly(t *testing.T, d *node) (low, high int64) {
	t.Helper()
	members, _ := splitUnevenly(t, d, "--no-merge")
	for _, member := range members {
		member.Close()
	}
	d.awaitEmpty("g")
	r := d.run(strings.Fields("groups reset-offsets g --all-topics --to-earliest --output json")...)
	var report resetReport
	require.NoError(t, json.Unmarshal([]byte(r.stdout), &report), r.stderr)
	return *report.Moves[0].Current, report.Moves[0].Repeats
}

func TestAResetBetweenTheLanesNeedsForce(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1")
	low, high := stopUnevenly(t, d)
	require.Greater(t, high, int64(100))
	const reset = "groups reset-offsets g --topic orders "
	for target, offset := range map[string]int64{
		"--shift-by 1": low + 1, "--shift-by 0": low, "--shift-by -1": low - 1, fmt.Sprint("--to-offset ", low): low, fmt.Sprint("--to-offset ", high-2): high - 2,
	} {
		repeats := fmt.Sprintf("up to %d records would be processed again.*keys skip", high-offset)
		d.says(exitOK, reset+target, repeats+"(?s:.*)--execute needs --force")
		d.says(exitFailed, reset+target+" --execute", repeats+".*--force")
	}
	for _, target := range []string{"--to-earliest", "--to-latest", "--to-datetime 2001-01-01", fmt.Sprint("--to-offset ", low-1), fmt.Sprint("--to-offset ", high)} {
		require.NotContains(t, d.says(exitOK, reset+target, "^orders").stdout, "--force", target)
	}
	d.says(exitOK, reset+"--to-earliest", `^No record would be skipped\.`)
	d.says(exitOK, reset+"--shift-by 3", `^Up to 3 records would be skipped\.`)
	d.says(exitOK, reset+"--shift-by 1 --execute --force", fmt.Sprintf(`^orders +0 +%d +%d .*repeats up to %d records`, low, low+1, high-low-1))
	require.NotContains(t, d.says(exitOK, reset+"--shift-by -1 --execute", "^orders").stdout, "repeats", "the lanes are level")
}

func TestKafkasToolsResetBetweenTheLanes(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1")
	low, high := stopUnevenly(t, d)
	sideAt(t, d.Bootstrap).commit("g", "orders", low+1)
	d.logged(fmt.Sprintf(`WARN.*reset repeats committed records.*"offsets": %d\b`, high-low-1))
	d.says(exitOK, "groups reset-offsets g --all-topics --shift-by 0", fmt.Sprintf(`^orders +0 +%d +%[1]d +0 +210 +-$`, low+1))
}

func TestAResetBehindAParkedRecordNeedsForce(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	kafka.withOrders("a", "k", "a", "b", "a", "b", "a", "b")
	daemon.commitOrders(1)
	d.says(exitOK, "lanes enable g", "Lanes are on")
	d.says(exitOK, "keys park g --partition 0 --offset 1", "Parked")
	const reset = "groups reset-offsets g --all-topics --execute "
	d.says(exitOK, reset+"--to-latest", "1 parked key keep waiting")
	d.says(exitFailed, reset+"--shift-by 1", "up to 6 records.*keys skip")
	d.says(exitFailed, reset+"--to-offset 2", "up to 6 records.*keys skip")
	d.says(exitOK, reset+"--to-offset 5", "spares 1 parked key; repeats up to 3 records")
}
