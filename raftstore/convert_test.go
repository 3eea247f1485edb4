package raftstore

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/test/bubble"
)

// A copy of the directory at a step is what a kill there leaves. The test is not parallel, because it sets crashHook.
func TestConversionSurvivesAKillAtEveryStep(t *testing.T) {
	f := fill(t)
	f.cfg.LogStore = ""
	for _, way := range [][2]string{{LogStoreBBolt, LogStoreSegments}, {LogStoreSegments, LogStoreBBolt}} {
		var killed []string
		crashHook = func(string) {
			killed = append(killed, t.TempDir())
			require.NoError(t, os.CopyFS(killed[len(killed)-1], os.DirFS(f.cfg.Dir)))
		}
		done, err := ConvertLog(f.cfg.Dir, way[1])
		crashHook = nil
		require.NoError(t, err)
		require.Greater(t, done.Entries, f.last-f.snapshot)
		require.GreaterOrEqual(t, len(killed), 4)
		for _, dir := range killed {
			cfg := f.cfg
			cfg.Dir = dir
			_, m := openAndClose(t, cfg)
			require.Equal(t, f.want, m.state())
			_, err := ConvertLog(dir, way[1])
			require.NoError(t, err)
			_, err = os.Stat(logPath(shardDir(dir, 0), way[0]))
			require.ErrorIs(t, err, os.ErrNotExist)
			s, m := openAndClose(t, cfg)
			require.Equal(t, f.want, m.state())
			require.Equal(t, way[1], s.Identity().LogStore)
		}
	}
}

func TestConversionKeepsALogThatItCannotRead(t *testing.T) {
	t.Parallel()
	f := fill(t)
	change(t, f.path("log.db"), zeroPages)
	_, err := ConvertLog(f.cfg.Dir, LogStoreSegments)
	require.ErrorIs(t, err, ErrDamaged)
	require.FileExists(t, f.path("log.db"))
	require.NoDirExists(t, f.path("segments"))
	require.NoError(t, os.Mkdir(f.path("wal"), 0o750))
	_, err = ConvertLog(f.cfg.Dir, LogStoreBBolt)
	require.ErrorIs(t, err, ErrDamaged)
	require.DirExists(t, f.path("wal"), "what an earlier conversion left may be the only sound log")
	_, err = ConvertLog(filepath.Join(f.cfg.Dir, "none"), LogStoreSegments)
	require.ErrorIs(t, err, ErrNoDataDirectory)
}

func TestConversionRefusesALogThatEndsBeforeTheState(t *testing.T) {
	t.Parallel()
	f := fill(t)
	log, err := openBoltLog(f.path("log.db"))
	require.NoError(t, err)
	require.NoError(t, log.DeleteRange(f.copied, f.last))
	require.NoError(t, log.Close())
	_, err = ConvertLog(f.cfg.Dir, LogStoreSegments)
	require.ErrorIs(t, err, ErrDamaged)
}

func TestConversionKeepsALogThatEndsBeforeTheSnapshot(t *testing.T) {
	t.Parallel()
	f := fill(t)
	require.NoError(t, os.Remove(f.path("state.db")))
	log, err := openBoltLog(f.path("log.db"))
	require.NoError(t, err)
	first, err := log.FirstIndex()
	require.NoError(t, err)
	require.NoError(t, log.DeleteRange(f.snapshot, f.last))
	require.NoError(t, log.Close())
	require.Less(t, first, f.snapshot)
	done, err := ConvertLog(f.cfg.Dir, LogStoreSegments)
	require.NoError(t, err)
	require.Equal(t, f.snapshot-first, done.Entries, "only the node knows at its start whether such a log is damaged or replaced")
}

func TestClusterOfMixedLogStores(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		stores := []string{LogStoreSegments, LogStoreBBolt, LogStoreWAL}
		c := newCluster(t, func(c *Config) { c.LogStore = stores[c.NodeID-1] })
		c.start(c.nodes...)
		for _, n := range c.nodes {
			c.do("before " + n.cfg.LogStore + "=1")
			c.stop(n)
			c.do("without " + n.cfg.LogStore + "=1")
			n.cfg.LogStore = stores[n.cfg.NodeID%3]
			_, err := ConvertLog(n.cfg.Dir, n.cfg.LogStore)
			require.NoError(t, err)
			c.start(n)
			c.converge()
		}
		for _, store := range stores {
			require.Contains(t, c.converge(), "without "+store)
		}
	})
}
