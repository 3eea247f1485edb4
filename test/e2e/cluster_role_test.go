package e2e

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/lab"
)

// TestDataDaemon: a learner counts as unpromoted unless it has --role data. A data daemon gets the brokers of its rack, is not promoted,
// and comes back from an empty directory by itself.
func TestDataDaemon(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	voter, data := c.node(1), c.node(2)
	voter.set("--cluster", c.voters(1))
	data.set("--cluster", "", "--join", voter.Raft)
	c.start(1)
	c.start(2)
	awaitMetric := func(name string, want float64) {
		t.Helper()
		lab.Await(t, func(a *lab.Attempt) {
			got, err := data.Metric(t.Context(), name)
			require.NoError(a, err)
			require.InDelta(a, want, got, 0, name)
		})
	}
	awaitMetric("coordinatord_raft_unpromoted", 1)

	require.Equal(t, exitOK, data.terminate())
	require.NoError(t, os.RemoveAll(data.Dir))
	data.set("--role", "data", "--rack", "krack") // the rack of kfake's brokers
	c.start(2)
	c.awaitCommand(1, exitOK, `(?m)^2 +data `, "members")
	awaitMetric("coordinatord_raft_voteless", 0)
	awaitMetric("coordinatord_raft_unpromoted", 0)
	c.awaitCommand(1, exitFailed, "node 2 is a data daemon", "promote", "2", "--wait")
	lab.Await(t, func(a *lab.Attempt) {
		require.Regexp(a, `(?m)^2 +data .* false +krack$`, runCommand(t, nil, "status", "--http", voter.HTTP).stdout)
		_, body, err := voter.Get(t.Context(), "/v1/cluster")
		require.NoError(a, err)
		require.Regexp(a, `"brokers": ?\[\s*0\s*\],\s*"data": ?true`, string(body))
	})
}
