package service

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/internal/view"
)

// growthTimeout bounds one attempt to record a growth. It is longer than an election.
const growthTimeout = 15 * time.Second

// growViews extends each view when its topic gains partitions. Every daemon does so, through the leader, so that it does not matter
// which daemon notices the growth first, or whether the leader changes. A failed attempt is repeated after the next check.
func (svc *Service) growViews(ctx context.Context) {
	var failed map[[16]byte]string // by view: the error that was logged last
	for {
		select {
		case <-ctx.Done():
			return
		case <-svc.cfg.Directory.ViewsChecked():
		}
		failures := map[[16]byte]string{}
		for _, v := range svc.Registry.Image().Views {
			err := svc.growView(ctx, &v)
			if err == nil || ctx.Err() != nil {
				continue
			}
			failures[v.ID] = err.Error()
			if failed[v.ID] != err.Error() {
				svc.cfg.Logger.Named("views").Warn("a view does not show the new partitions of its topic yet; it serves the old ones, and growth is tried again",
					zap.String("view", v.Name), zap.String("topic", v.Topic), zap.Error(err))
			}
		}
		failed = failures
	}
}

func (svc *Service) growView(ctx context.Context, v *view.View) error {
	partitions := svc.cfg.Directory.TopicPartitions(v)
	if _, err := v.Grow(partitions); partitions <= v.RealPartitions() || errors.Is(err, view.ErrFull) {
		return nil // a full view is stopped, which the directory logs
	}
	ctx, cancel := context.WithTimeout(ctx, growthTimeout)
	defer cancel()
	return svc.Registry.Grow(ctx, v, svc.cfg.Directory.NewLogStarts(ctx, v, partitions))
}

// viewWarnings returns the warnings for a view that is serving.
func (svc *Service) viewWarnings(d *kafka.Directory, v *view.View) (warnings []string) {
	if partitions := d.TopicPartitions(v); partitions > v.RealPartitions() {
		warnings = append(warnings, fmt.Sprintf("it shows %d of the %d partitions of its topic, until the growth is recorded", v.RealPartitions(), partitions))
	}
	if d.HasStray(v) {
		warnings = append(warnings, kafka.StrayWarning(v))
	}
	return warnings
}

// RegisterMetrics adds the gauges of views that need an operator.
func (svc *Service) RegisterMetrics(reg prometheus.Registerer) {
	gauge := func(name, help string, counts func(httpapi.View) bool) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() (n float64) {
			for _, v := range svc.viewStates() {
				if counts(v) {
					n++
				}
			}
			return n
		})
	}
	reg.MustRegister(
		gauge("coordinatord_views_stopped", "Views whose consumers wait for an operator.", func(v httpapi.View) bool { return !v.Serves }),
		gauge("coordinatord_views_warned", "Views that serve, but have a stray topic or do not show all partitions of their topic yet.",
			func(v httpapi.View) bool { return v.Warnings != nil }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "coordinatord_view_refused_batches", Help: "Record batches that this daemon cannot split, and at which consumers of a view stop.",
		}, func() float64 { return float64(len(svc.ownRefusals())) }),
	)
}
