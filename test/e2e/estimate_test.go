package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/coordinatord/coordinatord/internal/ops/estimate"
)

// produceSkewed writes 1,000 records to orders: 250 of a key with control characters, 100 with a null key, and 650 different keys.
func produceSkewed(t *testing.T, client *kgo.Client) {
	t.Helper()
	records := make([]*kgo.Record, 1000)
	for i := range records {
		records[i] = &kgo.Record{Topic: "orders"}
		if i < 250 {
			records[i].Key = []byte("\x1b[2Jgröße\t\xff")
		} else if i >= 350 {
			records[i].Key = fmt.Append(nil, "customer-", i)
		}
	}
	require.NoError(t, client.ProduceSync(testContext(t), records...).FirstErr())
}

func TestEstimateNeedsOnlyReadAndNoDaemon(t *testing.T) {
	t.Parallel()
	allow := func(topic string, op kmsg.ACLOperation) kfake.ACL {
		return kfake.ACL{Resource: kmsg.ACLResourceTypeTopic, Name: topic, Pattern: kmsg.ACLResourcePatternTypeLiteral, Operation: op, Allow: true}
	}
	read := kmsg.ACLOperationRead
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders", "empty", "secret"), kfake.EnableSASL(), kfake.EnableACLs(),
		kfake.Superuser("PLAIN", "admin", "p"), kfake.User("PLAIN", "reader", "p", allow("orders", read), allow("empty", read), allow("ghost", read)),
		kfake.User("PLAIN", "viewer", "p", allow("orders", kmsg.ACLOperationDescribe)))
	require.NoError(t, err)
	defer kafka.Close()
	addr := kafka.ListenAddrs()[0]
	produceSkewed(t, kafkaClient(t, addr, kgo.SASL(plain.Auth{User: "admin", Pass: "p"}.AsMechanism())))
	as := func(user string, args ...string) result {
		return runCommand(t, []string{"COORDINATORD_KAFKA_SASL_PASSWORD=p"}, append([]string{
			"estimate", "--kafka-brokers", addr,
			"--kafka-security-protocol", "SASL_PLAINTEXT", "--kafka-sasl-mechanism", "PLAIN", "--kafka-sasl-username", user,
		}, args...)...)
	}

	r := as("reader", "--topic", "orders")
	require.Equal(t, exitOK, r.code, r.stderr)
	require.Regexp(t, `(?s)\n64 +1\.0 +2\.7 +4\.0 +█.*lanes are 2\.7 times as fast as today.*\n  coordinatord lanes enable GROUP\n$`, r.stdout)
	require.NotRegexp(t, `VIEW|WORKERS|views create`, r.stdout)
	require.Regexp(t, `lanes enable GROUP --keyless spread\n$`, as("reader", "--topic", "orders", "--keyless", "spread").stdout)
	require.Regexp(t, `1\.0 times as fast as today\.\nSo Kafka alone does as well.*\n$`, as("reader", "--topic", "orders", "--consumers", "1").stdout)
	require.Regexp(t, `lanes enable GROUP --order-by none\n$`, as("reader", "--topic", "orders", "--order-by", "none").stdout)

	r = as("reader", "--topic", "orders", "--verbose")
	require.Contains(t, r.stdout, "They have 651 different keys, and 100 (10.00 %) have a null key.")
	// The records without a key stay in order, in a slot that happens to lie in the heaviest key's lane.
	require.Regexp(t, `(?m)^64 +1\.0 +2\.7 +3\.\d +4\.0 +4\.0 +█{7}▒+·*$`, r.stdout)
	require.Regexp(t, `(?m)^64 +1\.0 +3\.\d +3\.\d +4\.0 +4\.0 `, as("reader", "--topic", "orders", "--keyless", "spread", "--verbose").stdout)
	require.Contains(t, r.stdout, `25.00 %  250      0          "\x1b[2Jgröße\t\xff"`)
	require.NotContains(t, r.stdout, "\x1b")
	require.Contains(t, r.stdout, "The heaviest key limits the speed-up to 4.0")
	require.Regexp(t, `coordinatord views create orders\.x\d+ --of orders --factor \d+\n`, r.stdout)

	var report estimate.Report
	r = as("reader", "--topic", "orders", "--sample-records", "200", "--consumers", "3,2", "--output", "json")
	require.NoError(t, json.Unmarshal([]byte(r.stdout), &report), r.stderr)
	require.Equal(t, []int{200, 2, 3}, []int{report.Keys, report.SpeedUps[0].Consumers, report.SpeedUps[1].Consumers})

	for _, c := range []struct {
		user, args string
		code       int
		says       string
	}{
		{"reader", "--topic empty", exitFailed, "the topic is empty"},
		{"reader", "--topic ghost", exitFailed, "there is no topic ghost"},
		{"reader", "--topic secret", exitFailed, "needs READ on the topic"},
		{"viewer", "--topic orders", exitFailed, "needs READ on the topic"},
		{"reader", "", exitUsage, "--topic is needed"},
		{"reader", "--topic a/b", exitUsage, "not a valid topic name"},
		{"reader", "--topic orders --consumers 0", exitUsage, "--consumers must be from 1 to 1024"},
		{"reader", "--topic orders --sample-records 0", exitUsage, "--sample-records must be"},
		{"reader", "--topic orders --sample-bytes -1", exitUsage, "--sample-bytes must be"},
	} {
		r := as(c.user, strings.Fields(c.args)...)
		require.Equal(t, c.code, r.code, c.args)
		require.Contains(t, r.stderr, c.says)
	}
	require.Contains(t, runCommand(t, nil, "estimate", "--topic", "orders").stderr, "--kafka-brokers is needed")
	require.Contains(t, runCommand(t, nil, "estimate", "--topic", "orders", "--kafka-brokers", addr).stderr, "--kafka-brokers "+addr+" requires a SASL login")
}

func TestEstimateAgreesWithARealView(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:2")
	produceSkewed(t, kafkaClient(t, d.Bootstrap))
	var report estimate.Report
	r := runCommand(t, nil, "estimate", "--topic", "orders", "--kafka-brokers", upstreamOf(d), "--consumers", "8", "--output", "json")
	require.NoError(t, json.Unmarshal([]byte(r.stdout), &report), r.stderr)
	require.Equal(t, exitOK, d.views("create", "v", "--of", "orders", "--factor", fmt.Sprint(report.Factor)).code)

	records := make([]int, 8) // by consumer; the range assignor gives each a run of partitions
	client := kafkaClient(t, d.Bootstrap, kgo.ConsumeTopics("v"))
	for read := 0; read < 1000; {
		fetches := client.PollFetches(testContext(t))
		require.NoError(t, fetches.Err())
		for record := range fetches.RecordsAll() {
			records[record.Partition*8/(2*report.Factor)]++
			read++
		}
	}
	require.InDelta(t, 1000/float64(slices.Max(records)), report.SpeedUps[0].View, 0.006)
}
