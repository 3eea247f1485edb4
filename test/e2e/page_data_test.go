package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/testca"
)

// The tests of this file check the responses that the web page shows. Those in test/interop/page need a browser.

func TestAFollowerKnowsWhichNodesAreDown(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.start(1, 2, 3)
	first := c.leader(1, 2, 3)
	await := func(at int, query, outlook string, want map[int]string) {
		t.Helper()
		lab.Await(t, func(a *lab.Attempt) {
			cluster, got := getJSON[httpapi.Cluster](c.node(at), "/v1/cluster"+query), map[int]string{}
			for _, n := range cluster.Nodes {
				if n.Down {
					got[int(n.ID)] = "down"
				} else if n.Voteless {
					got[int(n.ID)] = "voteless"
				}
			}
			require.Equal(a, want, got)
			if outlook != "" {
				require.Contains(a, cluster.Quorum.Outlook, outlook)
			}
		})
	}
	const probe = "?probe=true"
	await(first, probe, "goes on if one voter fails", map[int]string{})

	c.node(first).Kill()
	second := c.leader(others(first)...)
	follower := 6 - first - second
	await(follower, "", "", map[int]string{first: "down"})
	await(follower, probe, "One more failure stops the cluster", map[int]string{first: "down"})
	c.node(follower).awaitOutput("status", fmt.Sprintf("^%d +down ", first), "^One more failure stops the cluster")

	require.NoError(t, os.RemoveAll(c.node(first).Dir))
	c.node(first).launch()
	await(follower, probe, "One more failure stops the cluster", map[int]string{first: "voteless"})

	c.node(first).Kill()
	require.NoError(t, c.node(second).Hang())
	await(follower, probe, "reaches no majority", map[int]string{first: "down", second: "down"})
	require.NoError(t, c.node(second).Wake())
}

func TestTheFlagsForCommandsReachAGuardedDaemon(t *testing.T) {
	t.Parallel()
	ca, err := testca.New(t.TempDir())
	require.NoError(t, err)
	server, err := ca.IssueFor("server", "127.0.0.1")
	require.NoError(t, err)
	guards := []string{"--http-token-file", writeFile(t, "secret-token"), "--http-tls-cert", server.Cert, "--http-tls-key", server.Key}
	for name, clientPort := range map[string][]string{"plain clients": nil, "clients with TLS": {"--tls-cert", server.Cert, "--tls-key", server.Key}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := startDev(t, append(clientPort, guards...)...)
			var cluster httpapi.Cluster
			body := getSecurely(t, d.HTTP, ca.File, "secret-token", "/v1/cluster")
			require.NotContains(t, body, "secret-token")
			require.NoError(t, json.Unmarshal([]byte(body), &cluster))
			require.Equal(t, clientPort != nil, cluster.Commands.NeedLogin)
			r := runCommand(t, nil, strings.Fields("groups list "+cluster.Commands.Flags)...)
			require.Equal(t, exitOK, r.code, r.stderr)
		})
	}
}

func TestKeySearchTakesALaneAndShowsEachKeysOwnPosition(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1")
	members, _ := splitUnevenly(t, d, "--no-merge")
	path := func(key int, partition int32) string {
		return fmt.Sprintf("/v1/groups/g/key?topic=orders&key=%d&partition=%d", key, partition)
	}
	var fast, slow int
	var fastKey, slowKey httpapi.Key
	for key := 50; key < 100; key++ { // a key's number is the offset of its record
		if k := getJSON[httpapi.Key](d, path(key, 0)); k.Frontier > 100 {
			fast, fastKey = key, k
		} else if k.Frontier < 50 {
			slow, slowKey = key, k
		}
	}
	require.NotZero(t, fast*slow, "one lane is ahead, and one has not begun")

	byLane := getJSON[httpapi.Key](d, path(fast, fastKey.Range.Lane))
	require.Equal(t, []any{int32(0), fastKey.Range.Lane}, []any{byLane.Partition, byLane.Range.Lane})
	status, body := d.get(path(fast, slowKey.Range.Lane))
	require.Equal(t, http.StatusNotFound, status)
	require.Contains(t, body, fmt.Sprintf("no such key in lane %d", slowKey.Range.Lane))

	for _, member := range members {
		member.Close()
	}
	d.awaitEmpty("g")
	d.says(exitOK, fmt.Sprintf("keys park g --key %d", slow), "Parked")
	stopped := getJSON[httpapi.Key](d, path(fast, 0))
	require.GreaterOrEqual(t, stopped.Frontier, fastKey.Frontier, "the parked key holds back only the partition's offset")
	require.Equal(t, []any{210 - stopped.Frontier, false}, []any{*stopped.Lag, stopped.Parked})
	parked := getJSON[httpapi.Key](d, path(slow, 0))
	require.True(t, parked.Parked)
	require.LessOrEqual(t, parked.Frontier, int64(slow))
}

func TestAViewCountsOnlyTheMembersThatSubscribeToIt(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1,other:1", "--lag-interval", "100ms")
	d.says(exitOK, "views create orders.x2 --of orders --factor 2", "")
	for _, topic := range []string{"orders.x2", "other"} {
		kafkaClient(t, d.Bootstrap, kgo.ConsumerGroup("classic"), kgo.ConsumeTopics(topic))
		kafkaClient(t, d.Bootstrap, kgo.ConsumerGroup("consumer"), kgo.ConsumeTopics(topic), kgo.ServerSideBalancer())
	}
	lab.Await(t, func(a *lab.Attempt) {
		usage := getJSON[httpapi.ViewUsage](d, "/v1/views/orders.x2")
		require.Empty(a, usage.ReadersError)
		require.Len(a, usage.Readers, 2)
		for _, r := range usage.Readers {
			require.Equal(a, []int{2, 1}, []int{r.Members, r.Subscribers}, r.Group)
		}
	})
}

func TestTheReadersOfAViewAreUnknownWithoutAMeasurement(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1", "--lag-interval", "0")
	d.says(exitOK, "views create orders.x2 --of orders --factor 2", "")
	require.Contains(t, getJSON[httpapi.ViewUsage](d, "/v1/views/orders.x2").ReadersError, "has not measured")
}
