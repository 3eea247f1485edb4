package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestClusterCommands: a voter that lost its directory comes back through remove, add and promote, and a fourth node joins,
// all by way of a follower; the leader is removed.
func TestClusterCommands(t *testing.T) {
	t.Parallel()
	for name, secure := range map[string]bool{"plain": false, "TLS": true} {
		t.Run(name, func(t *testing.T) {
			var extra []string
			if secure {
				extra = certificates(t)
			}
			c := newTrio(t, 4, extra...)
			c.tls = extra
			for i := range 3 { // node 4 is not there from the start
				c.args[i] = replaceFlag(c.args[i], "--cluster", fmt.Sprintf("1@%s,2@%s,3@%s", c.raft[0], c.raft[1], c.raft[2]))
			}
			c.args[3] = replaceFlag(c.args[3], "--cluster", "")
			c.args[3] = append(c.args[3], "--join", c.raft[0])
			c.start(1, 2, 3)
			leader := c.leader(1, 2, 3)
			wiped, asked := leader%3+1, (leader+1)%3+1

			r := c.cluster(asked, "members")
			require.Equal(t, exitOK, r.code, r.stderr)
			require.Contains(t, r.stdout, "leader")
			require.Contains(t, r.stdout, c.raft[wiped-1])

			dir := flagOf(c.args[wiped-1], "--data-dir")
			c.daemons[wiped-1].kill()
			require.NoError(t, os.RemoveAll(dir))
			c.start(wiped)
			c.daemons[wiped-1].logged("begins without a vote")
			require.Eventually(t, func() bool {
				return strings.Contains(c.cluster(asked, "members").stdout, "voter without a vote")
			}, patience, 20*time.Millisecond)
			r = c.cluster(asked, "promote", fmt.Sprint(wiped))
			require.Equal(t, exitFailed, r.code)
			require.Regexp(t, "is a voter without a vote.*remove it", r.stderr)
			require.Contains(t, c.cluster(asked, "promote", fmt.Sprint(asked)).stderr, "is a voter already")
			r = c.cluster(asked, "remove", fmt.Sprint(wiped))
			require.Equal(t, exitOK, r.code, r.stderr)
			r = c.cluster(asked, "add", fmt.Sprintf("%d@%s", wiped, c.raft[wiped-1]))
			require.Equal(t, exitOK, r.code, r.stderr)
			r = c.cluster(asked, "promote", "--wait", "--timeout", "60s", fmt.Sprint(wiped))
			require.Equal(t, exitOK, r.code, r.stderr)
			require.True(t, member(t, c.members(asked), wiped).Voter)

			r = c.cluster(asked, "add", "4@"+c.raft[3])
			require.Equal(t, exitFailed, r.code, "nobody is there")
			require.Contains(t, r.stderr, "node 4 is not added")
			c.start(4)
			require.Eventually(t, func() bool { return len(c.members(asked).Nodes) == 4 }, patience, 20*time.Millisecond)
			require.False(t, member(t, c.members(asked), 4).Voter, "it joined as a learner")
			r = c.cluster(4, "promote", "4", "--wait", "--timeout", "60s")
			require.Equal(t, exitOK, r.code, r.stderr)

			r = c.cluster(asked, "snapshot")
			require.Equal(t, exitOK, r.code, r.stderr)
			r = c.cluster(asked, "transfer", "4")
			require.Equal(t, exitOK, r.code, r.stderr)
			require.Equal(t, 4, c.leader(1, 2, 3, 4))
			r = c.cluster(asked, "remove", "4") // the leader, which hands over first
			require.Equal(t, exitOK, r.code, r.stderr)
			require.Len(t, c.members(asked).Nodes, 3)
			leads := c.leader(1, 2, 3)
			require.NotEqual(t, 4, leads)

			r = c.cluster(asked, "remove", "9")
			require.Equal(t, exitFailed, r.code)
			require.Contains(t, r.stderr, "node 9 is no member")
			require.NotContains(t, r.stderr, "raftstore")
			gone := wiped
			if gone == leads { // of whom the next one would have heard nothing
				gone = leader
			}
			c.daemons[gone-1].kill()
			silent := regexp.MustCompile(fmt.Sprintf(`(?m)^%d .* (not for|no\b)`, gone)) // "no": a leader that was elected since
			require.Eventually(t, func() bool {
				r := c.cluster(asked, "members")
				return r.code == exitFailed && silent.MatchString(r.stdout)
			}, patience, 20*time.Millisecond)
			r = c.cluster(asked, "remove", fmt.Sprint(asked))
			require.Equal(t, exitFailed, r.code)
			require.Contains(t, r.stderr, "refused: without node")
		})
	}
}

