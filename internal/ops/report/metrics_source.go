package report

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/kafka/source"
)

// RegisterSource adds the metrics of the daemon's own reads from Kafka.
func RegisterSource(reg prometheus.Registerer, s *source.Source) {
	fetched := func(rack string, value func() uint64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "coordinatord_kafka_fetched_bytes_total", ConstLabels: prometheus.Labels{"rack": rack},
			Help: "Bytes of records that the daemon has read with its own login, from brokers of its own rack (same) and from all others.",
		}, func() float64 { return float64(value()) })
	}
	reg.MustRegister(
		fetched("same", func() uint64 { return s.Stats().SameRackBytes }),
		fetched("other", func() uint64 { return s.Stats().OtherRackBytes }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "coordinatord_kafka_throttled_seconds_total", Help: "Time for which brokers have throttled the daemon's own reads, summed over its connections.",
		}, func() float64 { return s.Stats().Throttled.Seconds() }),
	)
}

// RegisterKafka adds the gauges of the Kafka cluster.
func RegisterKafka(reg prometheus.Registerer, d *kafka.Directory) {
	reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "coordinatord_kafka_reachable", Help: "1 if the latest metadata refresh succeeded.",
	}, func() float64 {
		if d.Err() != nil {
			return 0
		}
		return 1
	}), prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "coordinatord_kafka_brokers", Help: "Live brokers that have a port on this daemon.",
	}, func() float64 { return float64(len(d.Table().IDs())) }))
}

// RegisterCache adds the metrics of the cache.
func RegisterCache(reg prometheus.Registerer, c *cache.Cache) {
	counter := func(name, help string, value func() uint64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "coordinatord_view_" + name, Help: help}, func() float64 { return float64(value()) })
	}
	passed := func(records string, value func() uint64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "coordinatord_gaps_passed_total", ConstLabels: prometheus.Labels{"records": records},
			Help: "Positions from which a consumer of a lane or a view went on at the log start, although the deleted offsets had records for it, or may have had.",
		}, func() float64 { return float64(value()) })
	}
	reg.MustRegister(
		counter("read_bytes_total", "Bytes of records read from Kafka for views.", func() uint64 { return c.Stats().Read }),
		counter("served_bytes_total", "Bytes of records served to readers of views.", func() uint64 { return c.Stats().Served }),
		counter("broken_reads_total", "Reads that met a record batch which cannot be divided among the partitions of a view.", func() uint64 { return c.Stats().Broken }),
		passed("lost", func() uint64 { return c.Stats().PassedLosses }),
		passed("unknown", func() uint64 { return c.Stats().PassedDoubts }),
		counter("spill_written_bytes_total", "Bytes of records written to --view-spill-dir.", func() uint64 { return c.Stats().SpillWritten }),
		counter("spill_errors_total", "Failed reads and writes in --view-spill-dir.", func() uint64 { return c.Stats().SpillErrors }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "coordinatord_lane_losses_total", Help: "Positions at which a consumer got OFFSET_OUT_OF_RANGE, because the log start has passed its lane and all others of its group.",
		}, func() float64 { return float64(c.Stats().LaneLosses) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "coordinatord_view_spill_bytes", Help: "Bytes of --view-spill-dir that hold records now.",
		}, func() float64 { return float64(c.Stats().SpillHeld) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "coordinatord_view_cache_bytes", Help: "Memory of the records that readers of views share.",
		}, func() float64 { return float64(c.Stats().Held) }),
	)
}
