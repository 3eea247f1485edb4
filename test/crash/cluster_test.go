package crash

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
)

var which = flag.String("faults", "", "the faults that TestFaults tries under each load, a regular expression; default: failing disks under steady load")

const steadyGroups = 20

func startCluster(t *testing.T, faults ...lab.Fault) *lab.Cluster {
	return lab.StartForTest(t, lab.Options{Faults: faults, StandIn: []kfake.Opt{kfake.SeedTopics(partitions, topic)}, Args: []string{lab.NoInitialDelay}})
}

// stoppable is a load whose Stop reports broken promises.
type stoppable interface {
	lab.Load
	Stop() error
}

func steady(t *testing.T, c *lab.Cluster) stoppable {
	return lab.StartSteady(t.Context(), steadyGroups, load.SteadyConfig{Group: "steady", Topic: topic, Partitions: partitions, Addrs: c.Addrs(), Session: time.Minute})
}

func burst(_ *testing.T, c *lab.Cluster) stoppable { return lab.NewBurst(c.Addrs(), topic, partitions) }

// TestFaults: three daemons serve again after each fault, and lose no acknowledged commit.
func TestFaults(t *testing.T) {
	t.Parallel()
	type row struct {
		name, faults string
		load         func(*testing.T, *lab.Cluster) stoppable
	}
	rows := []row{{"disks", "sync fails|disk full", steady}, {"directories", "log damaged", steady}}
	if *which != "" {
		rows = []row{{"steady", *which, steady}, {"burst", *which, burst}}
	}
	for _, r := range rows {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			faults, err := lab.Faults(r.faults)
			require.NoError(t, err)
			c := startCluster(t, faults...)
			l := r.load(t, c)
			served(t, l)
			for _, f := range faults {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
				outcome, err := lab.Trial{Cluster: c, Load: l}.Inject(ctx, f)
				cancel()
				require.NoError(t, err)
				t.Logf("%s: served after %v", f.Name, outcome.Recovery.Round(time.Millisecond))
			}
			require.NoError(t, l.Stop())
		})
	}
}

// TestBackup: the directory of a stopped daemon is a backup of all groups.
func TestBackup(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	l := steady(t, c)
	served(t, l)
	leader, err := c.Leader(ctx)
	require.NoError(t, err)
	n := c.Others(leader)[0]
	require.NoError(t, c.CatchUp(ctx, n))
	require.NoError(t, n.Backup())
	served(t, l)
	require.NoError(t, l.Stop())
	c.Kill()

	require.NoError(t, n.Restore())
	out, err := exec.CommandContext(ctx, n.Bin, "cluster", "recover", "--data-dir", n.Dir, "--voters", fmt.Sprintf("%d@%s", n.ID, n.Raft), "--accept-data-loss").CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.NoError(t, n.Start(ctx))
	require.Eventually(t, func() bool {
		offsets, err := n.Metric(ctx, "coordinatord_group_offsets")
		return err == nil && offsets == steadyGroups*partitions
	}, time.Minute, 20*time.Millisecond)
}
