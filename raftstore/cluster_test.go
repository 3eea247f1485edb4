package raftstore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// node is one voter of a cluster in this process.
type node struct {
	cfg  Config
	port *peer.Port
	s    *Store
	m    *model

	lastIndex uint64 // of its log when it was last stopped by kill
}

// cluster is three voters in a bubble. They have the default timeouts, which only the test itself can make expire.
type cluster struct {
	t       *testing.T
	network *bubble.Network
	nodes   []*node

	wrapLayer func(raft.StreamLayer) raft.StreamLayer // nil: the network has no faults

	mu      sync.Mutex
	changed sync.Cond           // standing has changed
	empty   map[uint64]Standing // of the nodes that are being founded
}

// listen opens the port of a node, for as long as its store is open.
func listen(network *bubble.Network, cfg *Config) (*peer.Port, error) {
	p := peer.Config{NodeID: cfg.NodeID, Logger: cfg.Logger, Network: network}
	for _, v := range cfg.Peers {
		if v.ID == cfg.NodeID {
			p.Listen, p.Advertise = v.Addr, v.Addr
		}
	}
	port, err := peer.Listen(context.Background(), p)
	if err != nil {
		return nil, err
	}
	cfg.StreamLayer = port.StreamLayer()
	return port, nil
}

// bootstrap asks the nodes of the test what the daemon asks over the network. A node that is down does not answer.
func (c *cluster) bootstrap(f Founding) (map[uint64]string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.empty[f.NodeID] = f.Standing()
	c.changed.Broadcast()
	defer delete(c.empty, f.NodeID)
	for {
		answers := map[uint64]Standing{}
		for _, n := range c.nodes {
			if st, ok := c.empty[n.cfg.NodeID]; ok {
				answers[n.cfg.NodeID] = st
			} else if n.s != nil {
				answers[n.cfg.NodeID] = n.s.Standing()
			}
		}
		delete(answers, f.NodeID)
		if founders, decided, err := f.Decide(answers); decided || err != nil {
			return founders, err
		}
		c.changed.Wait()
	}
}

func peerAt(id uint64) Peer { return Peer{ID: id, Addr: fmt.Sprintf("host%d:9190", id)} }

func newCluster(t *testing.T, change func(c *Config)) *cluster {
	c := &cluster{t: t, network: &bubble.Network{Latency: time.Millisecond}, empty: map[uint64]Standing{}}
	c.changed.L = &c.mu
	peers := []Peer{peerAt(1), peerAt(2), peerAt(3)}
	for _, p := range peers {
		cfg := testConfig(t, t.TempDir())
		cfg.NodeID, cfg.Peers, cfg.Found = p.ID, peers, c.bootstrap
		cfg.ProposeTimeout, cfg.StallTimeout = defaultProposeTimeout, defaultStallTimeout
		cfg.Logger = cfg.Logger.With(zap.Uint64("node", p.ID))
		if change != nil {
			change(&cfg)
		}
		c.nodes = append(c.nodes, &node{cfg: cfg})
	}
	t.Cleanup(func() {
		for _, n := range c.nodes {
			c.stop(n)
		}
	})
	return c
}

func (c *cluster) start(nodes ...*node) {
	c.t.Helper()
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(func() {
			var err error
			if n.port, err = listen(c.network, &n.cfg); err != nil {
				c.t.Error(err)
				return
			}
			if c.wrapLayer != nil {
				n.cfg.StreamLayer = c.wrapLayer(n.cfg.StreamLayer)
			}
			m := newModel()
			s, err := Open(n.cfg, m)
			if err != nil {
				c.t.Error(err, n.port.Close())
				return
			}
			c.mu.Lock()
			n.s, n.m = s, m
			c.changed.Broadcast()
			c.mu.Unlock()
		})
	}
	wg.Wait()
	if c.t.Failed() {
		c.t.FailNow()
	}
	if len(nodes) > 1 {
		elect(nodes)
	}
}

