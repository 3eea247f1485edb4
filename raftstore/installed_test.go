package raftstore

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// TestSnapshotInPlaceOfGivenUpEntries: a node comes back with entries that nobody else has, and the others' log begins after them. It
// must follow again.
func TestSnapshotInPlaceOfGivenUpEntries(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		fatal := make(chan error, 1)
		c := newCluster(t, func(c *Config) {
			c.TrailingLogs = 1
			c.Fatal = func(err error) {
				select {
				case fatal <- err:
				default:
				}
			}
		})
		old := c.diverge()
		c.start(old)
		bubble.Await(t, "the fatal error", func() bool { return len(fatal) > 0 })
		require.ErrorIs(t, <-fatal, errLeftBehind)
		c.stop(old)
		c.start(old)
		c.do("c=1")
		c.converge()
		require.Empty(t, fatal)
	})
}

// TestKilledBeforeGivenUpEntriesAreRemoved: the same node dies after it has stored the snapshot, and before it has emptied its log.
// It must not keep the entries that the snapshot has replaced, which it could pass on as a leader.
func TestKilledBeforeGivenUpEntriesAreRemoved(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		crash := newCrasher(t)
		c := newCluster(t, func(c *Config) { c.TrailingLogs = 1 })
		old := c.diverge()
		crash.at("snapshot-installed", c, old)
		c.start(old)
		c.do("c=1")
		c.converge()
		first, err := old.s.files.log.FirstIndex()
		require.NoError(t, err)
		require.Greater(t, first, old.s.Status().Snapshot)
	})
}

// diverge starts the cluster and returns a stopped node with uncommitted entries, among which the leader's snapshot ends.
func (c *cluster) diverge() *node {
	c.start(c.nodes...)
	c.do("a=1")
	c.converge()
	old, _, _ := c.split()
	c.kill(old)
	log, err := old.cfg.openSegments(shardDir(old.cfg.Dir, 0))
	require.NoError(c.t, err)
	last, err := log.LastIndex()
	require.NoError(c.t, err)
	var l raft.Log
	require.NoError(c.t, log.GetLog(last, &l))
	for range 50 {
		l.Index++
		require.NoError(c.t, log.StoreLog(&l))
	}
	require.NoError(c.t, log.Close())

	c.do("b=1")
	leader := c.leader()
	require.NoError(c.t, leader.s.raft.Snapshot().Error())
	require.Greater(c.t, l.Index, leader.s.Status().LastIndex, "the snapshot ends among the entries of nobody")
	return old
}

// TestRestartAfterAConflict: a leader without a majority keeps an entry that the others never see. It gives the entry up when it
// comes back, and starts again later.
func TestRestartAfterAConflict(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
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
}
