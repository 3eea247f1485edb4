package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestAGroupMovesToAViewAndBack: every record is read, and to the view and to a finer one none comes again.
func TestAGroupMovesToAViewAndBack(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:2,other:1")
	views := func(args ...string) result {
		return runCommand(t, nil, append(append([]string{"views"}, args...), "--bootstrap", d.Bootstrap)...)
	}
	for _, factor := range []string{"2", "6"} {
		require.Equal(t, exitOK, views("create", "orders.x"+factor, "--of", "orders", "--factor", factor).code)
	}
	produce(t, d.Bootstrap, "orders", 0, 100)
	seen := map[string]int{}
	consume := func(topic string, n int) {
		for _, v := range consumeGroup(t, d.Bootstrap, "g", topic, n) {
			seen[v]++
		}
	}
	move := func(args ...string) relocationReport {
		r := views(append([]string{"move", "--group", "g", "--output", "json"}, args...)...)
		require.Equal(t, exitOK, r.code, r.stderr)
		var report relocationReport
		require.NoError(t, json.Unmarshal([]byte(r.stdout), &report))
		return report
	}
	consume("orders", 30)
	require.False(t, move("--to", "orders.x2", "--dry-run").Executed)
	require.Len(t, move("--to", "orders.x2").Inputs[0].Partitions, 4)
	consume("orders.x2", 30)
	move("--to", "orders.x6")
	consume("orders.x6", 40)
	require.Len(t, seen, 100, "all are read, and none twice")

	produce(t, d.Bootstrap, "orders", 100, 140)
	consume("orders.x6", 20)
	back := move("--to", "orders", "--force")
	require.Equal(t, "orders.x6", back.Inputs[0].From)
	left := 0
	for _, p := range back.Inputs[0].Partitions {
		offsets, err := adminClient(t, d.Bootstrap).ListEndOffsets(testContext(t), "orders")
		require.NoError(t, err)
		left += int(offsets["orders"][p.Partition].Offset - *p.New)
	}
	consume("orders", left)
	for i := range 140 {
		require.NotZero(t, seen[strconv.Itoa(i)], "record %d is lost", i)
	}
	offsets, err := adminClient(t, d.Bootstrap).FetchOffsets(testContext(t), "g")
	require.NoError(t, err)
	require.Equal(t, []string{"orders"}, slices.Collect(maps.Keys(offsets)), "nothing is left of what it read before")

	for _, tc := range []struct {
		args []string
		says string
	}{
		{[]string{"--group", "g"}, "--to is needed"},
		{[]string{"--to", "orders"}, "--group is needed"},
		{[]string{"--group", "g", "--to", "orders.x9"}, "there is no view or topic orders.x9"},
		{[]string{"--group", "g", "--to", "other"}, "has no committed offsets for the topic other"},
		{[]string{"--group", "nobody", "--to", "orders.x2"}, "has no committed offsets for the topic orders"},
		{[]string{"--group", "g", "--to", "orders"}, "except in orders itself"},
		{[]string{"--group", "g", "--to", "orders.x2", "--from", "orders.x6"}, "has no committed offsets for orders.x6"},
		{[]string{"--group", "g", "--to", "orders.x2", "--from", "other"}, "other does not belong to the topic orders"},
		{[]string{"--group", "g", "--to", "orders.x2", "--to", "orders.x6"}, "--to names orders.x2 and orders.x6, which belong to the same topic"},
	} {
		r := views(append([]string{"move"}, tc.args...)...)
		require.NotEqual(t, exitOK, r.code, tc.args)
		require.Contains(t, r.stderr, tc.says)
	}
	produce(t, d.Bootstrap, "orders", 140, 141)
	member := kafkaClient(t, d.Bootstrap, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"))
	member.PollRecords(testContext(t), 1)
	r := views("move", "--group", "g", "--to", "orders.x2")
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "has 1 member (Stable): stop its members first")
}

func committedText(offsets kadm.OffsetResponses) string {
	var all []string
	for _, o := range offsets.Sorted() {
		all = append(all, fmt.Sprintf("%s %d %d", o.Topic, o.Partition, o.At))
	}
	return strings.Join(all, ", ")
}
