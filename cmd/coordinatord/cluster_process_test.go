package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestThreeDaemonsElectALeader(t *testing.T) {
	t.Parallel()
	c := newTrio(t, 3)
	c.launch(1)
	c.launch(2)
	d := c.daemons[0]
	d.logged("first start")
	require.Empty(t, d.stdout.String(), "two of three empty nodes do not begin: the third one may have a state")
	c.launch(3)
	for id := 1; id <= 3; id++ {
		c.await(id)
	}
	first := c.leader(1, 2, 3)
	require.Len(t, c.view(first).Nodes, 3)

	produce(t, c.daemons[first-1].bootstrap, "orders", 0, 30)
	require.Len(t, consumeGroup(t, c.daemons[first-1].bootstrap, "g", "orders", 30), 30)

	c.daemons[first-1].kill()
	var others []int
	for id := 1; id <= 3; id++ {
		if id != first {
			others = append(others, id)
		}
	}
	second := c.leader(others...)
	require.NotEqual(t, first, second)
	c.awaitOffsets("g", others...)
	c.start(first)
	require.Equal(t, second, c.leader(1, 2, 3))
	for _, d := range c.daemons {
		require.Equal(t, exitOK, d.terminate(), d.stderr.String())
	}
	c.start(1, 2, 3)
	c.awaitOffsets("g", 1, 2, 3)
}

// TestClusterBadInput: each mistake ends the one that makes it with one sentence, and the others go on.
func TestClusterBadInput(t *testing.T) {
	t.Parallel()
	c := newTrio(t, 3)
	c.start(1, 2, 3)
	c.leader(1, 2, 3)
	fresh := func(args []string) []string { return replaceFlag(args, "--data-dir", t.TempDir()) }
	spare := func(args []string) []string { // ports of its own, and an address that nobody else has
		args = replaceFlag(args, "--raft-listen", fmt.Sprintf("127.0.0.1:%d", freePort(t)))
		for i, p := 0, freePorts(t, 1).args(); i < 6; i += 2 {
			args = replaceFlag(args, p[i], p[i+1])
		}
		return args
	}
	list := flagOf(c.args[0], "--cluster")

	// Another node's id, on an empty directory, beside the real one: it finds itself at the other's address.
	twin := spare(fresh(replaceFlag(c.args[0], "--node-id", "1")))
	moved := strings.Replace(list, c.raft[0], flagOf(twin, "--raft-listen"), 1)
	swapped := strings.NewReplacer(c.raft[1], c.raft[2], c.raft[2], c.raft[1]).Replace(moved)
	failsWith(t, replaceFlag(twin, "--cluster", swapped), "looks for node ", "an address in --cluster belongs to another node")

	// A directory of one node, used by another one.
	failsWith(t, spare(replaceFlag(c.args[0], "--node-id", "2")), "in use")

	// Another Kafka cluster.
	kafka := freePort(t)
	runKafka(t, kafka, "another-kafka")
	failsWith(t, replaceFlag(replaceFlag(fresh(twin), "--cluster", moved), "--kafka-brokers", fmt.Sprintf("127.0.0.1:%d", kafka)), `beside Kafka cluster "another-kafka"`)

	// A node that is not in its own list, an address that two nodes have, a cluster and a join: the command line is wrong.
	for says, args := range map[string][]string{
		"not among the voters":         replaceFlag(c.args[0], "--node-id", "7"),
		"have the address":             replaceFlag(c.args[0], "--cluster", fmt.Sprintf("1@%s,2@%s", c.raft[0], c.raft[0])),
		"--cluster is for the first":   append(slices.Clone(c.args[0]), "--join", c.raft[1]),
		"takes a certificate, its key": append(slices.Clone(c.args[0]), "--peer-tls-cert", "x.pem"),
	} {
		r := runCommand(t, nil, args...)
		require.Equal(t, exitUsage, r.code, r.stderr)
		require.Contains(t, r.stderr, says)
	}

	// check dials the other daemons, and finds two addresses exchanged.
	require.NoError(t, c.kafka.CreateTopic("__consumer_offsets", 1, nil))
	r := runCommand(t, nil, append([]string{"check"}, c.args[0][1:]...)...)
	require.Equal(t, exitOK, r.code, r.stdout+r.stderr)
	require.Contains(t, r.stdout, "node 3 answers at "+c.raft[2])
	r = runCommand(t, nil, append([]string{"check"}, replaceFlag(c.args[0], "--cluster", strings.NewReplacer(c.raft[1], c.raft[2], c.raft[2], c.raft[1]).Replace(list))[1:]...)...)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stdout, "WRONG node 2 at "+c.raft[2])

	// A Kafka client speaks to the port for daemons.
	client := kafkaClient(t, c.raft[0], kgo.RetryTimeout(time.Second), kgo.DialTimeout(time.Second))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	require.Error(t, client.Ping(ctx))
	cancel()
	c.daemons[0].logged("it looks like a Kafka client")

	// A daemon speaks to a port for clients.
	r = runCommand(t, nil, "cluster", "members", "--node", c.daemons[0].bootstrap)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "does not answer as a daemon's --raft-listen does")

	// The cluster's directory without the cluster: alone it would not be what it was.
	c.daemons[2].kill()
	failsWith(t, replaceFlag(c.args[2], "--cluster", ""), "without --cluster or --join this node cannot reach them")
	c.start(3)
	c.leader(1, 2, 3)
	for _, d := range c.daemons {
		select {
		case <-d.exited:
			t.Fatalf("it did not survive the others' mistakes:\n%s", d.stderr.String())
		default:
		}
	}
}

// TestClusterToldDifferentVoters: of three empty nodes one was told another list; none begins.
func TestClusterToldDifferentVoters(t *testing.T) {
	t.Parallel()
	c := newTrio(t, 3)
	c.args[2] = replaceFlag(c.args[2], "--cluster", fmt.Sprintf("2@%s,3@%s", c.raft[1], c.raft[2]))
	c.launch(1)
	c.launch(2)
	failsWith(t, c.args[2], "were told different initial voters")
	for _, id := range []int{1, 2} {
		require.Empty(t, c.daemons[id-1].stdout.String())
	}
}
