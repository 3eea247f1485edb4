package twin

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
)

var (
	operationsFlag = flag.Int("operations", 1500, "TestModel: the least number of operations")
	failuresFlag   = flag.Int("failures", 1, "TestModel: the number of failed episodes at which it stops")
)

// TestModel plays episodes of about a thousand operations, each with a seed of its own: -seed N -operations 1 plays episode N again.
func TestModel(t *testing.T) {
	total, failures := newTally(), 0
	for seed := *seedFlag; total.total() < *operationsFlag && failures < *failuresFlag; seed++ {
		if !t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { playModel(t, seed, total) }) }) {
			failures++
		}
	}
	t.Log(total)
	if total.total() < 1500 || t.Failed() {
		return
	}
	// A run that never met these cases would pass whatever the daemon does in them.
	for _, event := range events {
		require.Positive(t, total.seen[event], event)
	}
}

func playModel(t *testing.T, seed uint64, total *tally) {
	rng, l := rand.New(rand.NewPCG(seed, 3)), newLayout(seed)
	cfg := cache.Config{CacheBytes: pick[int64](rng, 128<<10, 512<<10), ReadBytes: pick[int32](rng, 1<<10, 16<<10, 2<<20)}
	kafka := newModelCluster(l)
	r := &run{t: t, kafka: kafka, daemons: startModelDaemons(t, kafka, cfg), layout: l, tally: total, form: form{
		exact: true, strict: true, largeBatch: 24 << 10, cache: int(cfg.CacheBytes),
		waits:  []time.Duration{0, 0, 10 * time.Millisecond, 10 * time.Millisecond, 100 * time.Millisecond, 500 * time.Millisecond, 5 * time.Second},
		pauses: []time.Duration{time.Millisecond, 100 * time.Millisecond, 600 * time.Millisecond, 1100 * time.Millisecond, 6 * time.Second, 61 * time.Second},
		idle:   11 * time.Second, replication: 3 * time.Second, recovery: time.Millisecond,
	}}
	r.play(generate(seed, len(disruptions), 60))
}
