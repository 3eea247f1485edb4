package gateway_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestFastReadersOfLanesWaitForNoTimer(t *testing.T) {
	for _, lanesEach := range []int{1, 4} {
		inBubble(t, func(t *testing.T) {
			const readers, each = 8, 1000
			s, lanes := newHalvedStand(t, 1, 1)
			lanes.cut(s, "orders", 0, readers*lanesEach)
			var keys []string
			for i := range readers * lanesEach {
				keys = append(keys, lanes.key(int32(100+i)))
			}
			s.writeMany("orders", 0, each, keys...)
			began := time.Now()
			var wg sync.WaitGroup
			for reader := range readers {
				f := s.fetcher()
				wg.Go(func() {
					var all []at
					for i := range lanesEach {
						all = append(all, at{"orders", int32(100 + reader*lanesEach + i), 0})
					}
					for left := each * lanesEach; left > 0; {
						got := f.fetch(all...)
						for i := range all {
							for _, offset := range recordOffsets(t, got[fmt.Sprint("orders-", all[i].partition)]) {
								all[i].offset = offset + 1
								left--
							}
						}
					}
				})
			}
			wg.Wait()
			require.Zero(t, time.Since(began))
		})
	}
}

func TestTheLimitsOfALaneCountCompressedBytes(t *testing.T) {
	const limit, records, valueBytes = 32 << 10, 2000, 1000
	for _, ofPartition := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			s, lanes := newHalvedStand(t, 1, 1)
			random := rand.NewChaCha8([32]byte{})
			var all []*kgo.Record
			for i := range records {
				value, noise := make([]byte, valueBytes), valueBytes/3
				if i >= records*9/10 { // these shrink less than expected
					noise = valueBytes
				}
				random.Read(value[:noise])
				all = append(all, &kgo.Record{Topic: "orders", Key: []byte(lanes.key(100)), Value: value})
			}
			cl := gateway.NewClient(t, kgo.SeedBrokers(s.cluster.ListenAddrs()...), kgo.ProducerBatchCompression(kgo.Lz4Compression()))
			defer cl.Close()
			require.NoError(t, cl.ProduceSync(t.Context(), all...).FirstErr())

			f, fetches, sent := s.fetcher(), 0, 0
			f.ask(1, &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "kgo", ClientSoftwareVersion: "1"})
			for next := int64(0); next < records; fetches++ {
				req := f.request(at{"orders", 100, next})
				if ofPartition {
					req.Topics[0].Partitions[0].PartitionMaxBytes = limit
				} else {
					req.MaxBytes = limit
				}
				p := f.do(req).Topics[0].Partitions[0]
				require.LessOrEqual(t, len(p.RecordBatches), limit)
				sent += len(p.RecordBatches)
				for _, offset := range recordOffsets(t, p) {
					require.Equal(t, next, offset)
					next++
				}
			}
			require.Greater(t, sent/fetches, limit*2/3)
		})
	}
}

// A lane far ahead of another of its consumer waits for it, but not for long, and not if that one is stuck.
func TestALaneYieldsToALowerOneForAWhile(t *testing.T) {
	const responses = 40
	for _, tt := range []struct {
		name        string
		retries     bool
		least, most int // responses with records of the higher lane
	}{{"the lower lane advances", false, 3, 5}, {"the lower lane is retried", true, responses - 2, responses}} {
		inBubble(t, func(t *testing.T) {
			lanes := new(fetchedLanes)
			s := newStand(t, 1, localFunc(echo), func(c *gateway.Config) { c.Lanes, c.ViewCacheBytes = lanes, 2<<20 }, kfake.SeedTopics(1, "orders"))
			lanes.cut(s, "orders", 0, 2)
			for range 4 {
				s.writeMany("orders", 0, 4000, lanes.key(100), lanes.key(101))
			}
			f, served := s.fetcher(), 0
			both := []at{{"orders", 100, 0}, {"orders", 101, 16_000}}
			for range responses {
				got := f.fetch(both...)
				low, high := recordOffsets(t, got["orders-100"]), recordOffsets(t, got["orders-101"])
				if len(low) > 0 && !tt.retries {
					both[0].offset = slices.Max(low) + 1
				}
				if len(high) > 0 {
					both[1].offset = slices.Max(high) + 1
					served++
				}
				bubble.Advance(time.Duration(len(low)+len(high)) * 50 * time.Millisecond)
			}
			require.GreaterOrEqual(t, served, tt.least, tt.name)
			require.LessOrEqual(t, served, tt.most, tt.name)
		})
	}
}
