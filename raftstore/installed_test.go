package raftstore

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// TestSnapshotInPlaceOfGivenUpEntries: a node comes back with entries that nobody else has, and the others' log begins after them. It
// must follow again.
func TestSnapshotInPlaceOfGivenUpEntries(t *testing.T) {
	t.Parallel()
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
	c.start(c.nodes...)
	c.do("a=1")
	c.converge()
	old, _, _ := c.split()
	c.kill(old)
	log, err := openLog(shardDir(old.cfg.Dir, 0), LogStoreSegments, old.cfg.Logger)
	require.NoError(t, err)
	last, err := log.LastIndex()
	require.NoError(t, err)
	var l raft.Log
	require.NoError(t, log.GetLog(last, &l))
	for range 50 {
		l.Index++
		require.NoError(t, log.StoreLog(&l))
	}
	require.NoError(t, log.Close())

	c.do("b=1")
	leader := c.leader()
	require.NoError(t, leader.s.raft.Snapshot().Error())
	require.Greater(t, l.Index, leader.s.Status().LastIndex, "the snapshot ends among the entries of nobody")
	c.start(old)
	require.Eventually(t, func() bool { return len(fatal) > 0 }, patience, 5*time.Millisecond)
	require.ErrorIs(t, <-fatal, errLeftBehind)
	c.stop(old)
	c.start(old)
	c.do("c=1")
	c.converge()
	require.Empty(t, fatal)
}
