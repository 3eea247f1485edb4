package raftstore

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// busyConfig makes snapshots, truncations and write-behind as frequent as they can be.
func busyConfig(t *testing.T) Config {
	cfg := testConfig(t, t.TempDir())
	cfg.SnapshotInterval, cfg.SnapshotThreshold, cfg.TrailingLogs = 10*time.Millisecond, 20, 5
	cfg.WriteBehind = 3 * time.Millisecond
	return cfg
}

// TestCrashBetweenSteps kills a process between every two steps, several times at each, and each time nothing that was
// acknowledged may be missing.
func TestCrashBetweenSteps(t *testing.T) {
	for _, point := range []string{
		"directory-created", "meta-written", "meta-renamed", "shard-created", "bolt-created", "term-written",
		"state-before-commit", "state-committed", "snapshot-begun", "snapshot-streamed", "snapshot-persisted",
		"log-truncated", "segment-syncing",
	} {
		t.Run(point, func(t *testing.T) {
			t.Parallel()
			cfg := busyConfig(t)
			if point == "directory-created" {
				cfg.Dir = filepath.Join(cfg.Dir, "a", "b")
			}
			acked := map[int]int{}
			hits := []int64{1, 2, 5}
			if point == "meta-written" || point == "meta-renamed" || point == "directory-created" || point == "shard-created" || point == "term-written" {
				hits = []int64{1}
			}
			if point == "bolt-created" {
				hits = []int64{1, 1} // one file more each time
			}
			if point == "segment-syncing" {
				hits = []int64{1, 2, 3, 1, 2, 3, 4, 50} // each step of the creation, of a start, and appends
			}
			for _, hit := range hits {
				c := startChild(t, childSpec{Config: cfg, Point: point, Hit: hit})
				c.read(unlimited)
				err := c.cmd.Wait()
				require.Error(t, err, "the point was not reached")
				require.Equal(t, syscall.SIGKILL, c.cmd.ProcessState.Sys().(syscall.WaitStatus).Signal(), c.stderr.String())
				for i, n := range c.acked {
					require.Greater(t, n, acked[i], "caller %d went back", i)
					acked[i] = n
				}
			}
			checkAcked(t, cfg, acked)
		})
	}
}

var killSeed = flag.Uint64("kill-seed", 1, "seeds the value sizes and the moments of the kills in TestKill")

// TestKill kills a process at random moments under load.
func TestKill(t *testing.T) {
	t.Parallel()
	cfg := busyConfig(t)
	rounds := 10
	if testing.Short() {
		rounds = 3
	}
	rnd := rand.New(rand.NewPCG(*killSeed, 1))
	acked := map[int]int{}
	for range rounds {
		c := startChild(t, childSpec{Config: cfg, Size: rnd.IntN(2000)})
		c.read(1 + rnd.IntN(500))
		c.kill(t)
		require.NotZero(t, c.total, c.stderr.String())
		for i, n := range c.acked {
			require.Greater(t, n, acked[i], "caller %d went back", i)
			acked[i] = n
		}
	}
	checkAcked(t, cfg, acked)
}

// TestCopyAndTailEqualReplay compares the state that a restart loads with one that replays the log from its first entry.
func TestCopyAndTailEqualReplay(t *testing.T) {
	t.Parallel()
	cfg := busyConfig(t)
	cfg.TrailingLogs = 1 << 40 // keep everything
	for _, point := range []string{"state-committed", "snapshot-streamed", "snapshot-persisted", ""} {
		c := startChild(t, childSpec{Config: cfg, Point: point, Hit: 3, AfterAck: true})
		if point == "" {
			c.read(300)
			c.kill(t)
		} else {
			c.read(unlimited)
		}
		require.NotZero(t, c.total, c.stderr.String())
		_, m := openAndClose(t, cfg)
		require.Equal(t, replay(t, cfg), m.state())
		require.Positive(t, m.loads[0], "nothing was loaded, everything was replayed")
	}
}

func openAndClose(t *testing.T, cfg Config) (*Store, *model) {
	s, m := open(t, cfg)
	shut(t, s, m)
	return s, m
}

// replay applies the whole log to an empty model, without the store.
func replay(t *testing.T, cfg Config) map[string][]byte {
	t.Helper()
	m := newModel()
	log, err := cfg.openSegments(shardDir(cfg.Dir, cfg.Shard))
	require.NoError(t, err)
	defer log.Close()
	last, err := log.LastIndex()
	require.NoError(t, err)
	for i := uint64(1); i <= last; i++ {
		var l raft.Log
		require.NoError(t, log.GetLog(i, &l), fmt.Sprint(i))
		if l.Type != raft.LogCommand {
			continue
		}
		e, err := decodeEnvelope(l.Data)
		require.NoError(t, err)
		for _, c := range e.Commands {
			m.apply(c)
		}
	}
	return m.values
}
