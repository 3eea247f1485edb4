package e2e

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/testca"
)

// TestPeerPortOffLoopback: without TLS the port for daemons leaves loopback only where the operator says so, also with a data
// directory in use.
func TestPeerPortOffLoopback(t *testing.T) {
	t.Parallel()
	raft := freePort(t)
	kafka := freePorts(t, 1)
	runBrokers(t, kafka.brokers, "kafka")
	args := append([]string{
		"serve", "--data-dir", t.TempDir(), "--kafka-brokers", fmt.Sprintf("127.0.0.1:%d", kafka.first),
		"--raft-listen", fmt.Sprintf(":%d", raft), "--cluster", fmt.Sprintf("1@127.0.0.1:%d", raft),
	}, freePorts(t, 1).args()...)
	r := runCommand(t, nil, args...)
	require.Equal(t, exitUsage, r.code, r.stderr)
	for _, want := range []string{"--raft-listen: ", "--peer-tls-cert", "--peer-insecure"} {
		require.Contains(t, r.stderr, want)
	}

	d := start(t, append(args, "--peer-insecure")...)
	require.Equal(t, exitOK, d.terminate())
	r = runCommand(t, nil, args...)
	require.Equal(t, exitUsage, r.code, r.stderr)
	require.Contains(t, r.stderr, "--peer-insecure")
}

// TestPeerPortWantsAMember: a certificate of the same authority that names no member does not open the port for daemons, and a node with a new
// name gets in once it has been added.
func TestPeerPortWantsAMember(t *testing.T) {
	t.Parallel()
	ca, err := testca.New(t.TempDir())
	require.NoError(t, err)
	issue := func(name string, hosts ...string) []string {
		f, err := ca.IssueFor(name, hosts...)
		require.NoError(t, err)
		return []string{"--peer-tls-cert", f.Cert, "--peer-tls-key", f.Key, "--peer-tls-ca", ca.File}
	}
	own, client := issue("node", "127.0.0.1"), issue("alice")
	c := newCluster(t, 3, 1, own...)
	c.start(1, 2, 3)
	leader := c.leader(1, 2, 3)
	follower := leader%3 + 1
	c.tls = client
	r := c.command(leader, "members")
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "alice")
	require.Contains(t, r.stderr, "--peer-tls-names")

	raft := fmt.Sprintf("localhost:%d", freePort(t))
	args := []string{"serve", "--node-id", "4", "--data-dir", t.TempDir(), "--kafka-brokers", lab.Flag(c.node(1).Args, "--kafka-brokers"), "--raft-listen", raft, "--join", c.node(follower).Raft}
	d := newNode(t, slices.Concat(args, issue("fourth", "localhost"), freePorts(t, 1).args(), []string{"--raft-heartbeat-timeout", heartbeat.String()})...).launch()
	d.logged(`has not joined the cluster yet.*names no member of the cluster`)
	c.tls = own
	c.change(follower, "add", "4@"+raft)
	d.serving()

	c.tls = client
	require.Equal(t, exitOK, c.node(1).terminate())
	c.node(1).Args = append(c.node(1).Args, "--peer-tls-names", "alice")
	c.start(1)
	c.awaitCommand(1, exitOK, "leader", "members")
	require.Contains(t, c.command(2, "members").stderr, "--peer-tls-names")
}
