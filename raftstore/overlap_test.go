package raftstore

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// With one follower down, an entry that the leader has not synced is on a single disk, although Raft takes it for committed.
func TestFollowersWriteWhileTheLeaderDoes(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		disks := map[uint64]*faultyLog{1: newFaultyLog(), 2: newFaultyLog(), 3: newFaultyLog()}
		c := newCluster(t, func(c *Config) {
			c.wrapLog, c.StallTimeout, c.ProposeTimeout = disks[c.NodeID].wrap, time.Hour, time.Hour
		})
		c.start(c.nodes...)
		c.do("a=1")
		c.converge()
		leader, follower, third := c.split()
		c.stop(third)
		disk := disks[leader.cfg.NodeID]
		disk.set(true, nil)
		defer disk.set(false, nil)
		index, done := leader.s.raft.LastIndex()+1, make(chan outcome, 1)
		require.NoError(t, leader.m.propose(leader.s, "b=1", func(o outcome) { done <- o }))
		bubble.Await(t, "the follower to have the entry", func() bool { return leader.s.raft.CommitIndex() == index })

		// Raft repeats its commit index several times between two heartbeats.
		for range 6 {
			contact := follower.s.raft.LastContact()
			bubble.Await(t, "a request of the leader", func() bool { return follower.s.raft.LastContact().After(contact) })
		}
		require.Less(t, follower.s.raft.CommitIndex(), index)
		require.Empty(t, done)

		disk.set(false, nil)
		require.NoError(t, (<-done).err)
		require.Contains(t, c.converge(), "b")
	})
}

// gatedLog ends each write with what it is sent.
type gatedLog struct {
	*raft.InmemStore
	result chan error
}

func (g gatedLog) StoreLogs(entries []*raft.Log) error {
	if err := <-g.result; err != nil {
		return err
	}
	return g.InmemStore.StoreLogs(entries)
}

func TestWhatWaitsForTheLeadersWrite(t *testing.T) {
	for name, call := range map[string]func(*overlappedLog) error{
		"apply":      func(o *overlappedLog) error { return o.await(5) },
		"new term":   func(o *overlappedLog) error { return orderedStable{raft.NewInmemStore(), o}.SetUint64(keyTerm, 9) },
		"next write": func(o *overlappedLog) error { return o.StoreLogs(entries(7, 7, 1)) },
		"truncation": func(o *overlappedLog) error { return o.DeleteRange(6, 6) },
		"read":       func(o *overlappedLog) error { return o.GetLog(6, new(raft.Log)) },
	} {
		for _, result := range []error{nil, unix.EIO} {
			synctest.Test(t, func(t *testing.T) {
				disk := gatedLog{raft.NewInmemStore(), make(chan error)}
				o := newOverlappedLog(disk, func() bool { return true })
				defer o.close()
				defer close(disk.result)
				require.NoError(t, o.StoreLogs(entries(5, 6, 1)))
				require.NoError(t, o.await(4))
				done := make(chan error, 1)
				go func() { done <- call(o) }()
				synctest.Wait()
				require.Empty(t, done, name)
				disk.result <- result
				require.Equal(t, result, <-done, name)
			})
		}
	}
}

func TestOnlyALeadersCommandsAreOverlapped(t *testing.T) {
	for kind, leads := range map[raft.LogType]bool{raft.LogCommand: false, raft.LogConfiguration: true, raft.LogNoop: true} {
		synctest.Test(t, func(t *testing.T) {
			disk := gatedLog{raft.NewInmemStore(), make(chan error)}
			o := newOverlappedLog(disk, func() bool { return leads })
			defer o.close()
			defer close(disk.result)
			var returned atomic.Bool
			go func() { returned.Store(o.StoreLog(&raft.Log{Index: 1, Type: kind}) == nil) }()
			synctest.Wait()
			require.False(t, returned.Load(), kind)
		})
	}
}
