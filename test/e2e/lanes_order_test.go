package e2e

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
)

const orderedRecords, invoices = 400, 20

// writeInvoices writes records of one tenant. Each has one of twenty invoices in a header, and every tenth has neither key nor header.
func writeInvoices(t *testing.T, d *node, from, to int) {
	t.Helper()
	var records []*kgo.Record
	for i := from; i < to; i++ {
		r := &kgo.Record{Topic: "orders"}
		if i%10 != 0 {
			r.Key = []byte("tenant")
			r.Headers = []kgo.RecordHeader{{Key: "invoice", Value: []byte("hidden")}, {Key: "invoice", Value: fmt.Append(nil, i%invoices)}, {Key: "trace"}}
		}
		records = append(records, r)
	}
	require.NoError(t, kafkaClient(t, upstreamOf(d)).ProduceSync(testContext(t), records...).FirstErr())
}

// orderedGroup has two members that commit each poll, and notes under which number each offset has come.
type orderedGroup struct {
	mu      sync.Mutex
	numbers map[int64][]int32
}

func startOrderedGroup(t *testing.T, d *node, name string, flags ...string) *orderedGroup {
	t.Helper()
	g := &orderedGroup{numbers: make(map[int64][]int32)}
	r := d.run(append([]string{"lanes", "enable", name, "--no-balance"}, flags...)...)
	require.Equal(t, exitOK, r.code, r.stderr)
	consumeGroup(t, d.Bootstrap, name, "orders", invoices)
	ctx, cancel := context.WithCancel(t.Context())
	var members sync.WaitGroup
	for i := range 2 {
		c := kafkaClient(t, d.Bootstrap, kgo.ClientID(fmt.Sprint(name, i)), kgo.ConsumerGroup(name), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
			kgo.BlockRebalanceOnPoll(), kgo.HeartbeatInterval(100*time.Millisecond))
		members.Go(func() {
			for ctx.Err() == nil {
				records := c.PollFetches(ctx).Records()
				g.mu.Lock()
				for _, r := range records {
					g.numbers[r.Offset] = append(g.numbers[r.Offset], r.Partition)
				}
				g.mu.Unlock()
				_ = c.CommitRecords(ctx, records...) // a commit that fails shows as a repeat
				c.AllowRebalance()
			}
		})
	}
	t.Cleanup(func() {
		cancel()
		members.Wait()
	})
	return g
}

// lanesOf returns the distinct numbers under which the selected offsets of a span have come, once all of the span have, and each only once.
func (g *orderedGroup) lanesOf(t *testing.T, from, to int64, selected func(offset int64) bool) (numbers []int32) {
	t.Helper()
	lab.Await(t, func(a *lab.Attempt) {
		g.mu.Lock()
		defer g.mu.Unlock()
		distinct := make(map[int32]bool)
		for offset := from; offset < to; offset++ {
			require.Len(a, g.numbers[offset], 1, "offset %d", offset)
			if selected(offset) {
				distinct[g.numbers[offset][0]] = true
			}
		}
		numbers = slices.Sorted(maps.Keys(distinct))
	})
	return numbers
}

func TestGroupsWithDifferentOrdersShareATopic(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1")
	writeInvoices(t, d, 0, invoices)
	groups := map[string]*orderedGroup{
		"key":    startOrderedGroup(t, d, "key"),
		"spread": startOrderedGroup(t, d, "spread", "--keyless", "spread"),
		"header": startOrderedGroup(t, d, "header", "--order-by", "header:invoice"),
		"none":   startOrderedGroup(t, d, "none", "--order-by", "none"),
	}
	for name := range groups {
		d.awaitOutput("groups describe "+name, `^orders +0 +20 +20 +2 members`)
	}
	writeInvoices(t, d, invoices, orderedRecords)

	keyless := func(offset int64) bool { return offset%10 == 0 }
	keyed := func(offset int64) bool { return !keyless(offset) }
	seventh := func(offset int64) bool { return offset%invoices == 7 }
	for name, want := range map[string][3]bool{ // whether these records have stayed in one lane
		"key": {true, true, true}, "spread": {false, true, true}, "header": {true, false, true}, "none": {false, false, false},
	} {
		var got [3]bool
		for i, selected := range []func(int64) bool{keyless, keyed, seventh} {
			got[i] = len(groups[name].lanesOf(t, invoices, orderedRecords, selected)) == 1
		}
		require.Equal(t, want, got, name)
		d.awaitOutput("groups describe "+name, `^orders +0 +400 +400 +2 members`)
	}

	number := groups["header"].lanesOf(t, invoices, orderedRecords, seventh)[0]
	d.awaitOutput("whois --group header --topic orders --key 7", `^ordered by +the header invoice$`, fmt.Sprintf(`^lane +%d `, number))
	d.says(exitFailed, "whois --group none --topic orders --key tenant", "--order-by none")
	d.says(exitUsage, "keys park none --key tenant", "--partition and --offset")
	d.says(exitUsage, "lanes enable none --order-by invoice", "key, header:NAME or none")

	// A park holds back one invoice, and its lag is counted by the header too.
	d.says(exitOK, "keys park header --key 7", `"7"`)
	d.awaitOutput("keys list header", ` operator +parked `)
	writeInvoices(t, d, orderedRecords, 2*orderedRecords)
	d.awaitOutput("keys list header", `^orders +0 +407 .* 20 +0 .*"7"$`)
	d.says(exitFailed, "lanes enable header --order-by none", "parked keys")
	d.says(exitOK, "keys retry header --key 7", `"7"`)
	groups["header"].lanesOf(t, orderedRecords, 2*orderedRecords, seventh)

	d.says(exitOK, "lanes enable key --order-by none", "--order-by=none")
	d.awaitOutput("lanes list --output json", `(?s)"group": "key",[^}]*"split_partitions": 1,[^}]*"order": "none"`)
	d.awaitOutput("groups describe key", `^orders +0 +800 +800 +2 members`)
	writeInvoices(t, d, 2*orderedRecords, 3*orderedRecords)
	require.Greater(t, len(groups["key"].lanesOf(t, 2*orderedRecords, 3*orderedRecords, keyed)), 1)
	groups["key"].lanesOf(t, invoices, 3*orderedRecords, keyed)
}
