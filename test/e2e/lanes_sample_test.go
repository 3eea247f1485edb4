package e2e

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// writeEvents writes n records to orders. Every tenth has no key, and every second the header invoice.
func writeEvents(t *testing.T, d *node, n, valueBytes int, options ...kgo.Opt) {
	t.Helper()
	records, value := make([]*kgo.Record, n), make([]byte, valueBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	for i := range records {
		records[i] = &kgo.Record{Topic: "orders", Partition: int32(i % 3), Value: value}
		if i%10 != 0 {
			records[i].Key = fmt.Append(nil, "secret-", i)
		}
		if i%2 == 0 {
			records[i].Headers = []kgo.RecordHeader{{Key: "invoice", Value: fmt.Append(nil, i)}}
		}
	}
	client := kafkaClient(t, upstreamOf(d), append(options, kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	require.NoError(t, client.ProduceSync(testContext(t), records...).FirstErr())
}

func TestCommandsSampleTheNewestRecords(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:3")
	d.says(exitOK, "lanes enable new --order-by header:invoice", `could not check:\n  - whether records have the header "invoice"`)
	writeEvents(t, d, 900, 10, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	consumeGroup(t, d.Bootstrap, "g", "orders", 1)

	const refusal = `^note: withheld: the keys of topic orders fit no standard partitioner.*--order-by key`
	const keyless = `^sample: 90 of the 900 newest records of orders have no key\. They stay in order.*--keyless spread`
	d.says(exitOK, "lanes check g", refusal+`.*\n(.*\n)*`+keyless)
	d.says(exitOK, "lanes check g --output json", `"topic": "orders",\s+"records": 900,\s+"lacking": 90`)
	d.says(exitFailed, "lanes enable g --order-by header:Invoice", `none of the 900 newest records of orders has the header "Invoice"`)
	require.NotContains(t, d.says(exitOK, "lanes check g", "^Lanes are off for g").stdout, "options:")
	d.says(exitOK, "lanes enable g --force", `but limited.*\n(.*\n)*`+refusal)
	r := d.says(exitOK, "lanes enable g --order-by header:invoice --keyless spread", `^sample: 450 of the 900 newest .* no header "invoice"\. They are spread`)
	require.NotContains(t, r.stdout, "partitioner")
	require.NotContains(t, d.says(exitOK, "lanes enable g --order-by none", "get work").stdout, "sample:")

	estimate := func(code int, pattern string, flags ...string) {
		t.Helper()
		r := runCommand(t, nil, append([]string{"estimate", "--topic", "orders", "--kafka-brokers", upstreamOf(d)}, flags...)...)
		require.Regexp(t, pattern, r.stdout+r.stderr)
		require.Equal(t, code, r.code)
	}
	estimate(exitOK, `fit no standard partitioner.*\n.*--order-by\.\n90 records \(10\.00 %\) have no key\..*--keyless spread\.\nTheir order limits the speed-up to 30\.0`)
	estimate(exitOK, `(?s)Heaviest values of the header "invoice".*450 records \(50\.00 %\) have no header.*enable GROUP --order-by '?header:invoice'?\n$`, "--order-by", "header:invoice")
	estimate(exitFailed, `none of the 900 newest records of orders has the header "x"`, "--order-by", "header:x")
	estimate(exitUsage, `--order-by: "value" is no order`, "--order-by", "value")
	estimate(exitUsage, `--keyless: must be ordered or spread`, "--keyless", "x")
}

func TestASampleIsBoundedAndSurvivesAGrowth(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:3")
	writeEvents(t, d, 3000, 10)
	consumeGroup(t, d.Bootstrap, "g", "orders", 1)
	grown, err := kadm.NewClient(kafkaClient(t, d.Bootstrap)).UpdatePartitions(testContext(t), 5, "orders")
	require.NoError(t, err)
	require.NoError(t, grown.Error())
	require.NotContains(t, d.says(exitOK, "lanes check g", `^sample: \d+ of the \d{4} newest`).stdout, "partitioner")
	writeEvents(t, d, 1000, 10)
	require.NotContains(t, d.says(exitOK, "lanes check g", `^sample: \d+ of the \d{4} newest`).stdout, "partitioner")
	writeEvents(t, d, 60, 400_000)
	d.says(exitOK, "lanes check g", `^sample: \d+ of the [12]?\d newest`)
}

// The producer has begun to set the header while the group was behind.
func TestAnOrderByAHeaderWaitsForTheRecordsWithoutIt(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1")
	records := make([]*kgo.Record, 3000)
	for i := range records {
		records[i] = &kgo.Record{Topic: "orders", Key: []byte("tenant")}
		if i >= 1500 {
			records[i].Headers = []kgo.RecordHeader{{Key: "invoice", Value: fmt.Append(nil, i%40)}}
		}
	}
	require.NoError(t, kafkaClient(t, upstreamOf(d)).ProduceSync(testContext(t), records...).FirstErr())
	commit := func(group string, offset int64) {
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, offset, -1)
		require.NoError(t, kadm.NewClient(kafkaClient(t, d.Bootstrap)).CommitAllOffsets(testContext(t), group, offsets))
	}
	const refusal = `has yet to process records without the header "invoice" in partition 0 of orders`
	commit("g", 10)
	d.says(exitFailed, "lanes enable g --order-by header:invoice", refusal)
	commit("g", 1490)
	d.says(exitFailed, "lanes enable g --order-by header:invoice", refusal+`, at least up to offset 1499`)
	commit("g", 1500)
	d.says(exitOK, "lanes enable g --order-by header:invoice", `--order-by=header:invoice`)
	for group, consent := range map[string]string{"forced": "--force", "spread": "--keyless spread"} {
		commit(group, 10)
		d.says(exitOK, "lanes enable "+group+" --order-by header:invoice "+consent, `--order-by=header:invoice`)
	}
}
