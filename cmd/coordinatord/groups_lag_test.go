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
		{httpapi.RecordLag{}, "", "", ""},
		{httpapi.RecordLag{LagError: "no leader"}, "?", "?", "unprocessed: unknown: no leader\n"},
		{httpapi.RecordLag{LagRecords: new(int64(0)), LagSeconds: new(0.0)}, "0", "0s", "unprocessed: 0 records\n"},
		{httpapi.RecordLag{LagRecords: new(int64(1)), LagSeconds: new(2.54)}, "1", "2.5s", "unprocessed: 1 record, the oldest 2.5s old\n"},
		{httpapi.RecordLag{LagRecords: new(int64(90)), LagEstimated: true}, "~90", "?", "unprocessed: ~90 records (estimated)\n"},
		{
			httpapi.RecordLag{LagRecords: new(int64(90)), LagSeconds: new(252.4), LagEstimated: true},
			"~90", "~4m12s", "unprocessed: ~90 records, the oldest ~4m12s old (estimated)\n",
		},
	} {
		require.Equal(t, []string{c.records, c.age, c.line}, []string{recordsText(&c.lag), ageText(&c.lag), recordLagLine(&c.lag)})
	}
}
