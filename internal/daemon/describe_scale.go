package daemon

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// scalingOf describes the scaling of a group on the leader; nil if it has none. It does not block.
func (p *process) scalingOf(group string) *httpapi.Scaling {
	apps, _ := p.loop.Load().Apps()
	app := apps.Named(group)
	if app == nil {
		return nil
	}
	s := &httpapi.Scaling{Phase: app.Phase.String(), Since: time.UnixMilli(app.Since).UTC(), Factor: app.Factor, Target: app.Target, Paused: app.Paused()}
	command := fmt.Sprintf("coordinatord streams scale %s --factor %d", app.Name, app.Target)
	switch {
	case app.Phase.AwaitsCommand():
		s.Abandoned = p.scaling.Abandoned(app.Name)
		s.Note = "the application is down until this command has finished: " + command
		if s.Abandoned {
			s.Note = "the application is down, and its command has gone; run: " + command
		}
	case app.Phase == scale.Open && app.Target > app.Factor:
		s.Note = "an attempt was abandoned, and the application runs as before; to finish it, run: " + command
	}
	return s
}

// scalingCollector reports the scaled applications, on the leader.
type scalingCollector struct{ p *process }

var (
	scaleFactorDesc = prometheus.NewDesc("coordinatord_streams_scale_factor",
		"Tasks for each real partition of a scaled Kafka Streams application.", []string{"group", "phase"}, nil)
	scaleAbandonedDesc = prometheus.NewDesc("coordinatord_streams_scale_abandoned",
		"1 while an application is down after the cut, and no command works on it.", []string{"group", "phase"}, nil)
)

// Describe implements prometheus.Collector.
func (scalingCollector) Describe(out chan<- *prometheus.Desc) {
	out <- scaleFactorDesc
	out <- scaleAbandonedDesc
}

// Collect implements prometheus.Collector.
func (c scalingCollector) Collect(out chan<- prometheus.Metric) {
	if !c.p.leads.Load() {
		return
	}
	apps, _ := c.p.loop.Load().Apps()
	for _, app := range apps {
		abandoned := 0.0
		if app.Phase.AwaitsCommand() && c.p.scaling.Abandoned(app.Name) {
			abandoned = 1
		}
		out <- prometheus.MustNewConstMetric(scaleFactorDesc, prometheus.GaugeValue, float64(app.Factor), app.Name, app.Phase.String())
		out <- prometheus.MustNewConstMetric(scaleAbandonedDesc, prometheus.GaugeValue, abandoned, app.Name, app.Phase.String())
	}
}
