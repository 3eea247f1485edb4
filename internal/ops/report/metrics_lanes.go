package report

import (
	"context"
	"errors"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// laneGauges registers the gauges of lanes, and returns the function that refreshes them. Only the leader has values above 0.
func laneGauges(reg prometheus.Registerer, listLanes func(context.Context) (laneconfig.Groups, error)) (refresh func(context.Context)) {
	lanes := promauto.With(reg).NewGauge(prometheus.GaugeOpts{Name: "coordinatord_lanes", Help: "Lanes of all split partitions, in all groups."})
	limited := promauto.With(reg).NewGauge(prometheus.GaugeOpts{
		Name: "coordinatord_lane_groups_limited", Help: "Groups whose partitions are not split, not further, or not merged, for a reason that lanes list names.",
	})
	setFindings := findingGauges(reg)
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
		setFindings(list.Groups)
	}
}

// findingGauges registers the gauges of findings, and returns the function that sets them. A series returns to 0, and is never removed.
func findingGauges(reg prometheus.Registerer) (set func([]laneconfig.Group)) {
	type labels struct {
		kind  lane.FindingKind
		cause lane.Cause
	}
	gauges := promauto.With(reg).NewGaugeVec(prometheus.GaugeOpts{
		Name: "coordinatord_lane_findings", Help: "Groups whose lanes are withheld, have fallen back or have a warning, by cause.",
	}, []string{"kind", "cause"})
	gauges.WithLabelValues(string(lane.FellBack), string(lane.CauseUnfetched)) // so that a healthy daemon has the metric
	var mu sync.Mutex
	counts := map[labels]int{}
	return func(groups []laneconfig.Group) {
		mu.Lock()
		defer mu.Unlock()
		for l := range counts {
			counts[l] = 0
		}
		for i := range groups {
			counted := map[labels]bool{}
			for _, f := range groups[i].Findings {
				if l := (labels{f.Kind, f.Cause}); !counted[l] {
					counted[l] = true
					counts[l]++
				}
			}
		}
		for l, n := range counts {
			gauges.WithLabelValues(string(l.kind), string(l.cause)).Set(float64(n))
		}
	}
}
