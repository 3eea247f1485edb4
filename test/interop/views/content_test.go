package views

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The daemon merges the records of successive batches and compresses them again. Each client must still see them as the topic has them.
func TestMergedBatchesKeepTheirRecords(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{factor: 2})
	r.writeMixed()
	all, committed := r.readTopic(kgo.ReadUncommitted()), r.readTopic(kgo.ReadCommitted())
	require.Less(t, len(committed), len(all))
	const middle = 777 // of a merged batch
	from := func(records []*kgo.Record, offset int64) []*kgo.Record {
		return slices.DeleteFunc(slices.Clone(records), func(record *kgo.Record) bool { return record.Offset < offset })
	}
	// The first record with the broker's time is later than all before it.
	late := all[slices.IndexFunc(all, func(record *kgo.Record) bool { return record.Attrs.TimestampType() == 1 })]
	kcat := func(args ...string) *reader {
		return r.kcat(append(args, "-X", "check.crcs=true", "-f", `{"event":"record","partition":%p,"offset":%o,"key":"%T|%K|%k|%h|%S|%s"}\n`)...)
	}
	for name, c := range map[string]struct {
		reader   *reader
		want     []*kgo.Record
		describe func(*kgo.Record) string
	}{
		"Java":                {r.java([]int64{0, 0}, "print.content=true"), all, content},
		"Java, middle":        {r.java([]int64{middle, middle}, "print.content=true", "isolation.level=read_committed"), from(committed, middle), content},
		"kcat":                {kcat("-o", "beginning"), committed, content},
		"kcat, small, middle": {kcat("-o", strconv.Itoa(middle), "-X", "fetch.message.max.bytes=3000"), from(committed, middle), content},
		"kcat, by time":       {kcat("-o", fmt.Sprint("s@", late.Timestamp.UnixMilli())), from(committed, late.Offset), content},
		"franz-go, middle":    {r.franzContent(middle), from(all, middle), content},
		"Sarama, middle":      {r.saramaContent(middle), from(committed, middle), content},
		"kafka-go, middle":    {r.kafkaGoContent(middle), from(all, middle), withoutTime},
		"kafkajs, keys":       {r.join("kafkajs", ""), committed, keyOf},
		"kafka-python, keys":  {r.join("kafka-python", ""), all, keyOf},
	} {
		t.Run(name, func(t *testing.T) { r.requireRecords(t, c.reader, c.want, c.describe) })
	}
}

// writeMixed writes small batches of each codec from three producers, of which one has transactions: first with the producers' times,
// which lie far apart, and then with the broker's.
func (r *rig) writeMixed() {
	rng, ctx, began := rand.New(rand.NewPCG(1, 1)), r.T.Context(), time.Now()
	r.configure("retention.ms", "-1")
	for _, timestamps := range []string{"CreateTime", "LogAppendTime"} {
		r.configure("message.timestamp.type", timestamps)
		for _, codec := range []kgo.CompressionCodec{
			kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(), kgo.NoCompression(),
		} {
			producer := func(option kgo.Opt) *kgo.Client {
				return testbed.NewClient(r.T, r.Kafka.Bootstrap(), option, kgo.DefaultProduceTopic(r.Topic), kgo.ProducerBatchCompression(codec))
			}
			plain := []*kgo.Client{producer(kgo.DisableIdempotentWrite()), producer(kgo.ClientID("idempotent"))}
			for batch := range 12 {
				records := mixedRecords(rng, began)
				if batch == 9 {
					records[5].Value = []byte(strings.Repeat("large", 60_000))
				}
				require.NoError(r.T, plain[batch%2].ProduceSync(ctx, records...).FirstErr())
			}
			transactional := producer(kgo.TransactionalID(r.Topic))
			for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
				require.NoError(r.T, transactional.BeginTransaction())
				require.NoError(r.T, transactional.ProduceSync(ctx, mixedRecords(rng, began)...).FirstErr())
				require.NoError(r.T, transactional.EndTransaction(ctx, end))
			}
		}
	}
	r.write(10, 0)
}

func mixedRecords(rng *rand.Rand, before time.Time) (records []*kgo.Record) {
	for range 40 {
		record := &kgo.Record{
			Key: fmt.Append(nil, "k", rng.IntN(50)), Value: []byte(strings.Repeat(strconv.Itoa(rng.Int()), 10)),
			Timestamp: before.Add(-time.Duration(1+rng.IntN(100_000)) * time.Millisecond),
		}
		switch rng.IntN(40) {
		case 0, 1:
			record.Key = nil
		case 2:
			record.Value = nil
		case 3:
			record.Timestamp = before.AddDate(0, 0, -20-rng.IntN(10)) // 32 bits of milliseconds are 25 days
		case 4, 5, 6:
			record.Headers = []kgo.RecordHeader{{Key: "a", Value: []byte("1")}, {Key: "a", Value: fmt.Append(nil, rng.Int())}}
		}
		records = append(records, record)
	}
	return records
}

// configure changes a setting of the topic.
func (r *rig) configure(name, value string) {
	admin := kadm.NewClient(r.Direct)
	_, err := admin.AlterTopicConfigs(r.T.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, r.Topic)
	require.NoError(r.T, err)
	r.Await("the broker has "+name, func(c *assert.CollectT) {
		described, err := admin.DescribeTopicConfigs(r.T.Context(), r.Topic)
		require.NoError(c, err)
		require.True(c, slices.ContainsFunc(described[0].Configs, func(s kadm.Config) bool { return s.Key == name && s.MaybeValue() == value }))
	})
}

