package e2e

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

func TestListedView(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1")
	require.Contains(t, d.views("create", "--help").stdout, "pattern subscription")
	r := d.views("create", "orders.x8", "--of", "orders", "--factor", "8", "--listed", "--output", "json")
	require.JSONEq(t, `{"view":"orders.x8","topic":"orders","factor":8,"partitions":8,"listed":true}`, r.stdout, r.stderr)

	for _, step := range []struct {
		flags  []string
		listed bool
	}{
		{nil, true},
		{[]string{"--renumber"}, true},
		{[]string{"--listed=false"}, false},
		{nil, false},
		{[]string{"--listed"}, true},
	} {
		r = d.views(append([]string{"update", "orders.x8"}, step.flags...)...)
		require.Equal(t, exitOK, r.code, r.stderr)
		topics, err := adminClient(t, d.Bootstrap).ListTopics(testContext(t))
		require.NoError(t, err)
		require.Equal(t, step.listed, slices.Contains(topics.Names(), "orders.x8"), step.flags)
		require.Equal(t, step.listed, strings.Contains(d.views("list").stdout, "yes, listed"), step.flags)
		require.Equal(t, step.listed, strings.Contains(d.views("describe", "orders.x8").stdout, patternRisk), step.flags)
		var described []httpapi.View
		require.NoError(t, json.Unmarshal([]byte(d.views("describe", "orders.x8", "--output", "json").stdout), &described))
		require.Equal(t, step.listed, described[0].Listed, step.flags)
	}
}
