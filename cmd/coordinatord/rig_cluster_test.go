package main

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/internal/test/realkafka"
	"github.com/coordinatord/coordinatord/internal/test/testca"
)

// trio is a cluster of daemons beside one stand-in for Kafka.
type trio struct {
	t       *testing.T
	kafka   *kfake.Cluster
	args    [][]string // by node id - 1
	raft    []string
	tls     []string // flags
	daemons []*daemonProcess
}

// newTrio prepares n daemons beside one broker, which are not started.
func newTrio(t *testing.T, n int, extra ...string) *trio {
	t.Helper()
	return newTrioBeside(t, n, 1, extra...)
}

// newTrioBeside prepares n daemons beside some brokers.
func newTrioBeside(t *testing.T, n, brokers int, extra ...string) *trio {
	t.Helper()
	upstream := freePorts(t, brokers)
	kafka := upstream.first
	cluster := runBrokers(t, upstream.brokers, "kafka-of-the-cluster")
	p, err := realkafka.ReservePorts(n)
	require.NoError(t, err)
	t.Cleanup(p.Release)
	c := &trio{t: t, kafka: cluster, daemons: make([]*daemonProcess, n)}
	var voters []string
	for i, port := range p.Numbers {
		c.raft = append(c.raft, fmt.Sprintf("127.0.0.1:%d", port))
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, c.raft[i]))
	}
	dir := t.TempDir()
	for i := range n {
		args := []string{
			"serve", "--node-id", fmt.Sprint(i + 1), "--data-dir", filepath.Join(dir, fmt.Sprint(i+1)), "--kafka-brokers", fmt.Sprintf("127.0.0.1:%d", kafka),
			"--raft-listen", c.raft[i], "--cluster", strings.Join(voters, ","),
			"--raft-heartbeat-timeout", "2s", // a busy machine is no dead leader
		}
		c.args = append(c.args, append(append(args, freePorts(t, brokers).args()...), extra...))
	}
	return c
}

// start starts nodes and waits until they serve.
func (c *trio) start(ids ...int) {
	c.t.Helper()
	for _, id := range ids {
		c.launch(id)
	}
	for _, id := range ids {
		c.await(id)
	}
}

func (c *trio) launch(id int) {
	c.t.Helper()
	d := launch(c.t, c.args[id-1]...)
	for i, a := range c.args[id-1] {
		if a == "--http" {
			d.http = c.args[id-1][i+1]
		}
	}
	c.daemons[id-1] = d
}

func (c *trio) await(id int) {
	c.t.Helper()
	d := c.daemons[id-1]
	select {
	case <-d.stdout.first:
		d.bootstrap = strings.TrimPrefix(strings.TrimSpace(d.stdout.String()), "BOOTSTRAP=")
	case <-d.exited:
		c.t.Fatalf("node %d exited with %d:\n%s", id, d.cmd.ProcessState.ExitCode(), d.stderr.String())
	case <-time.After(patience):
		c.t.Fatalf("node %d printed nothing:\n%s", id, d.stderr.String())
	}
}

func (c *trio) view(id int) (v httpapi.Cluster) {
	c.t.Helper()
	_, body := c.daemons[id-1].get("/v1/cluster")
	require.NoError(c.t, json.Unmarshal([]byte(body), &v))
	return v
}

// leader waits until the nodes agree on a leader that is one of them.
func (c *trio) leader(ids ...int) (leader int) {
	c.t.Helper()
	require.Eventually(c.t, func() bool {
		leader = 0
		for _, id := range ids {
			l := int(c.view(id).LeaderID)
			if l == 0 || leader != 0 && l != leader {
				return false
			}
			leader = l
		}
		return slices.Contains(ids, leader)
	}, patience, 10*time.Millisecond)
	return leader
}

// awaitOffsets waits until the leader serves a group that has offsets.
func (c *trio) awaitOffsets(group string, ids ...int) {
	c.t.Helper()
	require.Eventually(c.t, func() bool {
		_, body := c.daemons[c.leader(ids...)-1].get("/v1/groups/" + group)
		return strings.Contains(body, `"offset":`)
	}, patience, 10*time.Millisecond)
}

// cluster runs an operator's command against a node.
func (c *trio) cluster(id int, args ...string) result {
	c.t.Helper()
	return runCommand(c.t, nil, append(append([]string{"cluster"}, args...), append([]string{"--node", c.raft[id-1]}, c.tls...)...)...)
}

func (c *trio) members(id int) (m admin.Members) {
	c.t.Helper()
	r := c.cluster(id, "members", "--output", "json")
	require.NoError(c.t, json.Unmarshal([]byte(r.stdout), &m), r.stderr)
	return m
}

func member(t *testing.T, m admin.Members, id int) admin.Member {
	t.Helper()
	for _, n := range m.Nodes {
		if n.ID == uint64(id) {
			return n
		}
	}
	t.Fatalf("node %d is not among %+v", id, m)
	return admin.Member{}
}

func flagOf(args []string, name string) string {
	for i, a := range args {
		if a == name {
			return args[i+1]
		}
	}
	return ""
}

// replaceFlag sets a flag's value, or takes the flag away.
func replaceFlag(args []string, name, value string) []string {
	out := slices.Clone(args)
	i := slices.Index(out, name)
	if value == "" {
		return slices.Delete(out, i, i+2)
	}
	out[i+1] = value
	return out
}

// certificates makes an authority and one certificate for loopback, and returns the flags that use them.
func certificates(t *testing.T) []string {
	t.Helper()
	a, err := testca.New(t.TempDir())
	require.NoError(t, err)
	node, err := a.Issue("node")
	require.NoError(t, err)
	return []string{"--peer-tls-cert", node.Cert, "--peer-tls-key", node.Key, "--peer-tls-ca", a.File}
}
