package daemon

import (
	"context"
	"errors"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/coordinatord/coordinatord/internal/coordinator"
)

// laneGauges registers the gauges of lanes, and returns the function that refreshes them. Only the leader has values above 0.
func (p *process) laneGauges(reg prometheus.Registerer) (refresh func(context.Context)) {
	lanes := promauto.With(reg).NewGauge(prometheus.GaugeOpts{Name: "coordinatord_lanes", Help: "Lanes of all split partitions, in all groups."})
	limited := promauto.With(reg).NewGauge(prometheus.GaugeOpts{
		Name: "coordinatord_lane_groups_limited", Help: "Groups whose partitions are not split, or not further, for a reason that lanes list names.",
	})
	return func(ctx context.Context) {
		list, err := p.Lanes(ctx)
		if err != nil && !errors.Is(err, coordinator.ErrNotLeading) {
			return // a slow leader still has its lanes
		}
		inAll, withNotes := 0, 0
		for _, g := range list.Groups {
			inAll += g.Lanes
			withNotes += min(1, len(g.Notes))
		}
		lanes.Set(float64(inAll))
		limited.Set(float64(withNotes))
	}
}
