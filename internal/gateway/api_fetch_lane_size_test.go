package gateway_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// writeValues buffers all records before it sends any, so that the batches do not depend on timing.
func (s *stand) writeValues(n int, keys []string, value func() string, opts ...kgo.Opt) {
	cl := gateway.NewClient(s.t, append(opts,
		kgo.SeedBrokers(s.cluster.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing(), kgo.MaxBufferedRecords(n))...)
	defer cl.Close()
	var results kgo.FirstErrPromise
	for i := range n {
		cl.Produce(s.t.Context(), &kgo.Record{Topic: "orders", Key: []byte(keys[i%len(keys)]), Value: []byte(value())}, results.Promise())
	}
	require.NoError(s.t, cl.Flush(s.t.Context()))
	require.NoError(s.t, results.Err())
}

// pollAll fetches the numbers with a limit of 128 KiB, moves their positions, and returns the number of records.
func (f *fetcher) pollAll(positions []at) (records int) {
	f.id, f.epoch = 0, -1
	req := f.request(positions...)
	req.MaxBytes = 50 << 20
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			req.Topics[i].Partitions[j].PartitionMaxBytes = 128 << 10
		}
	}
	for _, topic := range f.do(req).Topics {
		for i, p := range topic.Partitions {
			offsets := recordOffsets(f.t.(*testing.T), p)
			if len(offsets) > 0 {
				positions[i].offset = offsets[len(offsets)-1] + 1
			}
			records += len(offsets)
		}
	}
	return records
}

// Each lane has a full response of new records in each run.
func TestAJobThatPollsOnceGetsAllItsLanes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newHalvedStand(t, 1, 1)
		lanes.cut(s, "orders", 0, 4)
		keys := []string{lanes.key(100), lanes.key(101), lanes.key(102), lanes.key(103)}
		positions := []at{{"orders", 100, 0}, {"orders", 101, 0}, {"orders", 102, 0}, {"orders", 103, 0}}
		for range 8 {
			s.writeValues(600, keys, func() string { return strings.Repeat("x", 1000) }, kgo.ProducerBatchCompression(kgo.NoCompression()))
			f := s.fetcher()
			f.pollAll(positions)
			f.nc.Close()
			bubble.Advance(time.Minute)
		}
		for _, p := range positions {
			require.Positive(t, p.offset, "lane %d", p.partition)
		}
	})
}

func orderEvent(random *rand.Rand) string {
	return fmt.Sprintf(`{"schema":"com.example.orders.OrderEvent","order_id":"%016x","customer_id":%d,"status":"paid","currency":"EUR","amount":%d,`+
		`"shipping":{"method":"standard","country":"DE","postal_code":"%05d","gift":false},"source":"checkout-service",`+
		`"payment":{"provider":"card","captured":true,"attempts":1},"items":[{"sku":"SKU-%04d","quantity":1,"discount":null}]}`,
		random.Uint64(), random.IntN(1e6), random.IntN(1e4), random.IntN(1e5), random.IntN(1e4))
}

// The consumer pays 3 s for each poll. More records would endanger its poll interval, and fewer would slow it down.
func TestAFullResponseOfThreeLanesHasAboutKafkasRecords(t *testing.T) {
	for _, test := range []struct {
		name       string
		codec      kgo.CompressionCodec
		batchBytes int32
		records    int // for five responses
	}{
		{"gzip", kgo.GzipCompression(), 16 << 10, 10_000},
		{"lz4, small batches", kgo.Lz4Compression(), 1200, 3000},
		{"lz4", kgo.Lz4Compression(), 16 << 10, 7000},
		{"none", kgo.NoCompression(), 16 << 10, 2000},
	} {
		t.Run(test.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s, lanes := newHalvedStand(t, 1, 1)
				lanes.cut(s, "orders", 0, 4)
				random := rand.New(rand.NewPCG(1, 2))
				s.writeValues(test.records, []string{lanes.key(100), lanes.key(101), lanes.key(102)}, func() string { return orderEvent(random) },
					kgo.ProducerBatchCompression(test.codec), kgo.ProducerBatchMaxBytes(test.batchBytes))
				onKafka := s.fetcher().pollAll([]at{{"orders", 0, 0}})
				f := s.fetcher()
				hello := newAPIVersions(3)
				hello.ClientSoftwareName, hello.ClientSoftwareVersion = "apache-kafka-java", "4.0.0"
				f.ask(1, hello)
				positions := []at{{"orders", 100, 0}, {"orders", 101, 0}, {"orders", 102, 0}}
				var records []int
				for range 5 {
					records = append(records, f.pollAll(positions))
					bubble.Advance(3 * time.Second)
				}
				require.LessOrEqual(t, slices.Max(records), onKafka*11/10, records)
				require.GreaterOrEqual(t, records[4], onKafka*7/10, records)
			})
		})
	}
}
