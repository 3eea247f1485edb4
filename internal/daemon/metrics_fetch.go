package daemon

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/coordinatord/coordinatord/internal/gateway"
)

// registerFetches adds the metrics of filters, fetch sessions and quotas.
func registerFetches(reg prometheus.Registerer, s *gateway.Server) {
	counter := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "coordinatord_fetch_" + name, Help: help}, value)
	}
	reg.MustRegister(
		counter("filtered_bytes_total", "Bytes of records served under a filter.",
			func() float64 { return float64(s.FetchStats().FilteredBytes) }),
		counter("unfiltered_partitions_total", "Partitions of Fetch requests that the broker served whole although a filter named them.",
			func() float64 { return float64(s.FetchStats().Unfiltered) }),
		counter("malformed_filters_total", "Fetch requests with a filter that could not be parsed.",
			func() float64 { return float64(s.FetchStats().MalformedFilters) }),
		counter("sessions_denied_total", "Fetch sessions refused or closed for lack of memory.",
			func() float64 { return float64(s.FetchStats().SessionsDenied) }),
		counter("throttled_total", "Responses to fetches of views and filtered fetches that a quota has throttled.",
			func() float64 { return float64(s.FetchStats().Throttled) }),
		counter("throttle_seconds_total", "Time for which quotas have throttled fetches of views and filtered fetches.",
			func() float64 { return s.FetchStats().ThrottleTime.Seconds() }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "coordinatord_fetch_sessions", Help: "Open fetch sessions of the daemon's own."},
			func() float64 { return float64(s.FetchStats().Sessions) }),
	)
}
