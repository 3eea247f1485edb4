package stall

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane/progress"
	"github.com/coordinatord/coordinatord/keyrange"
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

func TestAWholePartitionBehindAnotherBacklogIsOnlyQueued(t *testing.T) {
	var w *Watch
	reader := progress.Reader{Member: "m"}
	for second := range int64(3 * Patience / time.Second) {
		w = w.Next(&Facts{Now: time.Unix(1000+second, 0), Members: 1, Unmeasured: func(Place) bool { return false }, Heads: []Head{
			{Place: Place{"t", 0, 20}, Offset: 20, Slots: keyrange.Whole(), End: 1000, Reader: reader},
			{Place: Place{"t", 1, second}, Offset: second, Slots: keyrange.Whole(), End: 1000, Reader: reader},
		}})
		require.Empty(t, w.Suspects())
		require.Equal(t, second >= int64(Patience/time.Second), len(w.Queued()) == 1, "after %d s", second)
	}
	require.Equal(t, []Stall{{Topic: "t", Offset: 20, Slots: keyrange.Whole(), For: 3*Patience - time.Second}}, w.Queued())
}
