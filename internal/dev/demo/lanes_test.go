package demo

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
)

func TestLanesDemo(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	r, err := RunLanes(t.Context(), short(t, &out))
	require.NoError(t, err, out.String())
	require.True(t, r.OK(), out.String())
	require.Empty(t, r.Log)
	require.Len(t, r.steps, 3, "1, 2 and 3 consumers")
	require.NotRegexp(t, `.{81}`, out.String())
	require.Regexp(t, `(?s)lanes enable demo.*the lanes are merged.*lost: 0, out of order: 0`, out.String())
}

func TestLanesDemoFails(t *testing.T) {
	for name, spoil := range map[string]func(*LaneReport){
		"lost":        func(r *LaneReport) { r.verdict.Lost = []oracle.Record{{Offset: 3}} },
		"order":       func(r *LaneReport) { r.verdict.Violations = []oracle.Violation{{Rule: oracle.Gap}} },
		"uncommitted": func(r *LaneReport) { r.committed-- },
		"nothing":     func(r *LaneReport) { *r = LaneReport{} },
	} {
		r := LaneReport{committed: 5, verdict: oracle.Verdict{Records: 5, Processed: 5, Handled: 5}}
		require.True(t, r.OK())
		spoil(&r)
		require.False(t, r.OK(), name)
		require.Contains(t, r.String(), "FAILED", name)
	}
}
