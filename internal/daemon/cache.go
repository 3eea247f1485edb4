package daemon

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/truncation"
)

// The values of --view-compression.
const (
	compressionProducer = "producer"
	compressionNone     = "none"
)

// openCache makes the cache of the fetch path. It reads nothing before the first fetch.
func (p *process) openCache(reg prometheus.Registerer) (err error) {
	if dir := p.cfg.ViewSpillDir; dir != "" {
		p.spill, err = cache.OpenSpill(dir, p.cfg.ViewSpillBytes)
		if err != nil {
			return fmt.Errorf("cannot use --view-spill-dir: %w", err)
		}
	}
	p.cache = cache.New(cache.Config{
		Source: p.source, Watch: p.watch, Replicated: p.summaries.value.Now, CacheBytes: p.cfg.ViewCacheBytes, Log: p.log.Named("gateway"),
		LaneLost: p.laneLost, Spill: p.spill, SaveCPU: p.cfg.ViewCompression == compressionNone,
	})
	p.truncations = truncation.New(truncation.Config{Watch: p.watch, ServedAnywhere: p.servedAnywhere, Log: p.log.Named("gateway")})
	p.openCursors()
	registerCache(reg, p.cache)
	registerSource(reg, p.source)
	return nil
}

// closeCache ends the reads of the cache, if there is one, and empties its spill file.
func (p *process) closeCache() {
	if p.cache != nil {
		p.cursors.Close()
		p.truncations.Close()
		p.cache.Close()
	}
	if p.spill == nil {
		return
	}
	if err := p.spill.Close(); err != nil {
		p.log.Warn("cannot empty the spill file", zap.Error(err))
	}
}

// registerCache adds the metrics of the cache.
func registerCache(reg prometheus.Registerer, c *cache.Cache) {
	counter := func(name, help string, value func() uint64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "coordinatord_view_" + name, Help: help}, func() float64 { return float64(value()) })
	}
	reg.MustRegister(
		counter("read_bytes_total", "Bytes of records read from Kafka for views.", func() uint64 { return c.Stats().Read }),
		counter("served_bytes_total", "Bytes of records served to readers of views.", func() uint64 { return c.Stats().Served }),
		counter("broken_reads_total", "Reads that met a record batch which cannot be divided among the partitions of a view.", func() uint64 { return c.Stats().Broken }),
		counter("unverified_gaps_total", "Positions below the log start from which a reader of a view went on although the deleted offsets may have had records for it.", func() uint64 { return c.Stats().Unverified }),
		counter("spill_written_bytes_total", "Bytes of records written to --view-spill-dir.", func() uint64 { return c.Stats().SpillWritten }),
		counter("spill_errors_total", "Failed reads and writes in --view-spill-dir.", func() uint64 { return c.Stats().SpillErrors }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "coordinatord_lane_losses_total", Help: "Positions at which a consumer got OFFSET_OUT_OF_RANGE, because records of its lane were deleted unread.",
		}, func() float64 { return float64(c.Stats().LaneLosses) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "coordinatord_view_spill_bytes", Help: "Bytes of --view-spill-dir that hold records now.",
		}, func() float64 { return float64(c.Stats().SpillHeld) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "coordinatord_view_cache_bytes", Help: "Memory of the records that readers of views share.",
		}, func() float64 { return float64(c.Stats().Held) }),
	)
}
