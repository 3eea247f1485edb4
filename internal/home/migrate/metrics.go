package migrate

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	adopted, postponed, blind, writes, failures prometheus.Counter
	pending, skipped, delay, waiting, bothSides prometheus.Gauge
}

func newMetrics(r prometheus.Registerer) metrics {
	counter := func(name, help string) prometheus.Counter {
		return promauto.With(r).NewCounter(prometheus.CounterOpts{Namespace: "coordinatord", Name: name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return promauto.With(r).NewGauge(prometheus.GaugeOpts{Namespace: "coordinatord", Name: name, Help: help})
	}
	return metrics{
		adopted:   counter("adopted_groups_total", "Groups that began at Kafka's offsets."),
		postponed: counter("adoptions_postponed_total", "Times that a group could not have Kafka's offsets yet."),
		blind:     counter("adoptions_skipped_total", "Times that an empty group was used although Kafka's group could not be read."),
		waiting:   gauge("groups_waiting", "Groups that cannot start because of Kafka's group of the same name."),
		bothSides: gauge("groups_on_both_sides", "Groups that have members on the daemon and on Kafka, and no guard member."),
		writes:    counter("mirror_writes_total", "Updates and deletions of groups that the mirror made in Kafka."),
		failures:  counter("mirror_failures_total", "Attempts to mirror a group that failed."),
		pending:   gauge("mirror_pending_groups", "Groups whose last attempt to be mirrored failed."),
		skipped:   gauge("mirror_skipped_groups", "Groups that are not mirrored because they are in use on Kafka."),
		delay:     gauge("mirror_delay_seconds", "The longest time for which a group in use has not been mirrored, after failures or because Kafka's group is in use too."),
	}
}
