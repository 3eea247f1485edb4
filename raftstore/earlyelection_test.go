package raftstore

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/test/bubble"
)

const goneLine = "the leader's port refuses connections: this node stands for election"

// TestDeadLeaderIsNoticed: a leader that dies closes its connections; the others do not wait for its silence. Nobody calls
// that spurious, and the timeouts are what they were afterwards.
func TestDeadLeaderIsNoticed(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		core, seen := observer.New(zapcore.InfoLevel)
		c := newCluster(t, func(c *Config) { c.Logger = zap.New(zapcore.NewTee(core, c.Logger.Core())) })
		c.start(c.nodes...)
		for round := range 3 {
			c.do("a=1")
			c.converge()
			dead, a, b := c.split()
			seen.TakeAll()
			shutdown := dead.s.raft.Shutdown() // as a kill does: without handing over
			if round > 0 {                     // the connections of a process that dies may end before its port is closed
				require.NoError(t, shutdown.Error())
				bubble.Advance(100 * time.Millisecond)
			}
			require.NoError(t, dead.port.Close())
			require.NoError(t, shutdown.Error())
			bubble.Await(t, "a new leader", func() bool { return a.leads() || b.leads() })
			require.NotZero(t, seen.FilterMessage(goneLine).Len())
			c.kill(dead)
			c.do("b=1")
			c.start(dead)
			c.converge()
			for _, n := range []*node{a, b} {
				require.Zero(t, n.s.Status().Spurious)
				bubble.Await(t, "the normal timeout", func() bool {
					return n.s.raft.ReloadableConfig().HeartbeatTimeout == n.s.cfg.HeartbeatTimeout
				})
			}
		}
	})
}

// TestLivingLeaderIsKept: that a connection of the leader ends says nothing as long as its port is open.
func TestLivingLeaderIsKept(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		core, seen := observer.New(zapcore.InfoLevel)
		c := newCluster(t, func(c *Config) { c.Logger = zap.New(zapcore.NewTee(core, c.Logger.Core())) })
		c.start(c.nodes...)
		c.do("a=1")
		leader, a, b := c.split()
		term := leader.s.Status().Term
		for range 20 {
			for _, n := range []*node{a, b} {
				n.s.layer.gone <- leader.cfg.NodeID
			}
			c.do("b=1")
			bubble.Advance(defaultClusterTimeout / 5)
		}
		require.Equal(t, term, leader.s.Status().Term)
		require.Zero(t, seen.FilterMessage(goneLine).Len())
	})
}

// leads tells whether a node's owner was told to lead.
func (n *node) leads() bool {
	n.m.mu.Lock()
	defer n.m.mu.Unlock()
	return n.m.leading != 0
}

// TestSurvivorWithMoreEntriesWinsAtOnce: the leader dies before its last entry has reached both followers. Whichever of the two has
// the entry is elected without an election timeout. The follower that stands first is refused, as the other still has a leader then.
func TestSurvivorWithMoreEntriesWinsAtOnce(t *testing.T) {
	t.Parallel()
	for name, firstLags := range map[string]bool{"first lags": true, "second lags": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Run(t, func(t *testing.T) {
				core, seen := observer.New(zapcore.InfoLevel)
				c := newCluster(t, func(c *Config) { c.Logger = zap.New(zapcore.NewTee(core, c.Logger.Core())) })
				c.start(c.nodes...)
				c.do("a=1")
				c.converge()
				dead, ahead, behind := c.split()
				if firstLags {
					ahead, behind = behind, ahead
				}
				dead.sendEntry(t, ahead)
				seen.TakeAll()
				require.NoError(t, dead.s.raft.Shutdown().Error())
				require.NoError(t, dead.port.Close())
				require.Less(t, behind.s.raft.LastIndex(), ahead.s.raft.LastIndex())
				bubble.Await(t, "the election", func() bool { return ahead.s.raft.State() == raft.Leader })
				require.Zero(t, seen.FilterMessageSnippet("Election timeout reached").Len())
				c.kill(dead)
			})
		})
	}
}

// sendEntry has an idle leader send one more entry to a single follower.
func (n *node) sendEntry(t *testing.T, to *node) {
	t.Helper()
	transport, term, last := n.s.clusterTransport, n.s.raft.CurrentTerm(), n.s.raft.LastIndex()
	req := raft.AppendEntriesRequest{
		RPCHeader: transport.heartbeats.header, Term: term, PrevLogEntry: last, PrevLogTerm: term,
		Entries: []*raft.Log{{Index: last + 1, Term: term, Type: raft.LogNoop}},
	}
	var resp raft.AppendEntriesResponse
	require.NoError(t, transport.NetworkTransport.AppendEntries(serverID(to.cfg.NodeID), "", &req, &resp))
	require.True(t, resp.Success)
}
