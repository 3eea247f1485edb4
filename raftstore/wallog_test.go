package raftstore

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/internal/test/bubble"
)

// halfSealed returns a log of ten entries whose files were changed by f, which is given the only segment.
func halfSealed(t *testing.T, f func(state *types.PersistentState, w types.SegmentWriter)) (dir string, want []*raft.Log) {
	dir, want = t.TempDir(), entries(1, 10, 100)
	log, err := openWALLog(dir, hclog.NewNullLogger())
	require.NoError(t, err)
	require.NoError(t, log.StoreLogs(want[:6]))
	require.NoError(t, log.StoreLogs(want[6:]))
	require.NoError(t, log.Close())
	meta := &metadb.BoltMetaDB{}
	state, err := meta.Load(dir)
	require.NoError(t, err)
	require.Len(t, state.Segments, 1)
	w, err := segment.NewFiler(dir, fs.New()).RecoverTail(state.Segments[0])
	require.NoError(t, err)
	f(&state, w)
	require.NoError(t, w.Close())
	require.NoError(t, meta.CommitState(state))
	require.NoError(t, meta.Close())
	return dir, want
}

// cutTail changes the meta store as raft-wal v0.4.0 does when all entries behind last are removed.
func cutTail(last uint64) func(*types.PersistentState, types.SegmentWriter) {
	return func(state *types.PersistentState, _ types.SegmentWriter) {
		next := state.Segments[0]
		state.Segments[0].SealTime, state.Segments[0].MaxIndex = time.Now(), last
		next.ID, next.BaseIndex, next.MinIndex = state.NextSegmentID, last+1, last+1
		state.Segments = append(state.Segments, next)
		state.NextSegmentID++
	}
}

// TestWALSealsWhatIsHalfSealed: nothing is lost, and the log goes on.
func TestWALSealsWhatIsHalfSealed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*types.PersistentState, types.SegmentWriter)
		last   uint64
	}{
		"the end was removed by v0.4.0": {cutTail(8), 8},
		"killed before the meta store was written": {func(_ *types.PersistentState, w types.SegmentWriter) {
			_, err := w.ForceSeal()
			require.NoError(t, err)
		}, 10},
	} {
		t.Run(name, func(t *testing.T) {
			dir, want := halfSealed(t, c.change)
			later := entries(c.last+1, c.last+5, 50)
			for range 2 {
				log, err := openWALLog(dir, hclog.NewNullLogger())
				require.NoError(t, err)
				requireEntries(t, log, want[:c.last])
				if last, err := log.LastIndex(); err == nil && last == c.last {
					require.NoError(t, log.StoreLogs(later))
				}
				requireBounds(t, log, 1, c.last+5)
				requireEntries(t, log, later)
				require.NoError(t, log.Close())
			}
		})
	}
}

// TestWALMissesEntries: a segment that ends before the entry that the meta store names is damaged.
func TestWALMissesEntries(t *testing.T) {
	t.Parallel()
	dir, _ := halfSealed(t, cutTail(12))
	_, err := openWALLog(dir, hclog.NewNullLogger())
	require.ErrorIs(t, err, ErrDamaged)
	require.ErrorContains(t, err, "ends at 10 instead of 12")
}

// TestRestartAfterAConflict: a leader without a majority keeps an entry that the others never see. It gives the entry up when it
// comes back, and starts again later.
func TestRestartAfterAConflict(t *testing.T) {
	t.Parallel()
	logStores(t, func(t *testing.T, kind string) {
		bubble.Run(t, func(t *testing.T) {
			c := newCluster(t, func(c *Config) { c.LogStore = kind })
			c.start(c.nodes...)
			c.do("a=1")
			c.converge()
			old, second, third := c.split()
			c.stop(second)
			c.stop(third)
			require.Error(t, old.m.do(t, old.s, "b=1").err, "no majority")
			c.stop(old)
			c.start(second, third)
			c.do("c=1")
			c.start(old)
			c.do("d=1")
			c.converge()
			c.stop(old)
			require.NoError(t, os.Remove(filepath.Join(shardDir(old.cfg.Dir, 0), "state.db")), "so that the whole log is read")
			c.start(old)
			c.converge()
		})
	})
}

func TestOnlyWALIsDeprecated(t *testing.T) {
	logStores(t, func(t *testing.T, kind string) {
		core, seen := observer.New(zap.WarnLevel)
		cfg := testConfig(t, t.TempDir())
		cfg.LogStore, cfg.Logger = kind, zap.New(core)
		openAndClose(t, cfg)
		require.Equal(t, kind == LogStoreWAL, seen.FilterMessageSnippet("convert-log --to segments").Len() == 1)
	})
}
