package daemon

import (
	"context"
	"errors"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// laneGauges registers the gauges of lanes, and returns the function that refreshes them. Only the leader has values above 0.
func laneGauges(reg prometheus.Registerer, listLanes func(context.Context) (laneconfig.Groups, error)) (refresh func(context.Context)) {
	lanes := promauto.With(reg).NewGauge(prometheus.GaugeOpts{Name: "coordinatord_lanes", Help: "Lanes of all split partitions, in all groups."})
	limited := promauto.With(reg).NewGauge(prometheus.GaugeOpts{
		Name: "coordinatord_lane_groups_limited", Help: "Groups whose partitions are not split, not further, or not merged, for a reason that lanes list names.",
	})
	return func(ctx context.Context) {
		list, err := listLanes(ctx)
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
