package migrate

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	adopted, postponed, blind, writes, failures prometheus.Counter
	waiting, bothSides                          prometheus.Gauge
	gauges                                      *mirrorGauges
}

func newMetrics(r prometheus.Registerer) metrics {
	counter := func(name, help string) prometheus.Counter {
		return promauto.With(r).NewCounter(prometheus.CounterOpts{Namespace: "coordinatord", Name: name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return promauto.With(r).NewGauge(prometheus.GaugeOpts{Namespace: "coordinatord", Name: name, Help: help})
	}
	gauges := new(mirrorGauges)
	r.MustRegister(gauges)
	return metrics{
		gauges:    gauges,
		adopted:   counter("adopted_groups_total", "Groups that began at Kafka's offsets."),
		postponed: counter("adoptions_postponed_total", "Times that a group could not have Kafka's offsets yet."),
		blind:     counter("adoptions_skipped_total", "Times that an empty group was used although Kafka's group could not be read."),
		waiting:   gauge("groups_waiting", "Groups that cannot start because of Kafka's group of the same name."),
		bothSides: gauge("groups_on_both_sides", "Groups that have members on the daemon and on Kafka, and no guard member."),
		writes:    counter("mirror_writes_total", "Updates and deletions of groups that the mirror made in Kafka."),
		failures:  counter("mirror_failures_total", "Attempts to mirror a group that failed."),
	}
}

var (
	pendingGauge = prometheus.NewDesc("coordinatord_mirror_pending_groups", "Groups with changes that the mirror has not written to Kafka yet.", nil, nil)
	skippedGauge = prometheus.NewDesc("coordinatord_mirror_skipped_groups", "Groups that are not mirrored because they are in use on Kafka.", nil, nil)
	delayGauge   = prometheus.NewDesc("coordinatord_mirror_delay_seconds",
		"The age of the oldest commit that the mirror has not written to Kafka, or the time since the mirror of a group in use has stopped.", nil, nil)
)

// mirrorGauges are computed when they are read, so that a round that takes long shows while it lasts.
type mirrorGauges struct{ mirror atomic.Pointer[Mirror] }

// Describe implements prometheus.Collector.
func (*mirrorGauges) Describe(to chan<- *prometheus.Desc) {
	to <- pendingGauge
	to <- skippedGauge
	to <- delayGauge
}

// Collect implements prometheus.Collector.
func (g *mirrorGauges) Collect(to chan<- prometheus.Metric) {
	var pending, skipped, delay float64
	if m := g.mirror.Load(); m != nil {
		groups, longest := m.behind()
		pending, skipped, delay = float64(groups), float64(m.skips.Load()), longest.Seconds()
	}
	to <- prometheus.MustNewConstMetric(pendingGauge, prometheus.GaugeValue, pending)
	to <- prometheus.MustNewConstMetric(skippedGauge, prometheus.GaugeValue, skipped)
	to <- prometheus.MustNewConstMetric(delayGauge, prometheus.GaugeValue, delay)
}