// readTopic reads the topic at Kafka itself, up to the last record of write.
func (r *rig) readTopic(level kgo.IsolationLevel) (records []*kgo.Record) {
	client := testbed.NewClient(r.T, r.Kafka.Bootstrap(), kgo.ConsumeTopics(r.Topic), kgo.FetchIsolationLevel(level))
	ctx, cancel := context.WithTimeout(r.T.Context(), testbed.Patience)
	defer cancel()
	for len(records) == 0 || records[len(records)-1].Offset < r.End-1 {
		fetches := client.PollFetches(ctx)
		require.NoError(r.T, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

// content is all of a record, as kcat prints it with %T|%K|%k|%h|%S|%s.
func content(r *kgo.Record) string {
	size := func(b []byte) int {
		if b == nil {
			return -1
		}
		return len(b)
	}
	var headers []string
	for _, h := range r.Headers {
		headers = append(headers, h.Key+"="+string(h.Value))
	}
	return fmt.Sprintf("%d|%d|%s|%s|%d|%s", r.Timestamp.UnixMilli(), size(r.Key), r.Key, strings.Join(headers, ","), size(r.Value), r.Value)
}

// withoutTime is for kafka-go, which ignores LogAppendTime and does not tell null from empty.
func withoutTime(r *kgo.Record) string { return fmt.Sprintf("%s|%s|%s", r.Key, r.Headers, r.Value) }

func keyOf(r *kgo.Record) string {
	if r.Key == nil {
		return "(null)"
	}
	return string(r.Key)
}

// requireRecords waits for a reader, and requires that it has had each record once, in its virtual partition and in order.
func (r *rig) requireRecords(t *testing.T, rd *reader, records []*kgo.Record, describe func(*kgo.Record) string) {
	assert.EventuallyWithT(t, func(c *assert.CollectT) {
		require.GreaterOrEqual(c, strings.Count(rd.stdout.String(), `"record"`), len(records), rd.process.Stderr.String())
	}, testbed.Patience, testbed.Interval)
	want, got := make([][]string, r.size), make([][]string, r.size)
	for _, record := range records {
		p := int(record.Offset) % r.size
		if record.Key != nil {
			p = r.partitionOf(record.Key)
		}
		want[p] = append(want[p], fmt.Sprint(record.Offset, " ", describe(record)))
	}
	keys := rd.keys()
	for i, l := range rd.lines("record") {
		got[l.Partition] = append(got[l.Partition], fmt.Sprint(l.Offset, " ", keys[i]))
	}
	for p := range want {
		for i := range min(len(want[p]), len(got[p])) {
			if want[p][i] != got[p][i] {
				t.Fatalf("record %d of partition %d is\n%.200s, and should be\n%.200s", i, p, got[p][i], want[p][i])
			}
		}
		if len(got[p]) != len(want[p]) { // require.Len would print all records
			t.Fatalf("partition %d has %d records, and should have %d", p, len(got[p]), len(want[p]))
		}
	}
}

func (rd *reader) print(partition int32, offset int64, text string) {
	fmt.Fprintf(&rd.stdout, `{"event":"record","partition":%d,"offset":%d,"key":%q}`+"\n", partition, offset, text)
}

func (r *rig) franzContent(offset int64) *reader {
	rd := r.inProcess("franz-go")
	client := testbed.NewClient(r.T, r.Daemons.Bootstrap(), kgo.ConsumeTopics(r.view), kgo.ConsumeResetOffset(kgo.NewOffset().At(offset)))
	go func(ctx context.Context) {
		for fetches := client.PollFetches(ctx); ctx.Err() == nil; fetches = client.PollFetches(ctx) {
			fetches.EachError(func(_ string, _ int32, err error) { fmt.Fprintln(&rd.process.Stderr, err) })
			fetches.EachRecord(func(record *kgo.Record) { rd.print(record.Partition, record.Offset, content(record)) })
		}
	}(r.T.Context())
	return rd
}

func (r *rig) saramaContent(offset int64) *reader {
	rd, cfg := r.inProcess("sarama"), sarama.NewConfig()
	cfg.Version, cfg.Consumer.IsolationLevel = sarama.V3_6_0_0, sarama.ReadCommitted
	consumer, err := sarama.NewConsumer(r.Daemons.Addrs(), cfg)
	require.NoError(r.T, err)
	r.T.Cleanup(func() { consumer.Close() })
	for p := range int32(r.size) {
		partition, err := consumer.ConsumePartition(r.view, p, offset)
		require.NoError(r.T, err)
		r.T.Cleanup(partition.AsyncClose)
		go func() {
			for m := range partition.Messages() {
				record := &kgo.Record{Key: m.Key, Value: m.Value, Timestamp: m.Timestamp}
				for _, h := range m.Headers {
					record.Headers = append(record.Headers, kgo.RecordHeader{Key: string(h.Key), Value: h.Value})
				}
				rd.print(p, m.Offset, content(record))
			}
		}()
	}
	return rd
}

func (r *rig) kafkaGoContent(offset int64) *reader {
	rd := r.inProcess("kafka-go")
	for p := range r.size {
		client := kafkago.NewReader(kafkago.ReaderConfig{Brokers: r.Daemons.Addrs(), Topic: r.view, Partition: p, MaxWait: time.Second})
		require.NoError(r.T, client.SetOffset(offset))
		r.T.Cleanup(func() { client.Close() })
		go func(ctx context.Context) {
			for {
				m, err := client.ReadMessage(ctx)
				if err != nil {
					fmt.Fprintln(&rd.process.Stderr, err)
					return
				}
				record := &kgo.Record{Key: m.Key, Value: m.Value}
				for _, h := range m.Headers {
					record.Headers = append(record.Headers, kgo.RecordHeader(h))
				}
				rd.print(int32(p), m.Offset, withoutTime(record))
			}
		}(r.T.Context())
	}
	return rd
}
