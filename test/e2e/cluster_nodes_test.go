package e2e

import (
	"encoding/json"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/lab"
)

// TestClientsAreToldOneDaemonForEachBroker: all daemons say the same, and each is told for one of three brokers.
func TestClientsAreToldOneDaemonForEachBroker(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 3)
	c.start(1, 2, 3)
	c.awaitAdvertised([]int{1, 2, 3}, onEach)
	lab.Await(t, func(a *lab.Attempt) {
		for id := 1; id <= 3; id++ {
			for _, n := range c.status(id).Nodes {
				require.Equal(t, c.node(int(n.ID)).Bootstrap, n.Bootstrap)
				require.Len(a, n.Brokers, 1)
			}
		}
	})
	require.Equal(t, exitOK, c.node(3).terminate())
	dir := c.node(3).Dir
	r := runCommand(t, nil, "inspect", "--data-dir", dir, "--output", "json")
	require.Equal(t, exitOK, r.code, r.stderr)
	var got inspection
	require.NoError(t, json.Unmarshal([]byte(r.stdout), &got))
	require.Len(t, got.Nodes, 3)
	require.Equal(t, c.node(1).Bootstrap, got.Nodes[0].Bootstrap)
	require.Equal(t, "0", got.Nodes[0].Settings["group.initial.rebalance.delay.ms"])
	r = runCommand(t, nil, "inspect", "--data-dir", dir)
	require.Contains(t, r.stdout, c.node(2).Bootstrap)
	r = runCommand(t, nil, "inspect", "--data-dir", dir, "--entries")
	require.Equal(t, exitOK, r.code, r.stderr)
}

// TestBrokerIDsLeaveADeadDaemon: whether it led or not, and come back to it when it has been there for a while; without a majority the one that is left
// stands in for all.
func TestBrokerIDsLeaveADeadDaemon(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 3)
	c.start(1, 2, 3)
	c.awaitAdvertised([]int{1, 2, 3}, onEach)
	leader := c.leader(1, 2, 3)
	for _, dead := range []int{leader, leader%3 + 1} {
		c.node(dead).Kill()
		c.awaitAdvertised(others(dead), func(nodes []int) bool { return !slices.Contains(nodes, dead) })
		c.start(dead)
		c.awaitAdvertised([]int{1, 2, 3}, onEach)
	}

	c.node(1).Kill()
	c.node(2).Kill()
	c.awaitAdvertised([]int{3}, func(nodes []int) bool { return slices.Equal(nodes, []int{3, 3, 3}) })
	c.node(3).logged("advertising this daemon for the brokers of unreachable daemons")
	c.start(1)
	c.awaitAdvertised([]int{1, 3}, func(nodes []int) bool { return slices.Contains(nodes, 1) && slices.Contains(nodes, 3) })
}

// TestOneAddressForAllDaemons: where clients reach whichever daemon under one name and the same ports, nothing moves, and a daemon that
// stops has nobody to send away.
func TestOneAddressForAllDaemons(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("loopback has one address here")
	}
	c := newCluster(t, 3, 3)
	first := c.node(1).Args
	for _, d := range c.nodes {
		listen := strings.Replace(lab.Flag(first, "--listen"), "127.0.0.1:", fmt.Sprintf("127.0.0.%d:", d.ID), 1)
		d.set("--listen", listen, "--broker-ports", lab.Flag(first, "--broker-ports"), "--advertise-host", "localhost")
	}
	c.start(1, 2, 3)
	leader := c.node(c.leader(1, 2, 3))
	left := c.node(others(leader.ID)[0])
	before := left.advertised()
	require.Len(t, before, 3)
	require.Equal(t, before, leader.advertised())
	require.Equal(t, exitOK, leader.terminate())
	require.Equal(t, before, left.advertised())
	require.NotContains(t, left.stderr(), "from node")
}

// TestGroupSettingsAreTheSameOnAll: a daemon that differs ends with one sentence, and a setting is changed by stopping all.
func TestGroupSettingsAreTheSameOnAll(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.start(1, 2, 3)
	c.node(3).Kill()
	c.node(3).set("--group.keyrange.max.owners.per.partition", "7")
	lab.Await(t, func(a *lab.Attempt) { // a daemon that finds no leader in time serves until it has found one
		c.leader(1, 2)
		require.Equal(t, exitFailed, c.node(3).launch().exit())
		require.Empty(a, c.node(3).stdout())
	})
	c.node(3).failed("group.keyrange.max.owners.per.partition is 7 on node 3 and 32 on node ", "stop all daemons and start them anew")
	for _, d := range c.nodes[:2] {
		require.Equal(t, exitOK, d.terminate())
		d.set("--group.keyrange.max.owners.per.partition", "7")
	}
	c.start(1, 2, 3)
	c.leader(1, 2, 3)

	// The settings of those that died with the old value do not count either.
	for _, d := range c.nodes {
		d.Kill()
		d.set("--group.keyrange.max.owners.per.partition", "8")
	}
	c.start(1, 2, 3)
	c.leader(1, 2, 3)
}

// TestADaemonReturnsAtOtherPorts, and clients and the other daemons find it there; when it is removed, it is forgotten.
func TestADaemonReturnsAtOtherPorts(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 3)
	c.start(1, 2, 3)
	c.awaitAdvertised([]int{1, 2, 3}, onEach)
	c.node(2).Kill()
	c.node(2).set(freePorts(t, 3).args()...)
	c.start(2)
	c.awaitAdvertised([]int{1, 2, 3}, func(nodes []int) bool { return !slices.Contains(nodes, 0) })
	bootstrap := func(id int) (out string) {
		for _, n := range c.status(id).Nodes {
			if n.ID == 2 {
				out = n.Bootstrap
			}
		}
		return out
	}
	lab.Until(t, func() bool { return bootstrap(1) == c.node(2).Bootstrap && bootstrap(3) == c.node(2).Bootstrap })

	c.change(1, "remove", "2")
	c.awaitAdvertised([]int{1, 3}, func(nodes []int) bool { return !slices.Contains(nodes, 2) })
	require.Equal(t, exitOK, c.node(2).terminate(), "it has nobody to hand anything to")
}

// TestAllDaemonsMoveAtOnce: the members' list has the old addresses, and only --cluster the new ones. A changed group setting
// makes the leader ask the other daemons.
func TestAllDaemonsMoveAtOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 3)
	c.start(1, 2, 3)
	c.awaitAdvertised([]int{1, 2, 3}, onEach)
	for _, d := range c.nodes {
		d.Kill()
		d.set(append(freePorts(t, 3).args(), "--raft-listen", fmt.Sprintf("127.0.0.1:%d", freePort(t)))...)
	}
	for _, d := range c.nodes {
		d.set("--cluster", c.voters(1, 2, 3), "--group.keyrange.max.owners.per.partition", "7")
	}
	c.start(1, 2, 3)
	c.awaitAdvertised([]int{1, 2, 3}, func(nodes []int) bool { return !slices.Contains(nodes, 0) })
}
