package raftstore

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// replace gives a follower an empty directory, by the procedure of docs/guides/cluster.md, and returns when it votes and is up to date.
func (c *cluster) replace(n *node) {
	c.t.Helper()
	leader, ctx, id := c.leader(), c.t.Context(), n.cfg.NodeID
	require.NoError(c.t, leader.s.Remove(ctx, id))
	c.kill(n)
	wipe(c.t, n)
	c.start(n)
	require.NoError(c.t, leader.s.AddLearner(ctx, id, n.cfg.advertised()))
	c.do(fmt.Sprintf("learner=%d", id))
	c.converge()
	bubble.Await(c.t, "the promotion", func() bool { return leader.s.Promote(ctx, id) == nil })
	c.do(fmt.Sprintf("voter=%d", id))
	c.converge()
}

// lead transfers leadership to a node.
func (c *cluster) lead(n *node) {
	c.t.Helper()
	bubble.Await(c.t, "the transfer", func() bool {
		if leader := c.leader(); leader != n {
			_ = leader.s.Transfer(c.t.Context(), n.cfg.NodeID) // refused until the node has answered
		}
		return !slices.ContainsFunc(c.nodes, func(other *node) bool { return other.leads() != (other == n) })
	})
}

// restart starts a node anew from its materialised copy.
func (c *cluster) restart(n *node) {
	c.t.Helper()
	c.stop(n)
	c.start(n)
	c.do(fmt.Sprintf("restarted=%d", n.cfg.NodeID))
	c.converge()
}

// damageSnapshots applies a damage to the directory of each snapshot of a node.
func damageSnapshots(t *testing.T, n *node, damage func(t *testing.T, dir string)) {
	dirs, err := filepath.Glob(filepath.Join(shardDir(n.cfg.Dir, 0), "snapshots", "*"))
	require.NoError(t, err)
	require.NotEmpty(t, dirs)
	for _, dir := range dirs {
		damage(t, dir)
	}
}

func flipLastByte(t *testing.T, dir string) {
	change(t, filepath.Join(dir, "state.bin"), func(b []byte) []byte { return flip(b, len(b)-1) })
}

// TestRestartedLeaderPassesOnItsSnapshot: a node has installed a snapshot, so its log begins right after that. It restarts from its
// materialised copy, which is newer, and leads. The only other voter that is up needs a snapshot, and then the entries after it.
func TestRestartedLeaderPassesOnItsSnapshot(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(*testing.T, string){
		"sound":   func(*testing.T, string) {},
		"damaged": flipLastByte,
		"lost":    func(t *testing.T, dir string) { require.NoError(t, os.RemoveAll(dir)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Run(t, func(t *testing.T) {
				c := newCluster(t, func(c *Config) { c.TrailingLogs = 1 })
				c.start(c.nodes...)
				leader, a, b := c.split()
				c.do("a=1")
				c.converge()
				c.kill(a)
				c.compact(leader)
				c.start(a)
				c.converge()
				c.kill(b)
				c.do("c=1")
				c.converge()
				c.stop(a)
				c.kill(leader)
				damageSnapshots(t, a, damage)

				c.start(a, b)
				c.do("d=1")
				require.Contains(t, c.converge(), "c")
			})
		})
	}
}

// TestSnapshotDamagedWhileLeading: the leader takes a new snapshot when it cannot send the one that it has.
func TestSnapshotDamagedWhileLeading(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, func(c *Config) { c.TrailingLogs = 1 })
		c.start(c.nodes...)
		leader, follower, _ := c.split()
		c.compact(leader)
		damageSnapshots(t, leader, flipLastByte)
		c.replace(follower)
	})
}

// TestChaos restarts and replaces nodes, moves leadership and cuts logs short in a seeded order. In the end each node must be able
// to bring an empty one up to date.
func TestChaos(t *testing.T) {
	t.Parallel()
	for seed := range uint64(2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			bubble.Run(t, func(t *testing.T) {
				dice := rand.New(rand.NewPCG(seed, 0))
				c := newCluster(t, func(c *Config) { c.TrailingLogs = 1 })
				c.start(c.nodes...)
				c.compact(c.leader())
				const steps = 10
				for step := range steps {
					c.do(fmt.Sprintf("step%d=1", step))
					leader, a, b := c.split()
					follower := []*node{a, b}[dice.IntN(2)]
					switch dice.IntN(5) {
					case 0:
						c.restart(c.nodes[dice.IntN(3)])
					case 1:
						c.replace(follower)
					case 2:
						c.lead(follower)
					case 3:
						c.kill(follower)
						c.compact(leader)
						c.start(follower)
					case 4:
						require.NoError(t, follower.s.TakeSnapshot(t.Context()))
					}
					c.converge()
				}
				c.compact(c.leader())
				for i, n := range c.nodes {
					c.restart(n)
					c.lead(n)
					c.replace(c.nodes[(i+1)%3])
				}
				state := c.converge()
				for step := range steps {
					require.Contains(t, state, fmt.Sprint("step", step))
				}
			})
		})
	}
}
