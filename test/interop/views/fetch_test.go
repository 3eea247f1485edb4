package views

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	sessions    = "coordinatord_fetch_sessions"
	throttled   = "coordinatord_fetch_throttled_total"
	servedBytes = "coordinatord_view_served_bytes_total"
)

// setQuota gives a client id a consumer_byte_rate, and waits until the broker has it.
func (r *rig) setQuota(clientID string, rate float64) {
	r.T.Helper()
	admin := kadm.NewClient(r.Direct)
	altered, err := admin.AlterClientQuotas(r.T.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: &clientID}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: rate}},
	}})
	require.NoError(r.T, err)
	require.NoError(r.T, altered[0].Err)
	r.Await("the broker has the quota", func(c *assert.CollectT) {
		quotas, err := admin.DescribeClientQuotas(r.T.Context(), true, []kadm.DescribeClientQuotaComponent{{Type: "client-id", MatchName: &clientID, MatchType: kmsg.QuotasMatchTypeExact}})
		require.NoError(c, err)
		require.Len(c, quotas, 1)
	})
}

// A quota allows eleven seconds' worth at once, so the rest of the records take a known least time.
func TestQuotaHoldsOnAView(t *testing.T) {
	t.Parallel()
	const rate, records, size = 200_000, 3200, 1000
	r := startRig(t, setup{factor: 2})
	written := r.write(records, size)
	for _, name := range []string{"kcat", "java"} {
		r.setQuota(r.Topic+name, rate)
	}
	assert.Len(t, r.kcat("-o", "beginning", "-e").all(), records)
	require.Zero(t, r.Metric(throttled), "a client without a quota")

	begin := time.Now()
	kcat, java := r.kcat("-o", "beginning", "-X", "client.id="+r.Topic+"kcat"), r.java([]int64{0, 0}, "client.id="+r.Topic+"java")
	r.Await("both have read everything", func(c *assert.CollectT) {
		for _, rd := range []*reader{kcat, java} {
			n := len(rd.keys())
			assert.LessOrEqual(t, float64(n*size), rate*(11+time.Since(begin).Seconds()), rd.name)
			assert.Equal(c, records, n, rd.name)
		}
	})
	r.awaitRecords(written, kcat, java)
	assert.GreaterOrEqual(t, r.Metric(throttled), int64(2))
}

// Sarama asks for no session.
func TestClientsKeepTheirSessions(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{factor: 10, partitions: 3})
	java, sarama := r.java(make([]int64, r.size)), r.join("sarama", "")
	readers := []*reader{java, sarama, r.franz("read_committed", false), r.join("kafka-python", "")}
	var records []*kgo.Record
	for range 10 {
		records = append(records, r.write(20, 10)...)
		r.awaitRecords(records, readers...)
	}
	r.Await("Java, franz-go and kafka-python have a session", func(c *assert.CollectT) { require.EqualValues(c, 3, r.Metric(sessions)) })
	for _, rd := range readers {
		assert.ElementsMatch(t, keysOf(records), rd.keys(), rd.name)
		assert.NotRegexp(t, "FETCH_SESSION|fetch response|consume:", rd.process.Stderr.String(), rd.name)
	}
}

// The Python and Node.js libraries are installed without their optional codecs.
func TestEachClientReadsEachCodec(t *testing.T) {
	t.Parallel()
	const size = 1000
	r := startRig(t, setup{factor: 2})
	var records []*kgo.Record
	for _, codec := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		r.Direct = testbed.NewClient(t, r.Kafka.Bootstrap(), kgo.DefaultProduceTopic(r.Topic), kgo.ProducerBatchCompression(codec), kgo.DisableIdempotentWrite())
		records = append(records, r.write(200, size)...)
	}
	for client, hasCodecs := range map[string]bool{"kafkajs": false, "kafka-python": false, "aiokafka": false, "kafka-go": true, "sarama": true, "confluent-kafka": true} {
		before, rd := r.Metric(servedBytes), r.join(client, "")
		r.awaitRecords(records, rd)
		rd.process.Kill()
		served := r.Metric(servedBytes) - before
		assert.Equal(t, hasCodecs, served < int64(len(records)*size/2), fmt.Sprint(client, " got ", served, " bytes"))
	}
}
