package raftstore

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// TestLeaderCorrectsItsAddress: a node that was started at another address is found there by those who read the members' list.
func TestLeaderCorrectsItsAddress(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		for _, addr := range []string{"old:9190", "new:9190"} {
			cfg.Peers = []Peer{{1, addr}}
			port, err := listen(new(bubble.Network), &cfg)
			require.NoError(t, err)
			s, m := open(t, cfg)
			m.awaitLead(t)
			bubble.Await(t, "the new address", func() bool { return s.Members()[0].Addr == addr })
			m.mustDo(t, s, "a=1")
			shut(t, s, m)
			require.NoError(t, port.Close())
		}
	})
}

// TestTakeSnapshot: an operator may ask for one at any time, also when there is nothing new.
func TestTakeSnapshot(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	cfg.TrailingLogs = 2
	s, m := open(t, cfg)
	for range 10 {
		m.mustDo(t, s, "a=1")
	}
	for range 2 {
		require.NoError(t, s.TakeSnapshot(t.Context()))
		require.Equal(t, m.index, s.Status().Snapshot)
	}
	first, err := s.files.log.FirstIndex()
	require.NoError(t, err)
	require.Greater(t, first, uint64(1), "the log is shorter")
}

// TestLeadershipGoesToOneThatLives: who has just died still counts as one that answers, and is the first to be asked.
func TestLeadershipGoesToOneThatLives(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.start(c.nodes...)
		c.do("a=1")
		c.converge()
		leader, a, b := c.split()
		target, ok := leader.s.transferTarget()
		require.True(t, ok)
		if target.ID == b.cfg.NodeID {
			a, b = b, a
		}
		c.kill(a)
		require.NoError(t, leader.s.Transfer(t.Context(), 0))
		b.m.await(t, "leadership", func() bool { return b.m.leading != 0 })
	})
}

// TestLeadershipGoesToTheNextOne: Raft ends a transfer that has failed only after it has said so.
func TestLeadershipGoesToTheNextOne(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.start(c.nodes...)
		c.do("a=1")
		c.converge()
		leader, gone, other := c.split()
		m, ok := find(leader.s.Members(), gone.cfg.NodeID)
		require.True(t, ok)
		c.kill(gone)
		c.do("b=1") // which it would have to get first
		require.ErrorContains(t, leader.s.transfer(t.Context(), m), "does not answer")
		require.ErrorContains(t, leader.s.raft.LeadershipTransferToServer(serverID(m.ID), raft.ServerAddress(m.Addr)).Error(), "timeout")
		require.NoError(t, leader.s.Transfer(t.Context(), other.cfg.NodeID))
		other.m.awaitLead(t)
	})
}

// TestNewLeaderHearsFromAll before it refuses a change because somebody does not answer.
func TestNewLeaderHearsFromAll(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.start(c.nodes...)
		c.do("a=1")
		c.converge()
		leader, gone, target := c.split()
		begin := func() {
			now, t := time.Now(), leader.s.clusterTransport
			leader.s.barrierSent.Store(&now)
			t.mu.Lock()
			defer t.mu.Unlock()
			clear(t.others)
		}
		begin()
		require.NoError(t, leader.s.Remove(t.Context(), gone.cfg.NodeID))
		begin()
		require.NoError(t, leader.s.Transfer(t.Context(), target.cfg.NodeID))
	})
}

// TestSilenceIsThatOfThisLeader: a node that leads again has not heard from one that was gone by then, whatever that said before.
func TestSilenceIsThatOfThisLeader(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.start(c.nodes...)
		c.do("a=1")
		c.converge()
		leader, gone, other := c.split()
		require.NoError(t, leader.s.Transfer(t.Context(), other.cfg.NodeID))
		other.m.await(t, "leadership", func() bool { return other.m.leading != 0 })
		c.kill(gone)
		require.NoError(t, other.s.Transfer(t.Context(), leader.cfg.NodeID))
		leader.m.await(t, "leadership", func() bool { return leader.m.leading != 0 })
		m, ok := find(leader.s.Members(), gone.cfg.NodeID)
		require.True(t, ok)
		require.EqualValues(t, -1, m.Silent)
	})
}

// TestAResponseDuringMembersIsNoSilence: a negative silence would count a healthy node as gone, and move its clients.
func TestAResponseDuringMembersIsNoSilence(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.start(c.nodes...)
		c.do("a=1")
		c.converge()
		leader, other, _ := c.split()
		synctest.Wait()
		transport := leader.s.clusterTransport
		transport.mu.Lock()
		p := transport.others[other.cfg.NodeID]
		p.contactAt = time.Now().Add(time.Millisecond)
		transport.others[other.cfg.NodeID] = p
		transport.mu.Unlock()
		m, _ := find(leader.s.Members(), other.cfg.NodeID)
		require.Zero(t, m.Silent)
	})
}
