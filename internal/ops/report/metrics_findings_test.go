package report

import (
	"context"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

func TestFindingsAreCountedByGroup(t *testing.T) {
	reg := prometheus.NewRegistry()
	var list laneconfig.Groups
	refresh := laneGauges(reg, func(context.Context) (laneconfig.Groups, error) { return list, nil })
	gauges := func(groups ...laneconfig.Group) map[string]float64 {
		list.Groups = groups
		refresh(t.Context())
		families, err := reg.Gather()
		require.NoError(t, err)
		values := map[string]float64{}
		for _, family := range families {
			for _, m := range family.GetMetric() {
				if labels := m.GetLabel(); len(labels) == 2 {
					values[labels[1].GetValue()+" "+labels[0].GetValue()] = m.GetGauge().GetValue()
				}
			}
		}
		return values
	}
	rewind := laneconfig.Finding{Kind: lane.Warning, Cause: lane.CauseRewind}
	g := laneconfig.Group{Findings: []laneconfig.Finding{rewind, rewind}}
	require.Equal(t, map[string]float64{"fell_back unfetched": 0, "warning rewind": 2}, gauges(g, g))
	require.Equal(t, map[string]float64{"fell_back unfetched": 0, "warning rewind": 0}, gauges())
}
