package e2e

import (
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/testca"
)

// heartbeat decides only how often the tests meet an election that they did not plan. With the default, the leader's lease outlasts a
// pause of 1.2 s. With -heartbeat 500ms, the daemon's default, every such pause causes an election, and the tests must pass too. It is
// not the default here because a machine that starves six clusters at once would elect without end.
var heartbeat = flag.Duration("heartbeat", 3*time.Second, "--raft-heartbeat-timeout of the clusters under test")

// testCluster is a cluster of package lab beside a fake Kafka. Its methods name nodes by id.
type testCluster struct {
	t     *testing.T
	kafka *kfake.Cluster
	nodes []*node
	tls   []string // flags of the cluster commands
}

// newCluster prepares n daemons beside some brokers, and starts none of the daemons.
func newCluster(t *testing.T, n, brokers int, flags ...string) *testCluster {
	t.Helper()
	c := &testCluster{t: t, kafka: runBrokers(t, freePorts(t, brokers).brokers, "kafka-of-the-cluster")}
	flags = slices.Concat(groupFlags, []string{"--raft-heartbeat-timeout", heartbeat.String(), "--advertise-return-delay", "200ms"}, flags)
	for _, n := range lab.StartForTest(t, lab.Options{Nodes: n, Bin: program(t), Kafka: c.kafka.ListenAddrs()[0], Args: flags, Stopped: true}).Nodes {
		c.nodes = append(c.nodes, watch(t, n))
	}
	return c
}

func (c *testCluster) node(id int) *node { return c.nodes[id-1] }

// others returns the ids of three nodes without one.
func others(id int) []int { return []int{id%3 + 1, (id+1)%3 + 1} }

// voters returns the value of --cluster for some of the nodes.
func (c *testCluster) voters(ids ...int) string {
	var voters []string
	for _, id := range ids {
		voters = append(voters, fmt.Sprintf("%d@%s", id, c.node(id).Raft))
	}
	return strings.Join(voters, ",")
}

// start starts nodes, and waits until they are ready and each has applied the registration of all of them. A majority must run.
func (c *testCluster) start(ids ...int) {
	c.t.Helper()
	for _, id := range ids {
		c.node(id).launch()
	}
	c.await(ids...)
}

func (c *testCluster) await(ids ...int) {
	c.t.Helper()
	for _, id := range ids {
		require.NoError(c.t, c.node(id).serving().Ready(c.t.Context()))
	}
	for _, id := range ids {
		lab.Await(c.t, func(a *lab.Attempt) {
			known := c.status(id).Nodes
			for _, other := range ids {
				require.True(a, slices.ContainsFunc(known, func(n httpapi.Node) bool { return int(n.ID) == other && n.Bootstrap != "" }), "%+v", known)
			}
		})
	}
}

func (c *testCluster) status(id int) httpapi.Cluster {
	c.t.Helper()
	return getJSON[httpapi.Cluster](c.node(id), "/v1/cluster")
}

// leader waits until the nodes agree on a leader that is one of them. It may be deposed at any time afterwards.
func (c *testCluster) leader(ids ...int) (leader int) {
	c.t.Helper()
	lab.Await(c.t, func(a *lab.Attempt) {
		leader = int(c.status(ids[0]).LeaderID)
		require.Contains(a, ids, leader)
		for _, id := range ids[1:] {
			require.EqualValues(a, leader, c.status(id).LeaderID)
		}
	})
	return leader
}

// withoutElection checks a promise that holds only while all nodes follow one leader. It repeats f if f fails and the term has changed.
func (c *testCluster) withoutElection(f func(*lab.Attempt)) {
	c.t.Helper()
	lab.Await(c.t, func(a *lab.Attempt) {
		term := func() uint64 { return c.status(c.leader(1, 2, 3)).Term }
		before := term()
		c.awaitCommand(1, exitOK, "", "members")
		err := lab.Try(f)
		if err != nil && term() == before {
			c.t.Fatal(err)
		}
		require.NoError(a, err)
	})
}

