package daemon

import (
	"cmp"
	"context"
	"os"
	"runtime/debug"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/connlimit"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/memory"
)

// minClientBuffer is the least --client-buffer-bytes.
const minClientBuffer = 4 << 20

// diskReserve is the bytes that temporary files leave to the Raft log: a daemon exits when its disk is full.
const diskReserve = 512 << 20

func (c *Config) budgetBytes() int64 {
	return cmp.Or(c.ClientBufferBytes, memory.BudgetFor(c.ViewCacheBytes))
}

// openBudget returns the budget for the buffers of clients, and adds its metrics.
func openBudget(cfg *Config, reg prometheus.Registerer, log *zap.Logger) *memory.Budget {
	b := memory.NewBudget(memory.Config{
		Bytes: cfg.budgetBytes(), SpillDir: cmp.Or(cfg.ViewSpillDir, cfg.DataDir), DiskReserve: diskReserve,
		MaxFiles: cfg.Connections.Within(connlimit.OpenFiles()).Total, Log: log,
	})
	const prefix = "coordinatord_client_buffer_"
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: prefix + name, Help: help}, value)
	}
	counter := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: prefix + name, Help: help}, value)
	}
	reg.MustRegister(
		gauge("bytes", "Memory of the large requests and responses that are buffered now.", func() float64 { return float64(b.Stats().Held) }),
		gauge("limit_bytes", "The budget for buffered requests and responses.", func() float64 { return float64(b.Stats().Limit) }),
		gauge("waiting", "Responses that wait for the budget.", func() float64 { return float64(b.Stats().Waiting) }),
		gauge("spill_bytes", "Bytes of requests and responses in temporary files.", func() float64 { return float64(b.Stats().Spilled) }),
		counter("wait_seconds_total", "Sum of the waits for the budget.", func() float64 { return b.Stats().Waited.Seconds() }),
		counter("spills_total", "Requests and responses that were moved to a temporary file.", func() float64 { return float64(b.Stats().Spills) }),
		counter("spill_errors_total", "Requests and responses that could not be moved to a temporary file.", func() float64 { return float64(b.Stats().SpillErrors) }),
	)
	return b
}

// keepMemoryLimit keeps the Go runtime and the largest batch within the container's limit until ctx ends. While the cache is empty
// the heap may have its room, which a daemon with many offsets and no lanes may need.
func keepMemoryLimit(ctx context.Context, cfg *Config, stats func() cache.Stats, log *zap.Logger) {
	if cfg.MemoryLimit == 0 {
		return
	}
	defer split.LimitBatches(memory.BatchWithin(cfg.MemoryLimit))()
	log = log.With(zap.Int64("limit_bytes", cfg.MemoryLimit), zap.Int64("cache_bytes", cfg.ViewCacheBytes), zap.Int64("client_buffer_bytes", cfg.budgetBytes()))
	if need := memory.Need(cfg.ViewCacheBytes, cfg.budgetBytes(), 0); need > cfg.MemoryLimit {
		log.Warn("the container's memory limit is too low for lanes and views under load; raise it, or lower --view-cache-bytes or --client-buffer-bytes",
			zap.Int64("needed_bytes", need))
	} else {
		log.Info("the container has a memory limit")
	}
	if os.Getenv("GOMEMLIMIT") != "" {
		<-ctx.Done()
		return
	}
	current := debug.SetMemoryLimit(-1)
	defer debug.SetMemoryLimit(current)
	for running := true; running; running = await.Sleep(ctx, time.Second) {
		limit := memory.RuntimeLimit(cfg.MemoryLimit, 0)
		if stats().Held > 0 {
			limit = memory.RuntimeLimit(cfg.MemoryLimit, cfg.ViewCacheBytes)
		}
		if limit != current { // a change stops the world
			debug.SetMemoryLimit(limit)
			current = limit
		}
	}
}
