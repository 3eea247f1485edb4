package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/httpapi"
)

// The commands for views against a running daemon.
func TestViewsCommands(t *testing.T) {
	t.Parallel()
	d := start(t, append([]string{"dev", "--data-dir", t.TempDir(), "--topics", "orders:3,other:1"}, freePorts(t, 1).args()...)...)
	views := d.views
	require.Equal(t, result{stdout: "orders.x8 shows orders with 24 partitions.\n"}, views("create", "orders.x8", "--of", "orders", "--factor", "8"))
	r := views("create", "orders.x2", "--of", "orders", "--factor", "2", "--fail-on-data-loss", "--output", "json")
	require.JSONEq(t, `{"view":"orders.x2","topic":"orders","factor":2,"partitions":6}`, r.stdout, r.stderr)

	produce(t, d.bootstrap, "orders", 0, 10)
	consumeGroup(t, d.bootstrap, "g", "orders.x8", 10)

	r = views("list")
	require.Regexp(t, `(?m)^orders.x8 +orders +8 +24 +yes$`, r.stdout, r.stderr)
	r = views("describe", "orders.x8")
	require.Regexp(t, `^view orders.x8 \(\S{22}\): the topic orders with 24 partitions instead of 3, serves\n$`, r.stdout, r.stderr)
	var described []httpapi.View
	require.NoError(t, json.Unmarshal([]byte(views("describe", "orders.x2", "--output", "json").stdout), &described))
	require.Equal(t, int32(6), described[0].Partitions)
	require.True(t, described[0].FailOnDataLoss)
	for _, step := range []struct {
		flags []string
		fails bool
	}{{nil, true}, {[]string{"--fail-on-data-loss=false"}, false}, {[]string{"--fail-on-data-loss"}, true}} {
		require.Equal(t, exitOK, views(append([]string{"update", "orders.x2"}, step.flags...)...).code)
		r = views("describe", "orders.x2")
		require.Contains(t, r.stdout, described[0].ID)
		require.Equal(t, step.fails, strings.Contains(r.stdout, "fails on data loss"), step.flags)
	}

	r = views("delete", "orders", "ghost", "orders.x8")
	require.Equal(t, exitFailed, r.code)
	require.Regexp(t, `(?m)^orders +false +it is a topic and no view$`, r.stdout)
	require.Regexp(t, `(?m)^ghost +false +there is none of this name$`, r.stdout)
	require.Regexp(t, `(?m)^orders.x8 +true`, r.stdout)
	require.Contains(t, r.stderr, ownOffsetsRisk)
	require.NotContains(t, views("list").stdout, "orders.x8")
	topics, err := adminClient(t, d.bootstrap).ListTopics(testContext(t))
	require.NoError(t, err)
	require.Equal(t, []string{"orders", "other"}, topics.Names())

	for _, tc := range []struct {
		code int
		args []string
		says string
	}{
		{exitUsage, []string{"create", "v", "--factor", "2"}, "--of is needed"},
		{exitUsage, []string{"create", "v", "--of", "orders"}, "--factor is needed"},
		{exitUsage, []string{"create", "--of", "orders", "--factor", "2"}, "name one VIEW"},
		{exitFailed, []string{"create", "v", "--of", "orders", "--factor", "1"}, "the factor 1 is below 2"},
		{exitFailed, []string{"describe", "v"}, "there is no view v"},
	} {
		r := views(tc.args...)
		require.Equal(t, tc.code, r.code, tc.args)
		require.Contains(t, r.stderr, tc.says)
	}
	d.kill()
	r = runCommand(t, nil, "inspect", "--data-dir", flagOf(d.cmd.Args, "--data-dir"))
	require.Regexp(t, `(?m)^orders.x2 .* 3 +2 +3x2 +true$`, r.stdout, r.stderr)
}

