package twin

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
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
	total.checkAllowances(t)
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
	cfg := modelConfig{
		CacheBytes: pick[int64](rng, 128<<10, 128<<10, 512<<10), ReadBytes: pick[int32](rng, 1<<10, 16<<10, 2<<20), SaveCPU: seed%7 == 0,
		compacted: seed%3 != 2, followers: rng.IntN(3) == 0, damageSpill: rng.IntN(4) == 0,
	}
	if seed%2 == 0 {
		cfg.spillBytes = pick[int64](rng, 64<<10, 16<<20)
	}
	ops := generate(seed, len(disruptions), 60, slices.Concat(slices.Repeat([]kind{opFilter}, 12), slices.Repeat([]kind{opAuditLanes}, 4),
		[]kind{opProduceRun, opProduceRun, opCrowd, opCrowd})...)
	if !cfg.compacted {
		replace(ops, opCompact, opProduceRun)
	}
	if seed%8 == 0 { // it takes most of its episode's time
		ops = slices.Insert(ops, rng.IntN(len(ops)), op{kind: opProduceHuge, seed: seed})
	}
	newModelRun(t, l, cfg, total).play(ops)
}

func newModelRun(t *testing.T, l *layout, cfg modelConfig, total *tally) *run {
	kafka := newModelCluster(l)
	return &run{
		t: t, kafka: kafka, daemons: startModelDaemons(t, kafka, cfg, total), layout: l, tally: total,
		exact: true, largeBatch: 24 << 10, cache: int(cfg.CacheBytes),
		waits:  []time.Duration{0, 0, 10 * time.Millisecond, 10 * time.Millisecond, 100 * time.Millisecond, 500 * time.Millisecond, 5 * time.Second},
		pauses: []time.Duration{time.Millisecond, 100 * time.Millisecond, 600 * time.Millisecond, 1100 * time.Millisecond, 6 * time.Second, 61 * time.Second},
		idle:   11 * time.Second, replication: 3 * time.Second, recovery: time.Millisecond,
	}
}

func replace(ops []op, old, with kind) {
	for i := range ops {
		if replace(ops[i].during, old, with); ops[i].kind == old {
			ops[i].kind = with
		}
	}
}
