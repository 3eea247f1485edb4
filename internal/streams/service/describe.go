package service

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// levellingPatience is how long the tasks of a grown input may wait for each other before that counts as a stop.
const levellingPatience = 10 * time.Minute

// Describe describes the scaling of a group on the leader; nil if it has none. It does not block.
func (svc *Service) Describe(group string) *httpapi.Scaling {
	known := svc.Knowledge()
	if known.Lost(group) {
		factor := known.Witnessed.Named(group).Factor
		return &httpapi.Scaling{
			Phase: "lost", Factor: factor, Target: factor, Paused: true, Stopped: true,
			Note: fmt.Sprintf("Kafka Streams gets no tasks, because the topic %s shows a scaling that the daemons lack: restore a newer backup, "+
				"or reset the application and run coordinatord streams forget %s "+
				"(docs/guides/cluster.md#scaled-applications-after-a-restore)", fence.Witness(group, factor), group),
		}
	}
	app := known.Apps.Named(group)
	if app == nil {
		return nil
	}
	s := &httpapi.Scaling{Phase: app.Phase.String(), Since: time.UnixMilli(app.Since).UTC(), Factor: app.Factor, Target: app.Target, Paused: app.Paused()}
	s.Kept, s.Unchecked = app.KeptInputs(), app.UncheckedNote()
	command := fmt.Sprintf("coordinatord streams scale %s --factor %d", app.Name, app.Target)
	if app.Phase == scale.Undoing {
		command = app.UndoCommand()
	}
	switch withheld := svc.driver.Withheld(app); {
	case withheld != "":
		s.Paused = true
		s.Stopped = true
		s.Note = "the application gets no tasks: " + withheld
	case slices.ContainsFunc(app.Inputs, scale.Input.Levelling):
		s.Stopped = time.Since(s.Since) > levellingPatience
		s.Note = app.LevellingNote()
	case app.Phase.AwaitsCommand() && svc.driver.Abandoned(app.Name):
		s.Stopped = true
		s.Note = "the application is down, and its command has gone; run it again: " + command
	case app.Phase.AwaitsCommand():
		s.Note = "the application is down until this command has finished: " + command
	case app.Phase == scale.Open && app.Target > app.Factor:
		s.Note = "an attempt was abandoned, and the application runs as before; to finish it, run again: " + command
	}
	return s
}

// scalingCollector reports the scaled applications, on the leader.
type scalingCollector struct{ svc *Service }

var (
	scaleFactorDesc = prometheus.NewDesc("coordinatord_streams_scale_factor",
		"Tasks for each real partition of a scaled Kafka Streams application.", []string{"group", "phase"}, nil)
	scaleStoppedDesc = prometheus.NewDesc("coordinatord_streams_scale_stopped",
		"1 while an application that is scaled in place is down until an operator acts.", []string{"group", "phase"}, nil)
	scaleReasonDesc = prometheus.NewDesc("coordinatord_streams_scale_stopped_by_reason",
		"As coordinatord_streams_scale_stopped, with the cause and the command that helps.", []string{"group", "phase", "reason"}, nil)
	scaleUncheckedDesc = prometheus.NewDesc("coordinatord_streams_scale_unchecked",
		"1 while a release of a scaled application runs unchecked, with its additions and the command that checks it.", []string{"group", "reason"}, nil)
)

// Describe implements prometheus.Collector.
func (scalingCollector) Describe(out chan<- *prometheus.Desc) {
	out <- scaleFactorDesc
	out <- scaleStoppedDesc
	out <- scaleReasonDesc
	out <- scaleUncheckedDesc
}

// Collect implements prometheus.Collector.
func (c scalingCollector) Collect(out chan<- prometheus.Metric) {
	if !c.svc.node.Leads() {
		return
	}
	known, names := c.svc.Knowledge(), make(map[string]bool)
	for _, app := range slices.Concat(known.Apps, known.Witnessed) {
		names[app.Name] = true
	}
	for name := range names {
		s, stopped := c.svc.Describe(name), 0.0
		if s == nil {
			continue
		}
		reason, unchecked := "", 0.0
		if s.Unchecked != "" {
			unchecked = 1
		}
		if s.Stopped {
			stopped, reason = 1, strings.ToValidUTF8(s.Note, "?")
		}
		out <- prometheus.MustNewConstMetric(scaleReasonDesc, prometheus.GaugeValue, stopped, name, s.Phase, reason)
		out <- prometheus.MustNewConstMetric(scaleUncheckedDesc, prometheus.GaugeValue, unchecked, name, strings.ToValidUTF8(s.Unchecked, "?"))
		out <- prometheus.MustNewConstMetric(scaleFactorDesc, prometheus.GaugeValue, float64(s.Factor), name, s.Phase)
		out <- prometheus.MustNewConstMetric(scaleStoppedDesc, prometheus.GaugeValue, stopped, name, s.Phase)
	}
}
