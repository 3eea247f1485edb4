package gateway_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// newUnevenStand has a topic "orders" with three partitions. Partition 0 has the lanes 100, with half of the keys, and 101, with a
// sixteenth. Partition 1 has lane 102, with an eighth, and partition 2 has lane 103, with a quarter.
func newUnevenStand(t *testing.T) *stand {
	s, lanes := newHalvedStand(t, 1, 3)
	lanes.change(func(t *lane.Table) {
		t.Lanes = []lane.Lane{
			{Range: keyrange.Range{Hi: 1<<31 - 1}},
			{Range: keyrange.Range{Lo: 1 << 31, Hi: 1<<31 + 1<<28 - 1}},
			{Partition: 1, Range: keyrange.Range{Hi: 1<<29 - 1}},
			{Partition: 2, Range: keyrange.Range{Hi: 1<<30 - 1}},
		}
	})
	return s
}

// writeAges writes n incompressible records, whose timestamps are 1 to n ms, in turn to some partitions.
func (s *stand) writeAges(topic string, n, size int, partitions ...int32) {
	cl := gateway.NewClient(s.t, kgo.SeedBrokers(s.cluster.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing(),
		kgo.MaxBufferedRecords(n), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10))
	defer cl.Close()
	var results kgo.FirstErrPromise
	noise := rand.NewChaCha8([32]byte{})
	for i := range n {
		r := &kgo.Record{Topic: topic, Partition: partitions[i%len(partitions)], Key: fmt.Append(nil, i), Value: make([]byte, size), Timestamp: time.UnixMilli(int64(i + 1))}
		noise.Read(r.Value)
		cl.Produce(s.t.Context(), r, results.Promise())
	}
	require.NoError(s.t, cl.Flush(s.t.Context()))
	require.NoError(s.t, results.Err())
}

// pollRecords fetches in a session with a limit for each partition, moves the positions, and returns the records in the response's order.
func (f *fetcher) pollRecords(positions []at, maxBytes int32) (records []*kgo.Record) {
	f.t.Helper()
	req := f.request(positions...)
	req.MaxBytes = 50 << 20
	for i := range req.Topics {
		req.Topics[i].Partitions[0].PartitionMaxBytes = maxBytes
	}
	resp := f.do(req)
	if resp.ErrorCode != 0 { // the session has moved between the daemon and the broker
		return f.pollRecords(positions, maxBytes)
	}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			a := &positions[slices.IndexFunc(positions, func(a at) bool { return a.topic == topic.Topic && a.partition == p.Partition })]
			got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Topic: a.topic, Partition: a.partition, Offset: a.offset}, &p, kgo.DefaultDecompressor(), nil)
			require.NoError(f.t, got.Err)
			records, a.offset = append(records, got.Records...), next
		}
	}
	return records
}

func unevenLanes() []at {
	return []at{{"orders", 100, 0}, {"orders", 101, 0}, {"orders", 102, 0}, {"orders", 103, 0}}
}

// Partition 0 has twice the records of the others, so its offsets say nothing about their age. When the consumer has been sent half of
// its records, none of the first 40 % may be missing. One that pays for each response gets a whole response of one lane at a time.
func TestTheOldestRecordsComeFirstAcrossLanesAndPartitions(t *testing.T) {
	const written = 24_000
	for name, tt := range map[string]struct {
		cost     func(records int) time.Duration
		maxBytes int32
	}{
		"it prefetches at once":     {func(int) time.Duration { return 0 }, 64 << 10},
		"it pays for each record":   {func(n int) time.Duration { return time.Duration(n) * 20 * time.Millisecond }, 1 << 20},
		"it pays for each response": {func(int) time.Duration { return 3 * time.Second }, 16 << 10},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := newUnevenStand(t)
				s.writeAges("orders", written, 100, 0, 1, 0, 2)
				f, positions := s.fetcher(), unevenLanes()
				reached := map[int32]int64{}
				for sent := 0; sent < written*3/8/2; { // the lanes have 3/8 of all records
					records := f.pollRecords(positions, tt.maxBytes)
					for _, r := range records {
						reached[r.Partition] = r.Timestamp.UnixMilli()
					}
					sent += len(records)
					bubble.Advance(tt.cost(len(records)))
				}
				for _, a := range positions {
					require.Greater(t, reached[a.partition], int64(written*2/5), reached)
				}
			})
		})
	}
}

func TestABacklogHoldsBackNeitherAnotherTopicNorALaneThatHasCaughtUp(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, lanes := newPacedStand(t)
		lanes.cut(s, "orders", 0, 2)
		s.writeAges("other", 3000, 10, 0)
		s.writeMany("orders", 0, 3000, lanes.key(100))
		f, positions := s.fetcher(), []at{{"other", 0, 0}, {"orders", 100, 0}, {"orders", 101, 3000}}
		got := map[int32]int{}
		for range 40 {
			s.writeMany("orders", 0, 2, lanes.key(101))
			records := f.pollRecords(positions, 1<<20)
			for _, r := range records {
				got[r.Partition]++
			}
			bubble.Advance(time.Duration(len(records)) * 30 * time.Millisecond)
		}
		require.Greater(t, got[101], 70, got)
		require.Greater(t, got[100], got[0]/2, got)
		require.Greater(t, got[0], got[100]/2, got)
	})
}

// The first poll is slow, so the consumer gets full responses.
func TestNoPollOnLanesOfThreePartitionsIsLargerThanOnKafka(t *testing.T) {
	for _, first := range []time.Duration{2500 * time.Millisecond, 0} {
		inBubble(t, func(t *testing.T) {
			s := newUnevenStand(t)
			s.writeAges("orders", 6000, 1000, 0, 1, 2)
			onKafka := len(s.fetcher().pollRecords([]at{{"orders", 0, 0}}, 128<<10))
			f, positions := s.fetcher(), unevenLanes()
			var polls []int
			for range 50 {
				polls = append(polls, len(f.pollRecords(positions, 128<<10)))
				bubble.Advance(first)
			}
			require.LessOrEqual(t, slices.Max(polls), onKafka, polls)
			require.Greater(t, slices.Max(polls), onKafka*7/10, polls)
		})
	}
}
