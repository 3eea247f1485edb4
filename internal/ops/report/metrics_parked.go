package report

import (
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/kafka/source"
	"github.com/coordinatord/coordinatord/internal/ops/lag"
)

var (
	parkedKeysDesc      = prometheus.NewDesc("coordinatord_parked_keys", "Keys whose records wait for an operator.", lagLabels, nil)
	parkedRecordsDesc   = prometheus.NewDesc("coordinatord_parked_records", "Records of parked keys. They are no part of the lag.", lagLabels, nil)
	parkedRetentionDesc = prometheus.NewDesc("coordinatord_parked_retention_seconds", "Time until retention.ms lets Kafka delete a parked record.", lagLabels, nil)
	parkedUsedDesc      = prometheus.NewDesc("coordinatord_parked_retention_used_ratio", "Age of the oldest parked record, divided by retention.ms.", lagLabels, nil)
)

// ParksLeftGauge announces the end of the lane numbers for parked keys.
func ParksLeftGauge(loop *coordinator.Loop) prometheus.Collector {
	opts := prometheus.GaugeOpts{Name: "coordinatord_parks_left", Help: "Further keys that can be parked in the topic with the fewest lane numbers left."}
	return prometheus.NewGaugeFunc(opts, func() float64 {
		tables, _ := loop.LaneTables()
		return float64(tables.ParksLeft())
	})
}

// parkedCollector exports the parked keys of the last measurement. --lag-max-gauges does not apply: a group whose other keys are on time
// would be the first to go.
type parkedCollector struct {
	last      func() *lag.Round
	retention func(*lag.TopicLag) source.Retention
}

// Describe implements prometheus.Collector.
func (parkedCollector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{parkedKeysDesc, parkedRecordsDesc, parkedRetentionDesc, parkedUsedDesc} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (c parkedCollector) Collect(out chan<- prometheus.Metric) {
	for _, d := range []*prometheus.Desc{parkedKeysDesc, parkedUsedDesc} { // so that a healthy daemon has the metrics of the alerts
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, 0, "", "")
	}
	for _, pair := range c.last().Ranked {
		g, t := pair.Group, pair.Topic
		if len(t.Parked) == 0 || !utf8.ValidString(g.Name) {
			continue
		}
		gauge := func(d *prometheus.Desc, value float64) {
			out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, g.Name, t.Name)
		}
		gauge(parkedKeysDesc, float64(len(t.Parked)))
		var waiting lag.Amount
		for i := range t.Parked {
			waiting.Add(t.Parked[i].Amount)
		}
		if waiting.Err == nil {
			gauge(parkedRecordsDesc, float64(t.ParkedRecords()))
		}
		age, dated := waiting.Age(g.Time)
		if limit := c.retention(t).Time; dated && limit > 0 {
			gauge(parkedRetentionDesc, max(0, limit-age).Seconds())
			gauge(parkedUsedDesc, age.Seconds()/limit.Seconds())
		}
	}
}
