package e2e

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
)

func TestWhoisFindsThePartitionOfTheRecords(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "t:6,other:6")
	require.Equal(t, exitOK, runCommand(t, nil, "views", "create", "v", "--of", "t", "--factor", "4", "--daemon", d.Bootstrap).code)
	client := kafkaClient(t, d.Bootstrap, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 0, -1)
	offsets.AddOffset("v", 0, 0, -1)
	require.NoError(t, kadm.NewClient(client).CommitAllOffsets(testContext(t), "g", offsets))

	clock := time.Now()
	write := func(topic, key string, partition int32, n int) int64 {
		clock = clock.Add(time.Second)
		records := make([]*kgo.Record, n)
		for i := range records {
			records[i] = &kgo.Record{Topic: topic, Key: []byte(key), Partition: partition, Timestamp: clock}
		}
		require.NoError(t, client.ProduceSync(testContext(t), records...).FirstErr())
		return records[n-1].Offset
	}
	besideJava := func(key string, by int32) int32 { return (kafka.JavaPartition([]byte(key), 6) + by) % 6 }
	text := func(topic, key string, more ...string) string {
		r := runCommand(t, nil, append([]string{"whois", "--group", "g", "--topic", topic, "--key", key, "--http", d.HTTP}, more...)...)
		require.Equal(t, exitOK, r.code, r.stderr)
		return r.stdout
	}
	whois := func(topic, key string) (k httpapi.Key) {
		lab.Await(t, func(a *lab.Attempt) { // the daemon's search has a time limit
			k = httpapi.Key{}
			require.NoError(t, json.Unmarshal([]byte(text(topic, key, "--output", "json")), &k))
			require.Empty(a, k.NotFound)
		})
		return k
	}

	require.Contains(t, text("t", "old"), "no record has the key")
	at := besideJava("old", 1)
	write("t", "filler", at, 500)
	offset := write("t", "old", at, 1)
	write("t", "filler", at, 2000)
	k := whois("t", "old")
	require.Equal(t, []any{at, "records", &offset}, []any{k.Partition, k.PartitionBy, k.FoundAt})

	reader := kafkaClient(t, d.Bootstrap, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"v": {whois("v", "old").Partition: kgo.NewOffset().At(offset)}}))
	fetched := reader.PollRecords(testContext(t), 1)
	require.NoError(t, fetched.Err())
	require.Equal(t, "old", string(fetched.Records()[0].Key), "the partition of the view")

	write("t", "both", besideJava("both", 0), 1)
	require.Equal(t, "murmur2", whois("t", "both").PartitionBy)
	write("t", "both", besideJava("both", 2), 1)
	k = whois("t", "both")
	require.Equal(t, besideJava("both", 2), k.Partition, "the newest record decides")
	require.Equal(t, []int32{besideJava("both", 0)}, k.AlsoIn)
	require.Contains(t, text("t", "both"), "also in")

	write("other", "private", 0, 1)
	require.Contains(t, text("other", "private"), "the group does not read the topic")
}