// TestViewsUpdate: a view whose topic has grown is renumbered without a loss; of a topic that was created anew groups
// begin anew.
func TestViewsUpdate(t *testing.T) {
	t.Parallel()
	dir, p := t.TempDir(), freePorts(t, 1)
	args := append([]string{"dev", "--data-dir", dir, "--topics", "orders:2"}, p.args()...)
	d := start(t, args...)
	views := func(args ...string) result {
		return runCommand(t, nil, append(append([]string{"views"}, args...), "--bootstrap", d.bootstrap)...)
	}
	require.Equal(t, exitOK, views("create", "orders.x3", "--of", "orders", "--factor", "3").code)
	admin := adminClient(t, d.bootstrap)
	require.Equal(t, result{stdout: "orders.x3 has 6 partitions.\n"}, views("update", "orders.x3"), "there is nothing to do")

	seen := map[string]int{}
	consume := func(until int) {
		client := kafkaClient(t, d.bootstrap, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders.x3"), kgo.DisableAutoCommit(),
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
	produce(t, d.bootstrap, "orders", 0, 200)
	consume(120)

	_, err = admin.UpdatePartitions(testContext(t), 5, "orders")
	require.NoError(t, err)
	produce(t, d.bootstrap, "orders", 200, 400)
	member := kafkaClient(t, d.bootstrap, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders.x3"), kgo.DisableAutoCommit())
	require.Eventually(t, func() bool {
		_, body := d.get("/v1/groups/g")
		return strings.Contains(body, `"state":"Stable"`)
	}, patience, 10*time.Millisecond)
	r := views("update", "orders.x3", "--renumber")
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "the view is being read: stop the members of group g first")
	member.Close()
	d.awaitEmpty("g")
	require.Equal(t, result{stdout: "orders.x3 has 15 partitions.\n"}, views("update", "orders.x3", "--renumber"))
	consume(400)

	// What was decided is the same when the log is read again.
	offsets := func() kadm.OffsetResponses {
		all, err := adminClient(t, d.bootstrap).FetchOffsets(testContext(t), "g")
		require.NoError(t, err)
		return all
	}
	before := offsets()
	require.Len(t, before["orders.x3"], 15)
	d.kill()
	d = start(t, args...)
	require.Equal(t, before, offsets())

	admin = adminClient(t, d.bootstrap)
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
	c := newTrio(t, 3)
	c.start(1, 2, 3)
	c.leader(1, 2, 3)
	_, err := adminClient(t, c.daemons[0].bootstrap).CreateTopic(testContext(t), 2, 1, nil, "orders")
	require.NoError(t, err)
	views := func(id int, args ...string) {
		t.Helper()
		r := runCommand(t, nil, append(append([]string{"views"}, args...), "--bootstrap", c.daemons[id-1].bootstrap)...)
		require.Equal(t, exitOK, r.code, r.stdout+r.stderr)
	}
	everywhere := func(name string, partitions int) {
		t.Helper()
		for _, d := range c.daemons {
			client := kafkaClient(t, d.bootstrap, kgo.AllowAutoTopicCreation())
			req := kmsg.NewPtrMetadataRequest()
			req.AllowAutoTopicCreation = partitions > 0
			topic := kmsg.NewMetadataRequestTopic()
			topic.Topic = &name
			req.Topics = append(req.Topics, topic)
			resp, err := req.RequestWith(testContext(t), client)
			require.NoError(t, err)
			require.Len(t, resp.Topics[0].Partitions, partitions, d.bootstrap)
		}
	}
	for id := range 3 {
		name := fmt.Sprintf("orders.x%d", id+2)
		views(id+1, "create", name, "--of", "orders", "--factor", fmt.Sprint(id+2))
		everywhere(name, 2*(id+2))
	}
	_, err = adminClient(t, c.daemons[0].bootstrap).UpdatePartitions(testContext(t), 3, "orders")
	require.NoError(t, err)
	for id := range 3 {
		name := fmt.Sprintf("orders.x%d", id+2)
		views(id+1, "update", name)
		everywhere(name, 3*(id+2))
		views((id+1)%3+1, "delete", name)
		everywhere(name, 0)
	}
}
