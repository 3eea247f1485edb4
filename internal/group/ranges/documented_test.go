package ranges_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// wire/krframe/PROTOCOL.md, 6.4.
func TestCoarseCommitOfNothingButLaterGrantsIsRefused(t *testing.T) {
	w, a, _ := pair(t, rangeConfig())
	e := a.commitOf(0)
	e.Ranges = []event.PartitionRanges{{Form: image.CommitCoarse, Worker: "a", Applied: 0, Position: keyrange.Position{Offset: 600}}}
	w.do(&e)
	require.Equal(t, []image.Code{image.RebalanceInProgress}, w.replies[e.Req].(*event.CommitResult).Partitions)
	high, _ := w.part(0).Frontier.High(keyrange.Whole())
	require.Zero(t, high.Offset)
}

// wire/krframe/PROTOCOL.md, 6.7.
func TestJoiningAgainWithNothingHeld(t *testing.T) {
	for _, forgetsEpoch := range []bool{false, true} {
		w := newRangeWorld(t, rangeConfig(), 1)
		a := w.worker("a")
		a.rejoin()
		before := a.held()[0].Lease
		if a.has = nil; forgetsEpoch {
			a.applied = 0
		}
		a.rejoin()
		require.Equal(t, allSlots, a.slots(0))
		require.Equal(t, forgetsEpoch, a.held()[0].Lease == before, "only applied 0 keeps the lease")
	}
}
