package ranges_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/ranges"
	"github.com/coordinatord/coordinatord/keyrange"
)

const allSlots = uint64(1) << 32

func TestFirstRangeMemberGetsAll(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 2)
	a := w.worker("a")
	a.join()
	assert.Equal(t, ranges.CoordinatorID, w.replies[event.ReqID(len(w.Labels))].(event.JoinResult).Leader)
	a.sync()
	assert.Equal(t, allSlots, a.slots(0))
	assert.Equal(t, allSlots, a.slots(1))
	assert.Equal(t, image.None, a.beat())
	assert.NotZero(t, a.applied)
}

func TestJoinerGetsWhatIsReleased(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a, b := w.worker("a"), w.worker("b")
	a.rejoin()
	b.rejoin()
	assert.Zero(t, b.slots(0), "nothing is free yet")
	require.Equal(t, image.RebalanceInProgress, a.beat(), "a has something to give")
	require.Equal(t, image.None, b.beat(), "b has nothing to receive yet")
	a.rejoin()
	require.Len(t, a.entries(0, 0, true, draining), 1)
	require.Equal(t, image.None, a.beat(), "a knows what it has to give")
	a.release(0, 40)
	require.Equal(t, image.RebalanceInProgress, b.beat())
	require.Equal(t, image.None, a.beat(), "a is not stopped")
	b.rejoin()
	assert.Equal(t, allSlots/2, b.slots(0))
	assert.Equal(t, int64(40), b.has.Topics[0].Partitions[0].Ranges[0].Steps[0].Position.Offset)
	w.settle(a, b)
	assert.Equal(t, allSlots/2, a.slots(0))
}

func TestLeaverFreesItsRanges(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a, b := w.worker("a"), w.worker("b")
	a.rejoin()
	b.rejoin()
	w.settle(a, b)
	b.mustCommit(0, b.entries(0, 77, false, all))
	b.leave()
	require.Equal(t, image.RebalanceInProgress, a.beat())
	a.rejoin()
	assert.Equal(t, allSlots, a.slots(0))
	high, _ := w.part(0).Frontier.High(keyrange.Whole())
	assert.Equal(t, int64(77), high.Offset)
}
