package engine

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

// BenchmarkRecords measures what the library itself costs for a record.
func BenchmarkRecords(b *testing.B) {
	for _, concurrency := range []int{1, 8} {
		for _, n := range []int{16, 100_000} {
			b.Run(fmt.Sprintf("concurrency=%d/keys=%d", concurrency, n), func(b *testing.B) { benchmark(b, concurrency, n) })
		}
	}
}

func benchmark(b *testing.B, concurrency, keys int) {
	b.Helper()
	e := New(Config{
		Handler: func(context.Context, *kgo.Record) error { return nil }, Workers: []WorkerConfig{{"w", concurrency}},
		Limits: scheduler.Limits{Records: 10_000, Bytes: 64 << 20, Slot: 1000, Shelved: 1024}, Log: slog.Default(),
		Backoff: func(int) time.Duration { return 0 },
	})
	defer e.Close(context.Background())
	wake, _ := e.Watch(false)
	k := scheduler.Part{Topic: "t"}
	e.Apply(map[scheduler.Part][]scheduler.Grant{k: {{Range: keyrange.Whole(), Worker: e.Workers()[0], Lease: 1, Until: -1, Steps: []keyrange.Step{{}}}}})
	recs := make([]*kgo.Record, b.N)
	for i := range recs {
		recs[i] = &kgo.Record{Topic: "t", Offset: int64(i), Key: fmt.Append(nil, i%keys)}
	}
	b.ReportAllocs()
	b.ResetTimer()
	for len(recs) > 0 {
		s := e.Scans(false, nil)[0]
		n, _ := e.Offer(k, false, s.Gen, nil, recs[:min(len(recs), 500)])
		if recs = recs[n:]; n == 0 {
			select {
			case <-wake:
			case <-time.After(scheduler.BlockTimeout):
			}
		}
	}
	for {
		if _, queued, _, _ := e.Held(); queued == 0 {
			return
		}
		time.Sleep(time.Millisecond)
	}
}
