package relay

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Metrics are the metrics of a router.
type Metrics struct {
	outcomes [outcomeClose + 1]prometheus.Counter
	repeated prometheus.Counter
	gaveUp   prometheus.Counter
	wait     prometheus.Histogram
	stalled  prometheus.GaugeFunc
	router   atomic.Pointer[Router]
}

// NewMetrics makes the metrics of one router and registers them.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	m := &Metrics{}
	forwarded := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "coordinatord_relay_requests_total",
		Help: "Group requests that this node has passed to the leader, by outcome: answered; untouched (the node did not lead any more, and the request had no effect); " +
			"unknown (the leader was lost with it); closed (the client's connection was closed for it).",
	}, []string{"outcome"})
	for o, name := range map[outcome]string{
		outcomeAnswered: "answered", outcomeUntouched: "untouched", outcomeUnknown: "unknown", outcomeClose: "closed",
	} {
		m.outcomes[o] = forwarded.WithLabelValues(name)
	}
	m.repeated = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "coordinatord_relay_repeated_requests_total", Help: "Group requests that came back from a node that led no more, to be sent again.",
	})
	m.gaveUp = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "coordinatord_relay_refused_requests_total",
		Help: "Group requests refused with a retriable code, because no leader was found in time or their outcome is unknown.",
	})
	m.wait = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "coordinatord_relay_wait_seconds", Help: "Time that group requests have waited for a leader, of those that had to.",
		Buckets: prometheus.ExponentialBuckets(0.001, 2, 14),
	})
	m.stalled = prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "coordinatord_relay_waiting_requests", Help: "Group requests that wait for a leader.",
	}, func() float64 {
		if r := m.router.Load(); r != nil {
			return float64(r.stalled())
		}
		return 0
	})
	reg.MustRegister(forwarded, m.repeated, m.gaveUp, m.wait, m.stalled)
	return m
}

func (m *Metrics) forwarded(o outcome)    { m.outcomes[o].Inc() }
func (m *Metrics) again()                 { m.repeated.Inc() }
func (m *Metrics) refused()               { m.gaveUp.Inc() }
func (m *Metrics) waited(d time.Duration) { m.wait.Observe(d.Seconds()) }