// TestMajorityLost: without a majority clients still produce through what is left, and when it is lost for good, the
// operator has the cluster go on from one directory.
func TestMajorityLost(t *testing.T) {
	t.Parallel()
	c := newTrio(t, 3)
	c.start(1, 2, 3)
	leader := c.leader(1, 2, 3)
	produce(t, c.daemons[leader-1].bootstrap, "orders", 0, 12)
	require.Len(t, consumeGroup(t, c.daemons[leader-1].bootstrap, "g", "orders", 12), 12)
	left := leader%3 + 1
	require.Eventually(t, func() bool { // it has what was acknowledged
		m := c.members(leader)
		return member(t, m, left).LastIndex == m.Last
	}, patience, 10*time.Millisecond)
	for _, d := range c.daemons {
		d.kill()
	}

	c.start(left)
	status, body := c.daemons[left-1].get("/readyz")
	require.Equal(t, 503, status)
	require.Contains(t, body, "no leader is known")
	produce(t, c.daemons[left-1].bootstrap, "orders", 12, 14)
	r := c.cluster(left, "members", "--timeout", "4s")
	require.Contains(t, r.stderr, "knows no leader")
	require.Equal(t, exitFailed, r.code)
	dir := flagOf(c.args[left-1], "--data-dir")
	r = runCommand(t, nil, "cluster", "recover", "--data-dir", dir)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "in use")
	require.Equal(t, exitOK, c.daemons[left-1].terminate())

	r = runCommand(t, nil, "cluster", "recover", "--data-dir", dir)
	require.Equal(t, exitOK, r.code, r.stderr)
	require.Contains(t, r.stdout, fmt.Sprintf("node %d, last entry: term ", left))
	require.Contains(t, r.stdout, c.raft[leader-1])
	require.Contains(t, r.stdout, "nothing was changed")
	self := fmt.Sprintf("%d@%s", left, c.raft[left-1])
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
	c := newTrio(t, 3)
	alone, first := replaceFlag(c.args[0], "--cluster", ""), replaceFlag(c.args[0], "--cluster", "1@"+c.raft[0])
	c.args[0] = alone
	c.start(1)
	produce(t, c.daemons[0].bootstrap, "orders", 0, 9)
	require.Len(t, consumeGroup(t, c.daemons[0].bootstrap, "g", "orders", 9), 9)
	require.Equal(t, exitOK, c.daemons[0].terminate())

	c.args[0] = first
	c.start(1)
	for i := 2; i <= 3; i++ {
		c.args[i-1] = append(replaceFlag(c.args[i-1], "--cluster", ""), "--join", c.raft[0])
	}
	c.start(2, 3)
	for i := 2; i <= 3; i++ {
		r := c.cluster(1, "promote", "--wait", "--timeout", "60s", fmt.Sprint(i))
		require.Equal(t, exitOK, r.code, r.stderr)
	}
	m := c.members(2)
	for i := 1; i <= 3; i++ {
		require.Equal(t, c.raft[i-1], member(t, m, i).Raft)
		require.True(t, member(t, m, i).Voter)
	}
	require.Equal(t, 1, c.leader(1, 2, 3))

	require.Equal(t, exitOK, c.daemons[0].terminate())
	c.awaitOffsets("g", 2, 3)
	for _, id := range []int{2, 3} {
		require.NotContains(t, c.daemons[id-1].stderr.String(), "starting election", "leadership was handed over")
		require.NotContains(t, c.daemons[id-1].stderr.String(), "this node stands for election")
	}
	c.start(1)
	c.leader(1, 2, 3)
}
