package main

import (
	"encoding/json"
	"fmt"
	"net"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// told is what clients are told, by one daemon: host:port by broker id, without aliases.
func (c *trio) told(id int) map[int32]string {
	c.t.Helper()
	client := kafkaClient(c.t, c.daemons[id-1].bootstrap)
	defer client.Close()
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(testContext(c.t), client)
	require.NoError(c.t, err)
	out := map[int32]string{}
	for _, b := range resp.Brokers {
		if b.NodeID < 1_000_000_000 {
			out[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		}
	}
	return out
}

// advertiser is the node whose port an address has; 0: none.
func (c *trio) advertiser(addr string) int {
	_, port, _ := net.SplitHostPort(addr)
	for i, args := range c.args {
		var first, last int
		_, err := fmt.Sscanf(flagOf(args, "--broker-ports"), "%d-%d", &first, &last)
		require.NoError(c.t, err)
		if p, _ := strconv.Atoi(port); p >= first && p <= last {
			return i + 1
		}
	}
	return 0
}

// awaitAdvertised waits until all these nodes tell clients the same, and it suits.
func (c *trio) awaitAdvertised(ids []int, suits func(nodes []int) bool) (nodes []int) {
	c.t.Helper()
	require.Eventually(c.t, func() bool {
		first := c.told(ids[0])
		for _, id := range ids[1:] {
			other := c.told(id)
			for b, addr := range first {
				if other[b] != addr {
					return false
				}
			}
		}
		nodes = nil
		for b := range int32(len(first)) {
			nodes = append(nodes, c.advertiser(first[b]))
		}
		return suits(nodes)
	}, patience, 20*time.Millisecond)
	return nodes
}

// TestClientsAreToldOneDaemonForEachBroker: all daemons say the same, and each is told for one of three brokers.
func TestClientsAreToldOneDaemonForEachBroker(t *testing.T) {
	t.Parallel()
	c := newTrioBeside(t, 3, 3)
	c.start(1, 2, 3)
	c.awaitAdvertised([]int{1, 2, 3}, onEach)
	for id := 1; id <= 3; id++ {
		for _, n := range c.view(id).Nodes {
			require.Equal(t, c.daemons[n.ID-1].bootstrap, n.Bootstrap)
			require.Len(t, n.Brokers, 1)
		}
	}
	require.Equal(t, exitOK, c.daemons[2].terminate())
	dir := flagOf(c.args[2], "--data-dir")
	r := runCommand(t, nil, "inspect", "--data-dir", dir, "--output", "json")
	require.Equal(t, exitOK, r.code, r.stderr)
	var got inspection
	require.NoError(t, json.Unmarshal([]byte(r.stdout), &got))
	require.Len(t, got.Nodes, 3)
	require.Equal(t, c.daemons[0].bootstrap, got.Nodes[0].Bootstrap)
	require.Equal(t, "0", got.Nodes[0].Settings["group.initial.rebalance.delay.ms"])
	r = runCommand(t, nil, "inspect", "--data-dir", dir)
	require.Contains(t, r.stdout, c.daemons[1].bootstrap)
	r = runCommand(t, nil, "inspect", "--data-dir", dir, "--entries")
	require.Equal(t, exitOK, r.code, r.stderr)
}

// others are the nodes of three but one.
func others(id int) (out []int) {
	for i := 1; i <= 3; i++ {
		if i != id {
			out = append(out, i)
		}
	}
	return out
}

func onEach(nodes []int) bool {
	return slices.Equal(slices.Sorted(slices.Values(nodes)), []int{1, 2, 3})
}

// TestBrokerIDsLeaveADeadDaemon: whether it led or not, and come back to it when it has been there for a while; without a majority the one that is left
// stands in for all.
func TestBrokerIDsLeaveADeadDaemon(t *testing.T) {
	t.Parallel()
	c := newTrioBeside(t, 3, 3, "--advertise-return-delay", "1s")
	c.start(1, 2, 3)
	c.awaitAdvertised([]int{1, 2, 3}, onEach)
	leader := c.leader(1, 2, 3)
	for _, dead := range []int{leader, leader%3 + 1} {
		c.daemons[dead-1].kill()
		died := time.Now()
		c.awaitAdvertised(others(dead), func(nodes []int) bool { return !slices.Contains(nodes, dead) })
		t.Logf("the broker id of node %d moved after %v", dead, time.Since(died))
		c.start(dead)
		c.awaitAdvertised([]int{1, 2, 3}, onEach)
	}

	c.daemons[0].kill()
	c.daemons[1].kill()
	c.awaitAdvertised([]int{3}, func(nodes []int) bool { return slices.Equal(nodes, []int{3, 3, 3}) })
	c.daemons[2].logged("clients are told this daemon for the brokers of those that do not answer")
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
	c := newTrioBeside(t, 3, 3)
	for i := range c.args {
		for _, flag := range []string{"--listen", "--broker-ports"} {
			c.args[i] = replaceFlag(c.args[i], flag, strings.Replace(flagOf(c.args[0], flag), "127.0.0.1:", fmt.Sprintf("127.0.0.%d:", i+1), 1))
		}
		c.args[i] = replaceFlag(c.args[i], "--advertise-host", "localhost")
	}
	c.start(1, 2, 3)
	leader := c.leader(1, 2, 3)
	c.daemons[leader-1].bootstrap = flagOf(c.args[leader-1], "--listen")
	left := leader%3 + 1
	c.daemons[left-1].bootstrap = flagOf(c.args[left-1], "--listen")
	require.Eventually(t, func() bool { return len(c.view(left).Nodes[0].Brokers) == 1 }, 30*time.Second, 10*time.Millisecond)
	before := c.told(left)
	require.Len(t, before, 3)
	require.Equal(t, before, c.told(leader))
	require.Equal(t, exitOK, c.daemons[leader-1].terminate())
	require.Equal(t, before, c.told(left))
	require.NotContains(t, c.daemons[left-1].stderr.String(), "from node")
}

// TestGroupSettingsAreTheSameOnAll: a daemon that differs ends with one sentence, and a setting is changed by stopping all.
func TestGroupSettingsAreTheSameOnAll(t *testing.T) {
	t.Parallel()
	c := newTrio(t, 3)
	c.start(1, 2, 3)
	c.leader(1, 2, 3)
	c.daemons[2].kill()
	old := c.args[2]
	c.args[2] = append(slices.Clone(old), "--group.max.size", "7")
	failsWith(t, c.args[2], "group.max.size is 7 on node 3 and 2147483647 on node ", "stop all daemons and start them anew")
	for _, id := range []int{1, 2} {
		require.Equal(t, exitOK, c.daemons[id-1].terminate())
		c.args[id-1] = append(c.args[id-1], "--group.max.size", "7")
	}
	c.start(1, 2, 3)
	c.leader(1, 2, 3)

	// The settings of those that died with the old value do not count either.
	for i, d := range c.daemons {
		d.kill()
		c.args[i] = append(c.args[i], "--group.max.size", "8")
	}
	c.start(1, 2, 3)
	c.leader(1, 2, 3)
}

// TestADaemonReturnsAtOtherPorts, and clients and the other daemons find it there; when it is removed, it is forgotten.
func TestADaemonReturnsAtOtherPorts(t *testing.T) {
	t.Parallel()
	c := newTrioBeside(t, 3, 3)
	c.start(1, 2, 3)
	c.awaitAdvertised([]int{1, 2, 3}, onEach)
	c.daemons[1].kill()
	for i, p := 0, freePorts(t, 3).args(); i < 6; i += 2 {
		c.args[1] = replaceFlag(c.args[1], p[i], p[i+1])
	}
	c.start(2)
	c.awaitAdvertised([]int{1, 2, 3}, func(nodes []int) bool { return !slices.Contains(nodes, 0) })
	bootstrap := func(id int) (out string) {
		for _, n := range c.view(id).Nodes {
			if n.ID == 2 {
				out = n.Bootstrap
			}
		}
		return out
	}
	require.Eventually(t, func() bool { return bootstrap(1) == c.daemons[1].bootstrap && bootstrap(3) == c.daemons[1].bootstrap }, patience, 10*time.Millisecond)

	r := c.cluster(1, "remove", "2")
	require.Equal(t, exitOK, r.code, r.stderr)
	c.awaitAdvertised([]int{1, 3}, func(nodes []int) bool { return !slices.Contains(nodes, 2) })
	require.Equal(t, exitOK, c.daemons[1].terminate(), "it has nobody to hand anything to")
}

// TestAllDaemonsMoveAtOnce: the members' list has the old addresses, and only --cluster the new ones. A changed group setting
// makes the leader ask the other daemons.
func TestAllDaemonsMoveAtOnce(t *testing.T) {
	t.Parallel()
	c := newTrioBeside(t, 3, 3)
	c.start(1, 2, 3)
	c.awaitAdvertised([]int{1, 2, 3}, onEach)
	for i, d := range c.daemons {
		d.kill()
		c.raft[i] = fmt.Sprintf("127.0.0.1:%d", freePort(t))
	}
	for i := range c.args {
		moved := append(freePorts(t, 3).args(), "--raft-listen", c.raft[i], "--cluster", fmt.Sprintf("1@%s,2@%s,3@%s", c.raft[0], c.raft[1], c.raft[2]))
		for flag := range slices.Chunk(moved, 2) {
			c.args[i] = replaceFlag(c.args[i], flag[0], flag[1])
		}
		c.args[i] = append(c.args[i], "--group.max.size", "7")
	}
	c.start(1, 2, 3)
	c.awaitAdvertised([]int{1, 2, 3}, func(nodes []int) bool { return !slices.Contains(nodes, 0) })
}

// Every setting of groups, and no other, must be the same on all daemons.
func TestGroupSettingsAreThoseOfTheFlags(t *testing.T) {
	t.Parallel()
	d := newDaemonFlags()
	cmd := &cobra.Command{}
	d.register(cmd)
	compared := map[string]string{}
	for _, s := range d.config.GroupSettings() {
		compared[s.Key] = s.Value
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		value, ok := compared[f.Name]
		delete(compared, f.Name)
		require.Equal(t, strings.HasPrefix(f.Name, "group.") || strings.HasPrefix(f.Name, "offset"), ok, f.Name)
		if ok {
			require.Equal(t, f.DefValue, value, f.Name)
		}
	})
	require.Empty(t, compared)
}
