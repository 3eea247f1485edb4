package stall

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The tests of package lag tell whole stories, on a model of a log.

func TestAPartitionWithoutACommitIsTheLastSuspect(t *testing.T) {
	w := Watch{last: Facts{Now: time.Unix(1000, 0), Members: 1}, rests: []rest{
		{Place: Place{"t", 0, -1}, since: time.Unix(1, 0)},
		{Place: Place{"t", 1, 7}, since: time.Unix(900, 0)},
	}}
	stalls := w.Suspects()
	require.Len(t, stalls, 2)
	require.EqualValues(t, 1, stalls[0].Partition)
}

func TestAnEmptyGroupLosesItsStallAtLast(t *testing.T) {
	left := time.Unix(1000, 0)
	after := func(d time.Duration) *Facts { return &Facts{Active: left, Now: left.Add(d)} }
	w := Watch{rests: []rest{{stalled: true}}}
	require.True(t, w.Wants(after(abandonedAfter)))
	require.False(t, w.Wants(after(abandonedAfter+1)))
	w.advanced = left
	require.True(t, w.Wants(after(restartsWithin)))
	require.False(t, w.Wants(after(restartsWithin+1)), "it was stopped with a backlog")
}
