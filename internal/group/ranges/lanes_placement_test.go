package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/group"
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
	w.answerAndGrow()
	return w
}

func (w *placedWorld) answerAndGrow() {
	w.search = func(b *event.Backlog) {
		w.findBacklog(b)
		if b.WantsPlacement {
			b.Placement = w.placement
			w.asked++
		}
	}
	w.begin()
	w.grow(3, w.app)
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

func TestAGroupWithWorkersIsNotSampled(t *testing.T) {
	w := newPlacedWorld(t, lane.Chosen)
	w.requireRefused()
	w.worker("a").rejoin()
	w.run(time.Second)
	w.asked = 0
	w.run(15 * time.Second)
	require.NotContains(t, w.notes(), "partitioner")
	require.Zero(t, w.asked)
}

func TestLanesFromBeforeTheUpgradeAreNotSampled(t *testing.T) {
	for _, bySetting := range []bool{false, true} {
		reached := version.V1
		old := newLaneWorld(t, func(c *group.Config) { // as v0.5.0, it inspects nothing
			c.ClusterVersion = func() version.Version { return reached }
			c.Lanes.Groups = func(string) bool { return bySetting }
		})
		w := &placedWorld{placement: lane.Chosen, lookWorld: &lookWorld{watchdogWorld: &watchdogWorld{laneWorld: old, app: &application{}}}}
		w.inspect = w.answerInspection
		if bySetting {
			w.setMode(lane.Default)
		}
		w.answerAndGrow()
		require.True(t, w.isSplit())
		reached, awake(w.Leader).Leader.Config.Lanes.Inspects = version.V2, true
		w.run(time.Minute)
		require.Zero(t, w.asked)
		require.NotContains(t, w.notes(), "partitioner")
		require.Equal(t, 4, w.working())
	}
}
