package source

import (
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// cuttingLog is a log of batches with one offset each. It is served as Apache Kafka does it, and kfake does not: a response is cut off
// at the limit, in the middle of a batch.
type cuttingLog struct {
	data   []byte
	starts []int // by offset, and the end
}

func newCuttingLog(batches int, size func() int) *cuttingLog {
	l := &cuttingLog{starts: []int{0}}
	for offset := range batches {
		b := make([]byte, size())
		binary.BigEndian.PutUint64(b, uint64(offset))
		binary.BigEndian.PutUint32(b[8:], uint32(len(b)-split.PrefixBytes))
		b[16] = 2 // magic
		l.data = append(l.data, b...)
		l.starts = append(l.starts, len(l.data))
	}
	return l
}

// serve returns a response, and its bytes of records.
func (l *cuttingLog) serve(req *kmsg.FetchRequest) (resp kmsg.Response, bytes int) {
	resp = respondWith(req, func(q *kmsg.FetchRequestTopicPartition, p *kmsg.FetchResponseTopicPartition) {
		p.HighWatermark = int64(len(l.starts) - 1)
		from := l.starts[q.FetchOffset]
		first, limit := l.starts[q.FetchOffset+1]-from, min(int(q.PartitionMaxBytes), int(req.MaxBytes)-bytes)
		if bytes == 0 {
			limit = max(limit, first)
		}
		if limit >= first {
			p.RecordBatches = l.data[from:min(from+limit, len(l.data))]
			bytes += len(p.RecordBatches)
		}
	})
	return resp, bytes
}

func TestBacklogsShareRequestsAndAreReadOnce(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, tc := range []struct {
		name                string
		partitions, batches int
		size                func() int
		maxBytes            int32
		perRequest          int // batches, at least
	}{
		{"single batches", 1000, 10, func() int { return 1000 + random.IntN(50) }, 1, 100},
		{"single batches of any size", 100, 40, func() int { return split.HeaderBytes << random.IntN(8) }, 1, 10},
		{"batches beyond the limit", 100, 10, func() int { return 4000 }, 1000, 1},
		{"several batches", 1000, 20, func() int { return 500 }, 2600, 100},
		{"large batches", 6, 2, func() int { return 3 << 20 }, 4 << 20, 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				r := newRig(t, 1, int32(tc.partitions), Config{})
				log := newCuttingLog(tc.batches, tc.size)
				r.intercept(func(_ int32, req *kmsg.FetchRequest) kmsg.Response {
					resp, bytes := log.serve(req)
					assert.LessOrEqual(t, bytes, maxResponseBytes)
					return resp
				})
				var readers sync.WaitGroup
				for p := range int32(tc.partitions) {
					readers.Go(func() {
						q := r.request(p, 0, 0)
						for q.MaxBytes = tc.maxBytes; q.Offset < int64(tc.batches); {
							resp := r.source.Fetch(t.Context(), q)
							found := split.ExtentOf(resp.Records)
							if !assert.Greater(t, found.Next, q.Offset, "a whole batch") {
								return
							}
							q.Offset = found.Next
						}
					})
				}
				readers.Wait()
				read, requests := float64(r.fetchedBytes())/float64(tc.partitions*len(log.data)), len(r.takeFetches())
				t.Logf("read %.3f times, in %d requests", read, requests)
				require.LessOrEqual(t, read, 1.2)
				require.LessOrEqual(t, requests, tc.partitions*tc.batches/tc.perRequest+2)
			})
		})
	}
}

func FuzzScanBatches(f *testing.F) {
	f.Add(newCuttingLog(3, func() int { return 70 }).data[:200])
	f.Fuzz(func(t *testing.T, records []byte) {
		found := split.ExtentOf(records)
		require.LessOrEqual(t, found.LastSize, int64(len(records)))
		var sizes batchSizes
		var at position
		sizes.note(at.Log, 0, found)
		limit := sizes.limit(at.Log, found.Next, 1)
		require.True(t, limit >= 1 && limit <= maxResponseBytes)
	})
}
