package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
)

// The commands for views against a running daemon.
func TestViewsCommands(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:3,other:1")
	views := d.views
	require.Equal(t, result{stdout: "orders.x8 shows orders with 24 partitions.\n"}, views("create", "orders.x8", "--of", "orders", "--factor", "8"))
	r := views("create", "orders.x2", "--of", "orders", "--factor", "2", "--output", "json")
	require.JSONEq(t, `{"view":"orders.x2","topic":"orders","factor":2,"partitions":6,"listed":false}`, r.stdout, r.stderr)

	produce(t, d.Bootstrap, "orders", 0, 10)
	consumeGroup(t, d.Bootstrap, "g", "orders.x8", 10)

	r = views("list")
	require.Regexp(t, `(?m)^orders.x8 +orders +8 +24 +yes$`, r.stdout, r.stderr)
	r = views("describe", "orders.x8")
	require.Regexp(t, `^view orders.x8 \(\S{22}\): the topic orders with 24 partitions instead of 3, serves\n$`, r.stdout, r.stderr)
	var described []httpapi.View
	require.NoError(t, json.Unmarshal([]byte(views("describe", "orders.x2", "--output", "json").stdout), &described))
	require.Equal(t, int32(6), described[0].Partitions)

	r = views("delete", "orders", "ghost", "orders.x8")
	require.Equal(t, exitFailed, r.code)
	require.Regexp(t, `(?m)^orders +false +it is a topic, not a view$`, r.stdout)
	require.Regexp(t, `(?m)^ghost +false +there is no such view$`, r.stdout)
	require.Regexp(t, `(?m)^orders.x8 +true`, r.stdout)
	require.Contains(t, r.stderr, ownOffsetsRisk)
	require.NotContains(t, views("list").stdout, "orders.x8")
	topics, err := adminClient(t, d.Bootstrap).ListTopics(testContext(t))
	require.NoError(t, err)
	require.Equal(t, []string{"orders", "other"}, topics.Names())

	for _, tc := range []struct {
		code int
		args []string
		says string
	}{
		{exitUsage, []string{"create", "v", "--factor", "2"}, "--of is needed"},
		{exitUsage, []string{"create", "v", "--of", "orders"}, "--factor is needed"},
		{exitUsage, []string{"create", "--of", "orders", "--factor", "2"}, "expected exactly one VIEW"},
		{exitFailed, []string{"create", "v", "--of", "orders", "--factor", "1"}, "the factor 1 is below 2"},
		{exitFailed, []string{"describe", "v"}, "there is no view v"},
	} {
		r := views(tc.args...)
		require.Equal(t, tc.code, r.code, tc.args)
		require.Contains(t, r.stderr, tc.says)
	}
	d.Kill()
	r = runCommand(t, nil, "inspect", "--data-dir", d.Dir)
	require.Regexp(t, `(?m)^orders.x2 .* 3 +2 +3x2 +false$`, r.stdout, r.stderr)
}

