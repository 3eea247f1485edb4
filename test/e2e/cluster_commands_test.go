package e2e

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/lab"
)

// TestClusterCommands: a voter that lost its directory comes back through remove, add and promote, and a fourth node joins,
// all by way of a follower; the leader is removed.
func TestClusterCommands(t *testing.T) {
	t.Parallel()
	for name, secure := range map[string]bool{"plain": false, "TLS": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var tls []string
			if secure {
				tls = certificates(t)
			}
			c := newCluster(t, 4, 1, tls...)
			c.tls = tls
			for _, d := range c.nodes[:3] { // node 4 is not there from the start
				d.set("--cluster", c.voters(1, 2, 3))
			}
			c.node(4).set("--cluster", "", "--join", c.node(1).Raft)
			c.start(1, 2, 3)
			leader := c.leader(1, 2, 3)
			wiped, via := others(leader)[0], others(leader)[1]
			require.Contains(t, c.awaitCommand(via, exitOK, "leader", "members").stdout, c.node(wiped).Raft)

			c.node(wiped).Kill()
			require.NoError(t, os.RemoveAll(c.node(wiped).Dir))
			c.start(wiped)
			c.node(wiped).logged("begins without a vote")
			c.awaitCommand(via, exitOK, "voter without a vote", "members")
			c.awaitCommand(via, exitFailed, "is a voter without a vote.*remove it", "promote", fmt.Sprint(wiped))
			c.awaitCommand(via, exitFailed, "is a voter already", "promote", fmt.Sprint(via))
			c.change(via, "remove", fmt.Sprint(wiped))
			require.Len(t, c.members(via).Nodes, 2)
			c.change(via, "add", c.voters(wiped))
			require.False(t, member(t, c.members(via), wiped).Voter)
			c.change(via, "promote", "--wait", fmt.Sprint(wiped))
			require.True(t, member(t, c.members(via), wiped).Voter)

			c.awaitCommand(via, exitFailed, "node 4 is not added", "add", c.voters(4)) // it does not run yet
			c.start(4)
			require.False(t, member(t, c.members(via), 4).Voter, "it joined as a learner")
			c.change(4, "promote", "4", "--wait")

			c.awaitCommand(via, exitOK, "", "snapshot")
			c.transfer(via, 4)
			c.change(via, "remove", "4") // the leader, which hands over first
			require.Len(t, c.members(via).Nodes, 3)
			leads := c.leader(1, 2, 3)

			require.NotContains(t, c.awaitCommand(via, exitFailed, "node 9 is no member", "remove", "9").stderr, "raftstore")
			gone := wiped
			if gone == leads { // saves an election
				gone = leader
			}
			c.node(gone).Kill()
			c.awaitCommand(via, exitFailed, fmt.Sprintf(`(?m)^%d .* (not for \S+|no\b)`, gone), "members") // "no": of a leader elected since
			c.awaitCommand(via, exitFailed, "refused: without node", "remove", fmt.Sprint(via))
		})
	}
}

// TestMajorityLost: without a majority clients still produce through what is left, and when it is lost for good, the
// operator has the cluster go on from one directory.
func TestMajorityLost(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.start(1, 2, 3)
	leader := c.leader(1, 2, 3)
	produce(t, c.node(leader).Bootstrap, "orders", 0, 12)
	require.Len(t, consumeGroup(t, c.node(leader).Bootstrap, "g", "orders", 12), 12)
	left := leader%3 + 1
	lab.Await(t, func(a *lab.Attempt) { // it has every acknowledged entry
		m := c.members(leader)
		require.Equal(a, m.Last, member(t, m, left).LastIndex)
	})
	for _, d := range c.nodes {
		d.Kill()
	}

	c.node(left).launch().serving()
	status, body := c.node(left).get("/readyz")
	require.Equal(t, 503, status)
	require.Contains(t, body, "no leader is known")
	produce(t, c.node(left).Bootstrap, "orders", 12, 14)
	c.awaitCommand(left, exitFailed, "knows no leader", "members", "--timeout", "1s")
	dir := c.node(left).Dir
	r := runCommand(t, nil, "cluster", "recover", "--data-dir", dir)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "in use")
	require.Equal(t, exitOK, c.node(left).terminate())

	r = runCommand(t, nil, "cluster", "recover", "--data-dir", dir)
	require.Equal(t, exitOK, r.code, r.stderr)
	require.Contains(t, r.stdout, fmt.Sprintf("node %d, last entry: term ", left))
	require.Contains(t, r.stdout, c.node(leader).Raft)
	require.Contains(t, r.stdout, "nothing was changed")
	self := c.voters(left)
	for _, wrong := range [][]string{{"--voters", self}, {"--accept-data-loss"}} {
		r = runCommand(t, nil, append([]string{"cluster", "recover", "--data-dir", dir}, wrong...)...)
		require.Equal(t, exitUsage, r.code, r.stdout)
	}
	r = runCommand(t, nil, "cluster", "recover", "--data-dir", dir, "--voters", self, "--accept-data-loss")
	require.Equal(t, exitOK, r.code, r.stderr)
	require.Contains(t, r.stdout, "NEVER USE THE OTHER OLD DIRECTORIES AGAIN")
	c.start(left)
	c.awaitOffsets("g", left)
	require.Len(t, c.members(left).Nodes, 1)
}

// TestSingleNodeGrows: a node that was alone becomes one of three, and what it had outlives it. A leader that is told to
// stop hands leadership over: nobody waits for its silence.
func TestSingleNodeGrows(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.node(1).set("--cluster", "")
	c.start(1)
	produce(t, c.node(1).Bootstrap, "orders", 0, 9)
	require.Len(t, consumeGroup(t, c.node(1).Bootstrap, "g", "orders", 9), 9)
	require.Equal(t, exitOK, c.node(1).terminate())

	c.node(1).set("--cluster", c.voters(1))
	c.start(1)
	for _, d := range c.nodes[1:] {
		d.set("--cluster", "", "--join", c.node(1).Raft)
	}
	c.start(2, 3)
	c.change(1, "promote", "--wait", "2")
	c.change(1, "promote", "--wait", "3")
	m := c.members(2)
	for id := 1; id <= 3; id++ {
		require.Equal(t, c.node(id).Raft, member(t, m, id).Raft)
		require.True(t, member(t, m, id).Voter)
	}

	// A pause of the processes makes an election too. Without a handover every attempt would have one.
	elections := func() int {
		return len(regexp.MustCompile("starting election|this node stands for election").FindAllString(c.node(2).stderr()+c.node(3).stderr(), -1))
	}
	lab.Await(t, func(a *lab.Attempt) {
		before := elections()
		c.transfer(1, 1)
		require.Equal(t, exitOK, c.node(1).terminate())
		c.leader(2, 3)
		after := elections()
		c.awaitOffsets("g", 2, 3)
		c.start(1)
		require.Equal(a, before, after, "leadership was handed over")
	})
}
