package engine

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

func TestNoTimePassesBetweenTwoRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const records, concurrency, cost = 200, 4, 10 * time.Millisecond
		var handled sync.WaitGroup
		handled.Add(records)
		e := New(Config{
			Handler: func(context.Context, *kgo.Record) error { time.Sleep(cost); handled.Done(); return nil },
			Workers: []WorkerConfig{{"w", concurrency}}, Limits: scheduler.Limits{Records: records, Bytes: 1 << 20, Slot: 9, Shelved: 9}, Log: slog.Default(),
		})
		defer e.Close(context.Background())
		k := scheduler.Part{Topic: "t"}
		e.Apply(map[scheduler.Part][]scheduler.Grant{k: {{Range: keyrange.Whole(), Worker: e.Workers()[0], Lease: 1, Until: -1, Steps: []keyrange.Step{{}}}}})
		recs := make([]*kgo.Record, records)
		for i := range recs {
			recs[i] = &kgo.Record{Offset: int64(i), Key: fmt.Append(nil, i)}
		}
		begin := time.Now()
		e.Offer(k, false, e.Scans(false, nil)[0].Gen, nil, recs)
		handled.Wait()
		require.Equal(t, records/concurrency*cost, time.Since(begin))
	})
}
