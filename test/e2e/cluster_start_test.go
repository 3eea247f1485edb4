package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/lab"
)

func TestThreeDaemonsElectALeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.node(1).launch()
	c.node(2).launch()
	d := c.node(1)
	d.logged("first start")
	require.Empty(t, d.stdout(), "two of three empty nodes do not begin: the third one may have a state")
	c.node(3).launch()
	c.await(1, 2, 3)
	first := c.leader(1, 2, 3)
	require.Len(t, c.status(first).Nodes, 3)

	produce(t, c.node(first).Bootstrap, "orders", 0, 30)
	require.Len(t, consumeGroup(t, c.node(first).Bootstrap, "g", "orders", 30), 30)

	c.node(first).Kill()
	c.awaitOffsets("g", others(first)...)
	c.start(first)
	c.leader(1, 2, 3)
	for _, d := range c.nodes {
		require.Equal(t, exitOK, d.terminate(), d.stderr())
	}
	c.start(1, 2, 3)
	c.awaitOffsets("g", 1, 2, 3)
}

// TestClusterBadInput: each mistake ends the one that makes it with one sentence, and the others go on.
func TestClusterBadInput(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.start(1, 2, 3)
	c.leader(1, 2, 3)
	fresh := func(args []string) []string { return lab.WithFlags(args, "--data-dir", t.TempDir()) }
	spare := func(args []string) []string { // ports of its own, and an address that nobody else has
		return lab.WithFlags(args, append(freePorts(t, 1).args(), "--raft-listen", fmt.Sprintf("127.0.0.1:%d", freePort(t)))...)
	}
	list := lab.Flag(c.node(1).Args, "--cluster")

	// Another node's id, on an empty directory, beside the real one: it finds itself at the other's address.
	twin := spare(fresh(lab.WithFlags(c.node(1).Args, "--node-id", "1")))
	moved := strings.Replace(list, c.node(1).Raft, lab.Flag(twin, "--raft-listen"), 1)
	swapped := strings.NewReplacer(c.node(2).Raft, c.node(3).Raft, c.node(3).Raft, c.node(2).Raft).Replace(moved)
	failsWith(t, lab.WithFlags(twin, "--cluster", swapped), "looks for node ", "an address in --cluster belongs to another node")

	// A directory of one node, used by another one.
	failsWith(t, spare(lab.WithFlags(c.node(1).Args, "--node-id", "2")), "in use")

	// Another Kafka cluster.
	kafka := freePort(t)
	runKafka(t, kafka, "another-kafka")
	failsWith(t, lab.WithFlags(lab.WithFlags(fresh(twin), "--cluster", moved), "--kafka-brokers", fmt.Sprintf("127.0.0.1:%d", kafka)), `beside Kafka cluster "another-kafka"`)

	// A node that is not in its own list, an address that two nodes have, a cluster and a join: the command line is wrong.
	for says, args := range map[string][]string{
		"not among the voters":         lab.WithFlags(c.node(1).Args, "--node-id", "7"),
		"have the address":             lab.WithFlags(c.node(1).Args, "--cluster", fmt.Sprintf("1@%s,2@%s", c.node(1).Raft, c.node(1).Raft)),
		"--cluster is for the first":   append(slices.Clone(c.node(1).Args), "--join", c.node(2).Raft),
		"needs a certificate, its key": append(slices.Clone(c.node(1).Args), "--peer-tls-cert", "x.pem"),
	} {
		r := runCommand(t, nil, args...)
		require.Equal(t, exitUsage, r.code, r.stderr)
		require.Contains(t, r.stderr, says)
	}

	// check dials the other daemons, and finds two addresses exchanged.
	require.NoError(t, c.kafka.CreateTopic("__consumer_offsets", 1, nil))
	r := runCommand(t, nil, append([]string{"check"}, c.node(1).Args[1:]...)...)
	require.Equal(t, exitOK, r.code, r.stdout+r.stderr)
	require.Contains(t, r.stdout, "node 3 responds at "+c.node(3).Raft)
	r = runCommand(t, nil, append([]string{"check"}, lab.WithFlags(c.node(1).Args, "--cluster", strings.NewReplacer(c.node(2).Raft, c.node(3).Raft, c.node(3).Raft, c.node(2).Raft).Replace(list))[1:]...)...)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stdout, "WRONG node 2 at "+c.node(3).Raft)

	// A Kafka client speaks to the port for daemons.
	_, err := dial(t, c.node(1).Raft).Request(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "test", ClientSoftwareVersion: "1"})
	require.Error(t, err)
	c.node(1).logged("it looks like a Kafka client")

	// A daemon speaks to a port for clients.
	r = runCommand(t, nil, "cluster", "members", "--node", c.node(1).Bootstrap)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "does not answer as a daemon's --raft-listen does")

	// The cluster's directory without the cluster: alone it would not be what it was.
	c.node(3).Kill()
	failsWith(t, lab.WithFlags(c.node(3).Args, "--cluster", ""), "without --cluster or --join this node cannot reach them")
	c.start(3)
	c.leader(1, 2, 3)
	for _, d := range c.nodes {
		require.True(t, d.Running(), "node %d did not survive the others' mistakes", d.ID)
	}
}

// TestClusterToldDifferentVoters: of three empty nodes one was told another list; none begins.
func TestClusterToldDifferentVoters(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.node(3).set("--cluster", c.voters(2, 3))
	for _, d := range c.nodes {
		d.launch()
	}
	var first int // any of them may be the first to notice
	lab.Until(t, func() bool {
		first = slices.IndexFunc(c.nodes, func(d *node) bool { return !d.Running() })
		return first >= 0
	})
	c.nodes[first].failed("were told different initial voters")
	for _, d := range c.nodes {
		require.Empty(t, d.stdout())
	}
}