// awaitOffsets waits until the nodes serve a group that has offsets.
func (c *testCluster) awaitOffsets(group string, ids ...int) {
	c.t.Helper()
	for _, id := range ids {
		require.NotEmpty(c.t, c.node(id).group(group).Offsets)
	}
}

// command runs one of the cluster commands against a node.
func (c *testCluster) command(id int, args ...string) result {
	c.t.Helper()
	return runCommand(c.t, nil, slices.Concat([]string{"cluster"}, args, []string{"--node", c.node(id).Raft}, c.tls)...)
}

// awaitCommand repeats a command until it has an exit code and its output has a match. After a pause of the processes the leader takes
// its followers for silent, and refuses changes for a moment.
func (c *testCluster) awaitCommand(id, code int, pattern string, args ...string) (r result) {
	c.t.Helper()
	lab.Await(c.t, func(a *lab.Attempt) {
		r = c.command(id, args...)
		require.Regexp(a, pattern, r.stdout+r.stderr)
		require.Equal(a, code, r.code, r.stderr)
	})
	return r
}

// change repeats a change of the membership until it succeeds, or until a refusal shows that it has taken effect: the leader may be
// deposed before it can respond.
func (c *testCluster) change(id int, args ...string) {
	c.t.Helper()
	done := map[string]string{"add": "is a member already", "promote": "is a voter already", "remove": "is no member"}[args[0]]
	lab.Await(c.t, func(a *lab.Attempt) {
		if r := c.command(id, args...); r.code != exitOK {
			require.Contains(a, r.stderr, done)
		}
	})
}

// transfer makes a node the leader by a command to the node via, and returns once it was seen leading.
func (c *testCluster) transfer(via, to int) {
	c.t.Helper()
	lab.Await(c.t, func(a *lab.Attempt) {
		r := c.command(via, "transfer", fmt.Sprint(to))
		require.Equal(a, exitOK, r.code, r.stderr)
		require.Equal(a, to, int(c.members(via).Leader))
	})
}

func (c *testCluster) members(id int) (m admin.Members) {
	c.t.Helper()
	lab.Await(c.t, func(a *lab.Attempt) {
		r := c.command(id, "members", "--output", "json")
		require.NoError(a, json.Unmarshal([]byte(r.stdout), &m), r.stderr)
	})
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

// advertised returns the addresses in the node's Metadata response: host:port by broker id, without aliases.
func (d *node) advertised() map[int32]string {
	d.t.Helper()
	conn := dial(d.t, d.Bootstrap)
	defer conn.Close()
	resp, err := conn.Request(&kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{}})
	require.NoError(d.t, err)
	addrs := map[int32]string{}
	for _, b := range resp.(*kmsg.MetadataResponse).Brokers {
		if b.NodeID < 1_000_000_000 {
			addrs[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		}
	}
	return addrs
}

// ownerOf returns the node whose broker ports include the port of an address, or 0.
func (c *testCluster) ownerOf(addr string) int {
	_, port, _ := net.SplitHostPort(addr)
	p, _ := strconv.Atoi(port)
	return 1 + slices.IndexFunc(c.nodes, func(d *node) bool {
		var first, last int
		_, err := fmt.Sscanf(lab.Flag(d.Args, "--broker-ports"), "%d-%d", &first, &last)
		require.NoError(c.t, err)
		return first <= p && p <= last
	})
}

// awaitAdvertised waits until the nodes advertise the same addresses and their owners, by broker id, are as wanted. It returns the owners.
func (c *testCluster) awaitAdvertised(ids []int, wanted func(owners []int) bool) (owners []int) {
	c.t.Helper()
	lab.Await(c.t, func(a *lab.Attempt) {
		first := c.node(ids[0]).advertised()
		for _, id := range ids[1:] {
			require.Equal(a, first, c.node(id).advertised())
		}
		owners = nil
		for b := range int32(len(first)) {
			owners = append(owners, c.ownerOf(first[b]))
		}
		require.True(a, wanted(owners), "%v", owners)
	})
	return owners
}

func onEach(owners []int) bool {
	return slices.Equal(slices.Sorted(slices.Values(owners)), []int{1, 2, 3})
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
