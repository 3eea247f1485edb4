package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/lab"
)

// TestLanesAndParksOfAReleasedDirectory opens data directories of dev as releases have left them. The topic orders has the values 0 to
// 199, and the last digit of each is in its key. The group audit has read the first 100 on a view. So has billing on lanes, except that
// its key k3 was parked after the first 50.
func TestLanesAndParksOfAReleasedDirectory(t *testing.T) {
	t.Parallel()
	for release, switches := range map[string][]string{
		"v0.4.0": {`^billing +on +command +0 +1 +4 .*--park-after=1h0m0s`},
		"v0.5.0": {`^billing +on +command +0 +1 +3 .*--park-after=1h0m0s`, `^shipping +off +command `},
	} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			resumeReleasedDirectory(t, goldenDirectory(t, "lanes-"+release), switches)
		})
	}
}

func resumeReleasedDirectory(t *testing.T, dir string, switches []string) {
	d := start(t, append([]string{"dev", "--data-dir", dir, "--offsets.retention.minutes", "50000000"}, freePorts(t, 1).args()...)...)
	for _, row := range switches {
		d.awaitOutput("lanes list", row)
	}
	d.awaitOutput("keys list billing", `^orders +0 +53 .* operator +parked .* 15 +0 .*"k3"$`)

	audit := newValueCounts(t)
	audit.read(d.Bootstrap, latest("audit", "orders.x4")...)
	require.Zero(t, audit.await(100, 200), "records of the view were repeated")

	d.says(exitOK, "keys retry billing --key k3", "k3")
	billing := newValueCounts(t)
	billing.read(d.Bootstrap, latest("billing", "orders")...)
	lab.Await(t, func(a *lab.Attempt) {
		billing.mu.Lock()
		defer billing.mu.Unlock()
		for value := range 200 {
			require.Equal(a, value >= 100 || value >= 50 && value%10 == 3, billing.counts[value] > 0, "whether %d was delivered", value)
		}
	})
}
