package report

import (
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coordinatord/coordinatord/internal/ops/lag"
)

// maxGroupLabelBytes leaves out groups whose names, of up to 32 KiB, would make a scrape too large.
const maxGroupLabelBytes = 1024

var (
	lagLabels = []string{"group", "topic"}

	lagRecordsDesc   = prometheus.NewDesc("coordinatord_group_lag_records", "Records that the group has not processed. Absent while unknown.", lagLabels, nil)
	lagSecondsDesc   = prometheus.NewDesc("coordinatord_group_lag_seconds", "Age of the oldest record that the group has not processed. Absent while unknown.", lagLabels, nil)
	lagEstimatedDesc = prometheus.NewDesc("coordinatord_group_lag_estimated", "1 if the lag is an estimate, 0 if it is counted.", lagLabels, nil)
	pausedDesc       = prometheus.NewDesc("coordinatord_group_paused", "1 for a group with lag gauges that an operator has paused.", []string{"group"}, nil)
	lagUnknownDesc   = prometheus.NewDesc("coordinatord_lag_unknown", "Pairs of group and topic whose lag could not be measured.", nil, nil)
	lagOmittedDesc   = prometheus.NewDesc("coordinatord_lag_omitted", "Pairs of group and topic without gauges, because of --lag-max-gauges or the group's name.", nil, nil)
)

// lagCollector exports the last measurement. A scrape sends nothing to Kafka, and only the leader has series for groups.
type lagCollector struct {
	last  func() *lag.Round
	limit int // pairs of group and topic
}

// Describe implements prometheus.Collector.
func (lagCollector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{lagRecordsDesc, lagSecondsDesc, lagEstimatedDesc, pausedDesc, lagUnknownDesc, lagOmittedDesc} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (c lagCollector) Collect(out chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	exported, unknown, omitted := 0, 0, 0
	paused := map[string]float64{"": 0} // so that a healthy daemon has the metric of the alerts
	for _, pair := range c.last().Ranked {
		switch g, t := pair.Group, pair.Topic; {
		case t.Err != nil:
			unknown++
		case exported == c.limit || len(g.Name) > maxGroupLabelBytes || !utf8.ValidString(g.Name):
			omitted++
		default:
			exported++
			gauge(lagRecordsDesc, float64(t.Records()), g.Name, t.Name)
			if age, ok := t.Age(g.Time); ok {
				gauge(lagSecondsDesc, *seconds(age), g.Name, t.Name)
			}
			estimated := 0.0
			if t.Estimated {
				estimated = 1
			}
			gauge(lagEstimatedDesc, estimated, g.Name, t.Name)
			if g.Paused {
				paused[g.Name] = 1
			}
		}
	}
	for group, value := range paused {
		gauge(pausedDesc, value, group)
	}
	gauge(lagUnknownDesc, float64(unknown))
	gauge(lagOmittedDesc, float64(omitted))
}