// elect has the node with the most entries stand for election now, and not when it has heard nobody for a timeout. If
// there is a leader, nothing happens.
func elect(nodes []*node) {
	s := slices.MaxFunc(nodes, func(a, b *node) int { return cmp.Compare(a.s.raft.LastIndex(), b.s.raft.LastIndex()) }).s
	// Raft looks at the clock whenever the timeout becomes shorter.
	for _, d := range []time.Duration{s.cfg.HeartbeatTimeout / 2, s.cfg.HeartbeatTimeout} {
		s.reload(func(c *raft.ReloadableConfig) { c.HeartbeatTimeout, c.ElectionTimeout = d, d })
	}
}

func (c *cluster) stop(n *node) {
	c.t.Helper()
	if n.s == nil {
		return
	}
	shut(c.t, n.s, n.m)
	require.NoError(c.t, n.port.Close())
	n.s = nil
}

// leader waits for the node whose owner was told to lead.
func (c *cluster) leader() *node {
	c.t.Helper()
	var found *node
	bubble.Await(c.t, "a leader", func() bool {
		for _, n := range c.nodes {
			if n.s == nil {
				continue
			}
			n.m.mu.Lock()
			leads := n.m.leading != 0
			n.m.mu.Unlock()
			if leads {
				found = n
			}
		}
		return found != nil
	})
	return found
}

// do proposes until a leader has committed the command, the way a client would.
func (c *cluster) do(cmd string) {
	c.t.Helper()
	bubble.Await(c.t, "the commit of "+cmd, func() bool {
		n := c.leader()
		return n.m.do(c.t, n.s, cmd).err == nil
	})
}

// converge waits until every running node has the state of the leader.
func (c *cluster) converge() map[string][]byte {
	c.t.Helper()
	want := c.leader().m.state()
	for _, n := range c.nodes {
		if n.s == nil {
			continue
		}
		bubble.Await(c.t, "the state of the leader", func() bool {
			n.m.mu.Lock()
			defer n.m.mu.Unlock()
			return string(n.m.values[chainKey]) == string(want[chainKey])
		})
		require.Equal(c.t, want, n.m.state())
	}
	return want
}

// compact commits some commands and has the leader cut its log behind a snapshot, whose index it returns.
func (c *cluster) compact(leader *node) uint64 {
	c.t.Helper()
	for i := range 5 {
		c.do(fmt.Sprintf("compacted%d=1", i))
	}
	require.NoError(c.t, leader.s.TakeSnapshot(c.t.Context()))
	return leader.s.Status().Snapshot
}

func TestClusterCommitsAndHandsOver(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.start(c.nodes...)
		for i := range 20 {
			c.do(fmt.Sprintf("a%d=1", i))
		}
		c.converge()
		first := c.leader()
		for _, n := range c.nodes {
			if n != first {
				require.ErrorIs(t, n.m.propose(n.s, "x=1", nil), ErrNotLeader)
				require.Equal(t, first.cfg.NodeID, n.s.Status().LeaderID)
			}
		}
		confirmed := make(chan error, 10)
		for range 10 {
			first.s.Confirm(func(err error) { confirmed <- err })
		}
		for range 10 {
			require.NoError(t, <-confirmed)
		}
		c.stop(first)
		c.do("b=1")
		require.NotEqual(t, first, c.leader())
		c.start(first)
		want := c.converge()
		require.Contains(t, want, "b")
		require.Len(t, want, 22)
		for _, n := range c.nodes {
			c.stop(n)
		}
		c.start(c.nodes...)
		c.do("c=1")
		require.Equal(t, []byte("1"), c.converge()["c"])
	})
}

// TestClusterWithoutMajority: a leader that lost the others says so within a bound, and what it had under way is unknown.
func TestClusterWithoutMajority(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, func(c *Config) { c.ProposeTimeout = time.Second })
		c.start(c.nodes...)
		c.do("a=1")
		leader := c.leader()
		for _, n := range c.nodes {
			if n != leader {
				c.stop(n)
			}
		}
		o := leader.m.do(t, leader.s, "b=1")
		require.Error(t, o.err)
		leader.m.await(t, "resignation", func() bool { return leader.m.leading == 0 })
		require.ErrorIs(t, leader.m.propose(leader.s, "c=1", nil), ErrNotLeader)
		done := make(chan error, 1)
		leader.s.Confirm(func(err error) { done <- err })
		require.ErrorIs(t, <-done, ErrNotLeader)
		for _, n := range c.nodes {
			if n != leader {
				c.start(n)
			}
		}
		c.do("d=1")
		require.Contains(t, c.converge(), "d")
	})
}

