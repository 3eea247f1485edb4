package crash

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/lab"
)

var (
	kills = flag.Int("kills", 10, "how often the daemon is killed in TestAcknowledgedCommitsSurviveKill9")
	seed  = flag.Uint64("kill-seed", 1, "seeds the moments of the kills")
)

const (
	topic      = "crash"
	partitions = 10
)

// startDev starts one daemon, built with the tags.
func startDev(t *testing.T, tags ...string) *lab.Cluster {
	t.Helper()
	return lab.StartForTest(t, lab.Options{Mode: lab.Dev, Tags: tags, Args: []string{
		"--topics", fmt.Sprintf("%s:%d", topic, partitions), "--log-level", "debug",
		// Small enough that kills fall into snapshots, truncation and the write-behind.
		"--raft-snapshot-interval", "30ms", "--raft-snapshot-threshold", "20", "--raft-trailing-logs", "20", "--raft-write-behind", "20ms",
	}})
}

func TestAcknowledgedCommitsSurviveKill9(t *testing.T) {
	t.Parallel()
	c := startDev(t)
	burst := lab.NewBurst(c.Addrs(), topic, partitions)
	served(t, burst)
	random := rand.New(rand.NewPCG(*seed, 0))
	for kill := range *kills {
		// The kill comes after a random number of acknowledged commits, or after a while on a slow disk.
		enough := burst.Commits() + 200 + random.Int64N(4000)
		for deadline := time.Now().Add(5 * time.Second); burst.Commits() < enough && time.Now().Before(deadline); {
			lab.Pause(t.Context(), time.Millisecond)
		}
		_, err := lab.Trial{Cluster: c, Load: burst}.Inject(t.Context(), lab.AllKilled)
		require.NoError(t, err, "kill %d", kill+1)
	}
	require.NoError(t, burst.Stop())
	require.NoError(t, c.Nodes[0].Daemon().Stop(30*time.Second))
	require.Positive(t, burst.Commits())
	snapshots, _ := c.Nodes[0].Log.Snapshots()
	require.Positive(t, snapshots, "no kill can have fallen into a snapshot")
	t.Logf("%d kills, %d acknowledged commits, 0 lost; %d snapshots begun in the logs", *kills, burst.Commits(), snapshots)
}

func served(t *testing.T, l lab.Load) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err := l.Served(ctx)
	require.NoError(t, err)
}
