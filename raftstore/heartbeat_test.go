package raftstore

import (
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// breakpoint stops whoever logs a message, once: Raft's main loop, at a place where nothing else can be done to it.
type breakpoint struct {
	message      string
	once         sync.Once
	hit, release chan struct{}
}

func newBreakpoint(message string) *breakpoint {
	return &breakpoint{message: message, hit: make(chan struct{}), release: make(chan struct{})}
}

func (s *breakpoint) at(e zapcore.Entry) error {
	if e.Message == s.message {
		s.once.Do(func() {
			close(s.hit)
			<-s.release
		})
	}
	return nil
}

// depose has another node lead without asking the leader.
func depose(t *testing.T, leader, next *node) {
	t.Helper()
	now := raft.TimeoutNowRequest{RPCHeader: leader.s.clusterTransport.heartbeats.header}
	err := leader.s.clusterTransport.TimeoutNow(serverID(next.cfg.NodeID), raft.ServerAddress(next.cfg.advertised()), &now, &raft.TimeoutNowResponse{})
	require.NoError(t, err)
	next.m.await(t, "leadership", func() bool { return next.m.leading != 0 })
}

// TestOldLeaderWritesUnderItsOwnTerm: a leader's main loop stands still between taking a change of the members and writing it.
// Another node is elected meanwhile. What the old leader then writes must not count as an entry of the new one.
func TestOldLeaderWritesUnderItsOwnTerm(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		stops := map[uint64]*breakpoint{}
		c := newCluster(t, func(c *Config) {
			stops[c.NodeID] = newBreakpoint("updating configuration")
			c.Logger = c.Logger.WithOptions(zap.Hooks(stops[c.NodeID].at))
		})
		c.start(c.nodes...)
		c.do("a=1")
		c.converge()
		old, next, third := c.split()
		removed := make(chan error, 1)
		go func() { removed <- old.s.Remove(t.Context(), third.cfg.NodeID) }()
		stop := stops[old.cfg.NodeID]
		<-stop.hit
		depose(t, old, next)

		// The new leader's heartbeat. It may be answered now, or when the loop goes on; it must not change the old leader's term now.
		beat := &raft.AppendEntriesRequest{RPCHeader: next.s.clusterTransport.heartbeats.header, Term: next.s.raft.CurrentTerm()}
		go func() {
			_ = third.s.clusterTransport.NetworkTransport.AppendEntries(
				serverID(old.cfg.NodeID), raft.ServerAddress(old.cfg.advertised()), beat, &raft.AppendEntriesResponse{})
		}()
		bubble.Advance(300 * time.Millisecond)
		close(stop.release)
		require.Error(t, <-removed)

		c.do("b=1")
		c.converge()
		for i := uint64(1); i <= next.s.Status().Applied; i++ {
			var want, got raft.Log
			require.NoError(t, next.s.files.log.GetLog(i, &want))
			require.NoError(t, old.s.files.log.GetLog(i, &got))
			require.Equal(t, [2]any{want.Term, want.Type}, [2]any{got.Term, got.Type}, "entry %d", i)
			require.Equal(t, want.Data, got.Data, "entry %d", i)
		}
		require.Len(t, old.s.Members(), 3)
	})
}

// TestHeartbeatsPassAStalledDisk: followers whose disks stand still answer their leader all the same, or it would resign although
// nobody could do better.
func TestHeartbeatsPassAStalledDisk(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		disks := map[uint64]*faultyLog{}
		c := newCluster(t, func(c *Config) {
			disks[c.NodeID] = newFaultyLog()
			c.wrapLog, c.StallTimeout = disks[c.NodeID].wrap, time.Hour
		})
		c.start(c.nodes...)
		c.do("a=1")
		c.converge()
		leader, second, third := c.split()
		term := leader.s.raft.CurrentTerm()
		results := make(chan outcome, 1)
		for _, n := range []*node{second, third} {
			disk := disks[n.cfg.NodeID]
			t.Cleanup(func() { disk.set(false, nil) })
			disk.set(true, nil)
		}
		require.NoError(t, leader.m.propose(leader.s, "b=1", func(o outcome) { results <- o }))
		for _, n := range []*node{second, third} {
			disks[n.cfg.NodeID].awaitWrite()
		}
		for range 20 {
			confirmed := make(chan error, 1)
			leader.s.Confirm(func(err error) { confirmed <- err })
			require.NoError(t, <-confirmed)
		}
		for _, n := range []*node{second, third} {
			disks[n.cfg.NodeID].set(false, nil)
		}
		require.NoError(t, (<-results).err)
		require.Equal(t, term, leader.s.raft.CurrentTerm())
	})
}