// TestClusterStalledDisk: heartbeats go on without the disk, so the others would wait for ever; the process must end.
func TestClusterStalledDisk(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		disks := map[uint64]*faultyLog{}
		fatal := make(chan error, 1000)
		c := newCluster(t, func(c *Config) {
			disks[c.NodeID] = newFaultyLog()
			c.wrapLog, c.StallTimeout, c.ProposeTimeout = disks[c.NodeID].wrap, time.Second, time.Second
			c.Fatal = func(err error) { fatal <- err }
		})
		c.start(c.nodes...)
		c.do("a=1")
		leader := c.leader()
		disk := disks[leader.cfg.NodeID]
		t.Cleanup(func() { disk.set(false, nil) })
		disk.set(true, nil)
		o := leader.m.do(t, leader.s, "b=1")
		require.ErrorIs(t, o.err, ErrTimeout)
		select {
		case err := <-fatal:
			require.ErrorIs(t, err, errStalled)
		case <-time.After(waitTimeout):
			t.Fatal("the leader holds on to a dead disk")
		}
		// The hook has returned, which it does not in production. The disk comes back, and Raft hands over what it was asked to.
		disk.set(false, nil)
		leader.m.await(t, "resignation", func() bool { return leader.m.leading == 0 })
		c.do("c=1")
		want := c.converge()
		require.Contains(t, want, "c")
		require.Contains(t, want, "b", "what was unknown turned out to be committed")
	})
}

// TestClusterInstallsSnapshot: a follower that was away for longer than the log reaches back is given a snapshot, also
// when it dies in the middle of it.
func TestClusterInstallsSnapshot(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		crash := newCrasher(t)
		c := newCluster(t, func(c *Config) { c.TrailingLogs = 2 })
		c.start(c.nodes...)
		c.do("a=1")
		c.converge()
		leader := c.leader()
		var away *node
		for _, n := range c.nodes {
			if n != leader {
				away = n
			}
		}
		more := func(round int) {
			for i := range 10 {
				c.do(fmt.Sprintf("r%dk%d=1", round, i))
			}
			require.NoError(t, c.leader().s.raft.Snapshot().Error())
		}
		for round, point := range []string{"snapshot-installed", "snapshot-loaded", "state-committed"} {
			c.stop(away)
			more(round)
			installed := c.leader().s.Status().Snapshot
			crash.at(point, c, away)
			// The log that the snapshot replaced is still there, and what follows the snapshot must not be appended to it. The
			// same leader would send its snapshot again, having heard no answer; another one goes on from where the node is.
			require.NoError(t, c.leader().s.Transfer(t.Context(), 0))
			c.start(away)
			require.Equal(t, installed, away.m.loads[0], "what was installed before the crash counts")
			c.do("after=1")
			c.converge()
		}
		c.stop(away)
		more(3)
		c.start(away)
		want := c.converge()
		require.Greater(t, len(away.m.loads), 1, "at boot, and the snapshot")
		c.stop(away)
		c.start(away)
		require.GreaterOrEqual(t, away.m.loads[0], away.s.Status().Snapshot)
		require.Equal(t, want, c.converge())
	})
}

// TestRestoreRefusesDamage: a state is not given up for a snapshot that turns out to be damaged at its end.
func TestRestoreRefusesDamage(t *testing.T) {
	m := newModel()
	m.values["old"] = []byte("1")
	f := &fsm{handler: m}
	good := writeSnapshot(t, testPosition(), Change{Key: []byte("new"), Value: []byte("1")})
	for i := range good {
		require.Error(t, f.Restore(readCloser(flip(good, i))))
		require.Error(t, f.Restore(readCloser(good[:i])))
		require.Equal(t, map[string][]byte{"old": []byte("1")}, m.state())
	}
	require.Zero(t, f.loaded.Load())
}
