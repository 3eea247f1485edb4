package daemon

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/coordinatord/coordinatord/internal/kafka/source"
)

// registerSource adds the metrics of the daemon's own reads from Kafka.
func registerSource(reg prometheus.Registerer, s *source.Source) {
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