// TestViewsUpdate: a view whose topic has grown is renumbered without a loss; of a topic that was created anew groups
// begin anew.
func TestViewsUpdate(t *testing.T) {
	t.Parallel()
	dir, p := t.TempDir(), freePorts(t, 1)
	args := append([]string{"dev", "--data-dir", dir, "--topics", "orders:2"}, p.args()...)
	d := start(t, args...)
	views := func(args ...string) result {
		return runCommand(t, nil, append(append([]string{"views"}, args...), "--bootstrap", d.Bootstrap)...)
	}
	require.Equal(t, exitOK, views("create", "orders.x3", "--of", "orders", "--factor", "3").code)
	admin := adminClient(t, d.Bootstrap)
	require.Equal(t, result{stdout: "orders.x3 has 6 partitions.\n"}, views("update", "orders.x3"), "there is nothing to do")

	seen := map[string]int{}
	consume := func(until int) {
		client := kafkaClient(t, d.Bootstrap, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders.x3"), kgo.DisableAutoCommit(),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd())) // a partition without an offset would lose records
		defer client.Close()
		for len(seen) < until {
			fetches := client.PollRecords(testContext(t), 10)
			require.NoError(t, fetches.Err())
			fetches.EachRecord(func(r *kgo.Record) { seen[string(r.Value)]++ })
			require.NoError(t, client.CommitRecords(testContext(t), fetches.Records()...))
		}
	}
	zeros := kadm.Offsets{}
	for partition := range int32(6) {
		zeros.AddOffset("orders.x3", partition, 0, -1)
	}
	_, err := admin.CommitOffsets(testContext(t), "g", zeros)
	require.NoError(t, err)
	produce(t, d.Bootstrap, "orders", 0, 200)
	consume(120)
	d.awaitEmpty("g")

	_, err = admin.UpdatePartitions(testContext(t), 5, "orders")
	require.NoError(t, err)
	produce(t, d.Bootstrap, "orders", 200, 400)
	member := kafkaClient(t, d.Bootstrap, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders.x3"), kgo.DisableAutoCommit())
	lab.Until(t, func() bool {
		_, body := d.get("/v1/groups/g")
		return strings.Contains(body, `"state":"Stable"`)
	})
	r := views("update", "orders.x3", "--renumber", "--force")
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "the view is being read: stop the members of group g first")
	member.Close()
	d.awaitEmpty("g")
	require.Equal(t, "orders.x3 has 15 partitions.\n", views("update", "orders.x3", "--renumber", "--force").stdout)
	consume(400)

	// What was decided is the same when the log is read again.
	offsets := func() kadm.OffsetResponses {
		all, err := adminClient(t, d.Bootstrap).FetchOffsets(testContext(t), "g")
		require.NoError(t, err)
		return all
	}
	before := offsets()
	require.Len(t, before["orders.x3"], 15)
	d.Kill()
	d = start(t, args...)
	require.Equal(t, before, offsets())

	admin = adminClient(t, d.Bootstrap)
	_, err = admin.DeleteTopics(testContext(t), "orders")
	require.NoError(t, err)
	_, err = admin.CreateTopic(testContext(t), 2, 1, nil, "orders")
	require.NoError(t, err)
	require.Equal(t, result{stdout: "orders.x3 has 6 partitions.\n"}, views("update", "orders.x3"))
	require.Empty(t, offsets())
	r = views("update", "ghost")
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "there is no view ghost")
}

// TestEveryDaemonKnowsAView: whichever of a cluster makes or updates a view, the others have it when the command returns. One that lacked it
// could make Kafka create a topic of the name for a client.
func TestEveryDaemonKnowsAView(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.start(1, 2, 3)
	c.leader(1, 2, 3)
	views := func(a *lab.Attempt, id int, args ...string) {
		r := c.node(id).views(args...)
		require.Equal(a, exitOK, r.code, r.stdout+r.stderr)
	}
	var conns []*load.Conn
	for _, d := range c.nodes {
		conns = append(conns, dial(t, d.Bootstrap))
	}
	everywhere := func(a *lab.Attempt, name string, partitions int) {
		for i, conn := range conns {
			resp, err := conn.Request(&kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: partitions > 0, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}})
			require.NoError(t, err)
			require.Len(a, resp.(*kmsg.MetadataResponse).Topics[0].Partitions, partitions, "node %d", i+1)
		}
	}
	topics := 0
	for id := 1; id <= 3; id++ {
		c.withoutElection(func(a *lab.Attempt) { // a new leader does not wait long for a node that it has not heard from
			topics++
			topic, name := fmt.Sprint("orders", topics), fmt.Sprint("view", topics)
			resizeTopic(t, c.kafka.ListenAddrs()[0], topic, 2)
			views(a, id, "create", name, "--of", topic, "--factor", "2")
			everywhere(a, name, 4)
			resizeTopic(t, c.kafka.ListenAddrs()[0], topic, 3)
			views(a, id, "update", name)
			everywhere(a, name, 6)
			views(a, id%3+1, "delete", name)
			everywhere(a, name, 0)
		})
	}
}
