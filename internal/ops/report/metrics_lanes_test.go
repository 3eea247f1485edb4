package report

import (
	"context"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

func TestASlowLeaderKeepsItsGaugesOfLanes(t *testing.T) {
	var failure error
	reg := prometheus.NewRegistry()
	refresh := laneGauges(reg, func(context.Context) (laneconfig.Groups, error) {
		if failure != nil {
			return laneconfig.Groups{}, unavailable(failure)
		}
		return laneconfig.Groups{Groups: []laneconfig.Group{{Lanes: 8}}}, nil
	})
	lanesAfter := func(err error) int {
		failure = err
		refresh(t.Context())
		families, err := reg.Gather()
		require.NoError(t, err)
		last := families[len(families)-1]
		require.Equal(t, "coordinatord_lanes", last.GetName())
		return int(last.GetMetric()[0].GetGauge().GetValue())
	}
	require.Equal(t, 8, lanesAfter(nil))
	require.Equal(t, 8, lanesAfter(context.DeadlineExceeded))
	require.Zero(t, lanesAfter(coordinator.ErrNotLeading))
}
