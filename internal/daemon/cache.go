package daemon

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
)

// openCache makes the cache of the fetch path. It reads nothing before the first fetch.
func (p *process) openCache(reg prometheus.Registerer) {
	p.cache = cache.New(cache.Config{
		Source: p.source, Replicated: p.summaries.value.Now, CacheBytes: p.cfg.ViewCacheBytes, Log: p.log.Named("gateway"),
	})
	registerCache(reg, p.cache)
	registerSource(reg, p.source)
}

// registerCache adds what the readers of views cost.
func registerCache(reg prometheus.Registerer, c *cache.Cache) {
	counter := func(name, help string, value func() uint64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "coordinatord_view_" + name, Help: help}, func() float64 { return float64(value()) })
	}
	reg.MustRegister(
		counter("read_bytes_total", "Bytes of records read from Kafka for views.", func() uint64 { return c.Stats().Read }),
		counter("served_bytes_total", "Bytes of records served to readers of views.", func() uint64 { return c.Stats().Served }),
		counter("broken_reads_total", "Reads that met a record batch which cannot be divided among the partitions of a view.", func() uint64 { return c.Stats().Broken }),
		counter("unverified_gaps_total", "Positions below the log start from which a reader of a view went on although the deleted offsets may have had records for it.", func() uint64 { return c.Stats().Unverified }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "coordinatord_view_cache_bytes", Help: "Memory of the records that readers of views share.",
		}, func() float64 { return float64(c.Stats().Held) }),
	)
}
