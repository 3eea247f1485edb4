package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

func TestLagTexts(t *testing.T) {
	for _, c := range []struct {
		lag                httpapi.RecordLag
		records, age, line string
	}{
		{httpapi.RecordLag{}, "", "", "7 offsets"},
		{httpapi.RecordLag{LagError: "no leader"}, "?", "?", "unknown: no leader"},
		{httpapi.RecordLag{LagRecords: new(int64(0)), LagSeconds: new(0.0)}, "0", "0s", "0 records"},
		{httpapi.RecordLag{LagRecords: new(int64(1)), LagSeconds: new(2.54)}, "1", "2.5s", "1 record, the oldest 2.5s old"},
		{httpapi.RecordLag{LagRecords: new(int64(90)), LagEstimated: true}, "~90", "?", "~90 records (estimated)"},
		{
			httpapi.RecordLag{LagRecords: new(int64(90)), LagSeconds: new(252.4), LagEstimated: true},
			"~90", "~4m12s", "~90 records, the oldest ~4m12s old (estimated)",
		},
	} {
		require.Equal(t, []string{c.records, c.age, c.line}, []string{recordsText(&c.lag), ageText(&c.lag), lagText(&httpapi.Group{Lag: 7, RecordLag: c.lag})})
	}
}
