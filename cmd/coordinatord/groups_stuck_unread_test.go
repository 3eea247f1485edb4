package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

func TestOnlyARecordThatWasReadGetsTheAdviceToPark(t *testing.T) {
	g := httpapi.Group{Group: "g", Stalls: []laneconfig.Stall{{Topic: "t", Partition: 2, Offset: 7, Seconds: 61, Unread: "broker 1 is slow"}}}
	require.Equal(t, []string{"possibly stalled: t/2 at offset 7, for 1m1s; broker 1 is slow"}, stallLines(overview{Group: &g}))
	g.Stalls = append(g.Stalls, laneconfig.Stall{Topic: "t", Partition: 3})
	require.Contains(t, stallLines(overview{Group: &g}), "  coordinatord keys park --group g --topic t --partition PARTITION --offset OFFSET")
}

func TestAQueuedPartitionGetsNoAdviceToPark(t *testing.T) {
	g := httpapi.Group{Queued: []laneconfig.Stall{{Topic: "t", Partition: 2, Offset: 7, Seconds: 61}}}
	require.Regexp(t, `^possibly stalled: t/2 at offset 7, for 1m1s; .*paused or retries this one\n$`, stuckKeysText(overview{Group: &g}))
}
