package ranges_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// atWork runs the world, and counts the consumers that process a record meanwhile.
func (w *laneWorld) atWork(d time.Duration) (n int) {
	for _, c := range w.consumers {
		c.handled = 0
	}
	w.run(d)
	for _, c := range w.consumers {
		n += min(1, c.handled)
	}
	return n
}

// trickle runs the world with a record in every few steps.
func (w *laneWorld) trickle(records, steps int) {
	for range records {
		w.rate = 1
		w.run(laneStep)
		w.rate = 0
		w.run(time.Duration(steps-1) * laneStep)
	}
}

func TestARecordAtTheCommittedOffsetMakesNoMemberLate(t *testing.T) {
	w := newLaneWorld(t)
	w.lastProcessed = true
	w.add(1)
	w.run(2 * time.Second)
	w.add(5)
	w.run(10 * time.Second)
	w.trickle(200, 3)
	require.Zero(t, w.noticed(event.LanesHalved)+w.noticed(event.WorkDivided))

	w.rate, w.slowKey = 20, 7
	w.run(20 * time.Second)
	require.NotZero(t, w.noticed(event.LanesHalved)+w.noticed(event.WorkDivided), "a slow key still does")
	w.run(20 * time.Second)
	require.NotZero(t, w.noticed(event.LanesHalved))
}

func TestABatchConsumerIsNoSlowKey(t *testing.T) {
	for _, steps := range []int{1, 4, 8, 11} {
		w := splitWorld(t, 4)
		w.batchTime = 3 * time.Second
		w.trickle(1200/steps, steps)
		require.Zero(t, w.noticed(event.LanesHalved), "a record in %d steps", steps)
	}
}

func TestAConfinedMemberWithoutRecordsTakesItsShareAgain(t *testing.T) {
	w := splitWorld(t, 4)
	w.rate, w.slowKey = 20, 7
	w.run(time.Minute)
	w.slowKey, w.endedKey = -1, 7
	w.run(30 * time.Second)
	require.Equal(t, 4, w.atWork(3*time.Second), w.picture())
}

func TestOnePollSufficesForTheFirstSplit(t *testing.T) {
	for first, refresh := range map[int]lane.Refresh{1: lane.RefreshOnExpiry, 3: lane.RefreshOnDemand} {
		w := newLaneWorld(t)
		w.refresh = refresh
		w.batchTime = 20 * time.Second
		w.run(10 * time.Second)
		w.add(first)
		w.run(time.Second)
		w.add(3 - first)
		w.run(24 * time.Second)
		require.Equal(t, 3, w.working(), "%d start together", first)
		require.Equal(t, 1, slices.Max(w.processed))
		require.Zero(t, w.noticed(event.LanesWithheld), "waiting for a first commit is ordinary")
	}
}

func TestAGroupThatNeverCommitsIsRebalancedOnlyForAJoin(t *testing.T) {
	w := newLaneWorld(t)
	w.setMode(lane.Off)
	w.run(time.Second)
	w.add(2)
	w.silence(true)
	w.rate = 0
	w.run(time.Minute)
	joins := w.joins
	w.setMode(lane.On)
	w.run(time.Minute)
	w.Failover(true)
	w.run(6 * time.Minute)
	require.Equal(t, joins, w.joins)
	require.Equal(t, 1, w.noticed(event.LanesWithheld))

	w.add(1)
	w.run(time.Minute)
	require.Equal(t, joins+2, w.joins)
}

func TestLanesThatStayBesideAWorkerAreNotWithheld(t *testing.T) {
	w := newLaneWorld(t)
	w.add(3)
	w.run(time.Minute)
	worker := w.worker("a")
	worker.rejoin()
	for second := range 60 {
		if second == 20 {
			w.growEmpty(8)
		}
		w.run(time.Second)
		if worker.beat() != 0 {
			worker.rejoin()
		}
		worker.giveBack()
	}
	require.Contains(t, w.notes(), "is not merged while workers")
	require.Empty(t, w.describe().Lanes.Limits)
}
