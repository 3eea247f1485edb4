package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
)

// One partition of a view is read to its end, and the other not at all.
func TestCommandsThatRepeatRecordsOfAViewNeedForce(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1")
	d.says(exitOK, "views create v --of orders --factor 2", "")
	produce(t, d.Bootstrap, "orders", 0, 100)
	admin := adminClient(t, d.Bootstrap)
	var offsets kadm.Offsets
	offsets.AddOffset("v", 0, 0, -1)
	offsets.AddOffset("v", 1, 100, -1)
	for _, group := range []string{"moved", "stays"} {
		require.NoError(t, admin.CommitAllOffsets(testContext(t), group, offsets))
	}
	needsForce := func(command string) {
		const repeats = `up to (9\d|100) records would be processed again` // the daemon advances an offset to its first record
		d.says(exitFailed, command, repeats+".*--force")
		d.says(exitOK, command+" --force", repeats)
	}
	needsForce("views move --group moved --to orders")
	needsForce("groups export --group stays --execute --to " + upstreamOf(d))

	_, err := admin.UpdatePartitions(testContext(t), 3, "orders")
	require.NoError(t, err)
	d.awaitOutput("views update v", "has 6 partitions")
	needsForce("views update v --renumber")
}
