package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// placedWorld answers the lookups that ask for a placement, and counts them.
type placedWorld struct {
	*lookWorld
	placement lane.Placement
	asked     int
}

func newPlacedWorld(t *testing.T, placement lane.Placement) *placedWorld {
	t.Helper()
	w := &placedWorld{lookWorld: newLookWorld(t, application{}), placement: placement}
	w.search = func(b *event.Backlog) {
		w.findBacklog(b)
		if b.WantsPlacement {
			b.Placement = w.placement
			w.asked++
		}
	}
	w.begin()
	w.grow(3, w.app)
	return w
}

func (w *placedWorld) requireRefused() {
	w.T.Helper()
	w.run(15 * time.Second)
	w.requireFindings("withheld partitioner")
	require.False(w.T, w.isSplit())
}

func TestChosenPartitionsStayWholeUntilAnOrderIsNamed(t *testing.T) {
	w := newPlacedWorld(t, lane.Chosen)
	w.requireRefused()
	w.Failover(true)
	w.requireRefused()
	w.setSwitch(lane.On, lane.Options{Force: true, KeylessSpread: true})
	w.requireRefused()
	w.placement = lane.TooFew // retention has taken the evidence
	w.requireRefused()

	w.setSwitch(lane.On, lane.Options{OrderBy: "key"})
	w.run(time.Second)
	w.asked = 0
	w.run(15 * time.Second)
	w.requireFindings()
	require.Equal(t, 4, w.working())
	require.Zero(t, w.asked)
	require.Zero(t, w.finish())
}

func TestASplitWaitsForASampleAndNeedsNoneAfterwards(t *testing.T) {
	w := newPlacedWorld(t, lane.Unsampled)
	require.False(t, w.isSplit())
	w.placement = lane.ByKey
	w.run(15 * time.Second)
	require.Equal(t, 4, w.working())
	w.asked = 0
	w.run(time.Minute)
	require.Zero(t, w.asked)
}

func TestLanesOfAYoungTopicEndIfItsPartitionsAreChosen(t *testing.T) {
	w := newPlacedWorld(t, lane.TooFew)
	require.True(t, w.isSplit())
	w.placement = lane.Chosen
	w.run(30 * time.Second)
	w.requireRefused()
	require.Zero(t, w.finish())
}

func TestAKeyCanBeParkedInAChosenPartition(t *testing.T) {
	w := newPlacedWorld(t, lane.Chosen)
	w.park(badKey)
	w.run(20 * time.Second)
	w.requireWaiting(badKey)
	w.retry(badKey)
	w.run(45 * time.Second)
	w.requireRefused()
	require.Zero(t, w.finish())
}
